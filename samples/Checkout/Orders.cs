using System.Collections.Concurrent;

namespace Checkout;

/// <summary>Stands in for a payment service. Like those, it ignores a request whose key it has seen before.</summary>
public sealed class FakePayments
{
    public ConcurrentDictionary<string, int> Charges { get; } = [];

    public Task ChargeAsync(string key, int cents)
    {
        Charges.TryAdd(key, cents);
        return Task.CompletedTask;
    }
}

[GenerateSerializer]
public sealed class OrderState
{
    [Id(0)]
    public bool IsPaid { get; set; }
}

public interface IOrder : IGrainWithStringKey
{
    /// <summary>Charges the customer. If this fails, call it again.</summary>
    Task PayAsync(int cents);
}

public interface ICarelessOrder : IOrder;

public interface ICarefulOrder : IOrder;

/// <summary>Passes every test in which no write fails.</summary>
public sealed class CarelessOrder(
    [PersistentState("order", "raft")] IPersistentState<OrderState> order,
    FakePayments payments
) : Grain, ICarelessOrder
{
    public async Task PayAsync(int cents)
    {
        if (!order.State.IsPaid)
        {
            await payments.ChargeAsync($"{Guid.NewGuid()}", cents);
            order.State.IsPaid = true;
            await order.WriteStateAsync();
        }
    }
}

public sealed class CarefulOrder(
    [PersistentState("order", "raft")] IPersistentState<OrderState> order,
    FakePayments payments
) : Grain, ICarefulOrder
{
    public async Task PayAsync(int cents)
    {
        // An activation that has not stored the payment repeats it, so the key must be the same in every attempt.
        if (!order.State.IsPaid)
        {
            await payments.ChargeAsync(this.GetPrimaryKeyString(), cents);
            order.State.IsPaid = true;
            await order.WriteStateAsync();
        }
    }
}
