using Orleans.Configuration;
using Orleans.Raft;

namespace Queries;

/// <summary>What only the silos have.</summary>
public static class Shop
{
    /// <summary>A real shop would take days.</summary>
    private static readonly TimeSpan CartLifetime = TimeSpan.FromSeconds(3);

    public static void Configure(RaftGrainStorageOptions storage)
    {
        storage.Groups = 4;
        storage.Indexes.Add(ShopIndexes.ByCustomer);
        storage.Indexes.Add(ShopIndexes.ByProduct);
        storage.Indexes.Add(RaftIndex.For<CartGrain, Cart>("cart").ExpireAfter(CartLifetime));

        // Clients may read the orders in these ways, and nothing else.
        storage.OpenToClients(ShopIndexes.ByCustomer);
        storage.OpenToClients(ShopIndexes.ByProduct);
        storage.OpenFeedToClients(ShopIndexes.Orders);
    }
}

public sealed class OrderGrain([PersistentState("order", "raft")] IPersistentState<Order> order) : Grain, IOrder
{
    public Task PlaceAsync(Order placed)
    {
        // The order and its entries in both indexes change in one Raft command.
        order.State = placed;
        return order.WriteStateAsync();
    }
}

[GenerateSerializer]
public sealed class Cart
{
    [Id(0)]
    public List<string> Products { get; } = [];
}

public sealed class CartGrain([PersistentState("cart", "raft")] IPersistentState<Cart> cart) : Grain, ICart
{
    public Task AddAsync(string product)
    {
        cart.State.Products.Add(product);
        return cart.WriteStateAsync();
    }

    public Task<string[]> LookAndLeaveAsync()
    {
        DeactivateOnIdle();
        return Task.FromResult(cart.State.Products.ToArray());
    }
}
