using Orleans.Raft;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Orders;

[GenerateSerializer]
public sealed record OrderPlaced(string Order, int Cents);

[GenerateSerializer]
public sealed record Totals(int Orders, int Cents);

public interface IOrder : IGrainWithStringKey
{
    /// <summary>Stores the order and announces it. If this fails, call it again.</summary>
    Task PlaceAsync(string day, int cents);

    Task<int> GetCentsAsync();
}

/// <summary>The read model: the sales of one day, which is the grain's key.</summary>
public interface ISales : IGrainWithStringKey
{
    Task<Totals> GetTotalsAsync();
}

[GenerateSerializer]
public sealed class OrderState
{
    [Id(0)]
    public int Cents { get; set; }
}

public sealed class Order(
    [PersistentState("order")] IPersistentState<OrderState> order,
    [RaftOutbox("order")] IRaftOutbox outbox
) : Grain, IOrder
{
    public async Task PlaceAsync(string day, int cents)
    {
        if (order.State.Cents == 0)
        {
            var stream = this.GetStreamProvider("events").GetStream<OrderPlaced>("orders", day);
            order.State.Cents = cents;

            // One Raft command stores the order and its event, so a crash can't separate them. If it fails, the next
            // call finds the state as it is stored.
            await outbox.WriteAsync(stream, new OrderPlaced(this.GetPrimaryKeyString(), cents));
        }
    }

    public Task<int> GetCentsAsync() => Task.FromResult(order.State.Cents);
}

[GenerateSerializer]
public sealed class SalesState
{
    [Id(0)]
    public Dictionary<string, int> CentsByOrder { get; } = [];
}

[ImplicitStreamSubscription("orders")]
public sealed class Sales([PersistentState("sales")] IPersistentState<SalesState> sales)
    : Grain,
        ISales,
        IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<OrderPlaced>().ResumeAsync(OnPlacedAsync);

    public Task<Totals> GetTotalsAsync() =>
        Task.FromResult(new Totals(sales.State.CentsByOrder.Count, sales.State.CentsByOrder.Values.Sum()));

    // After a crash, an event can be delivered again. If the write fails, the event is retried.
    private Task OnPlacedAsync(OrderPlaced placed, StreamSequenceToken? token)
    {
        sales.State.CentsByOrder[placed.Order] = placed.Cents;
        return sales.WriteStateAsync();
    }
}
