using RigApplication;

namespace Shop;

// The projects beside this file compile it into three builds of one application's grains.
public sealed class OrderGrain([PersistentState("order", "raft")] IPersistentState<Order> order) : Grain, IOrderGrain
{
    public Task PlaceAsync(int cents)
    {
        order.State = new Order
        {
            Stage = Stage.Paid,
            Lines = [new("tea", cents)],
            Payment = new Card("1234"),
        };
        return order.WriteStateAsync();
    }

    public Task<string> DescribeAsync() =>
        Task.FromResult(
            order.State is { Lines: [var (product, cents)], Payment: Card card }
                ? $"{order.State.Stage} {product} {cents} {card.Number}"
                : "none"
        );
}

public enum Stage
{
    Open,
    Paid,
#if HARMLESS
    Returned,
#endif
}

[GenerateSerializer]
public sealed class Order
{
    [Id(0)]
    public Stage Stage { get; set; }

    [Id(1)]
    public List<Line> Lines { get; set; } = [];

    [Id(2)]
    public Payment? Payment { get; set; }
}

[GenerateSerializer]
public abstract record Payment;

#if HARMLESS
[GenerateSerializer]
public sealed record Line(string Article, long Cents);

[GenerateSerializer]
public sealed record Voucher(string Code) : Payment;
#else
[GenerateSerializer]
public sealed record Line(string Product, int Cents);
#endif

#if HARMFUL
[GenerateSerializer]
public sealed record Card(string Holder, string Number = "") : Payment;
#else
[GenerateSerializer]
public sealed record Card(string Number) : Payment;
#endif
