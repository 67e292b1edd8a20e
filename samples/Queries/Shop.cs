using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Raft;

namespace Queries;

/// <summary>What every silo adds to its storage provider. The grains know nothing of it.</summary>
public static class ShopIndexes
{
    /// <summary>A real shop would take days.</summary>
    public static readonly TimeSpan CartLifetime = TimeSpan.FromSeconds(3);

    public static readonly RaftIndex<Order> ByCustomer = RaftIndex
        .For<OrderGrain, Order>("order")
        .On("by-customer", order => order.Customer)
        .IgnoreCase()
        .ThenByDescending(order => order.Placed);

    public static readonly RaftIndex<Order> ByProduct = RaftIndex
        .For<OrderGrain, Order>("order")
        .OnEach("by-product", order => order.Products);

    public static readonly RaftExpiry OldCarts = RaftIndex.For<CartGrain, Cart>("cart").ExpireAfter(CartLifetime);
}

[GenerateSerializer]
public sealed record Order(string Customer, DateOnly Placed, string[] Products);

[GenerateSerializer]
public sealed record OrderLine(long Number, Order Order);

/// <summary>The application's own type, so that clients need no Raft package for it.</summary>
[GenerateSerializer]
public sealed record OrderPage(OrderLine[] Lines, string? NextToken);

public interface IOrder : IGrainWithIntegerKey
{
    Task PlaceAsync(Order placed);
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

/// <summary>Queries run on silos, so clients call this grain.</summary>
public interface IOrderSearch : IGrainWithIntegerKey
{
    /// <summary>A customer's orders from one day up to another, the newest first.</summary>
    Task<OrderPage> FindAsync(string customer, DateOnly from, DateOnly to, string? token);

    Task<long> CountAsync(string product);
}

[StatelessWorker]
public sealed class OrderSearch([FromKeyedServices("raft")] IRaftStorageCatalog catalog) : Grain, IOrderSearch
{
    public async Task<OrderPage> FindAsync(string customer, DateOnly from, DateOnly to, string? token)
    {
        var page = await catalog.Query(ShopIndexes.ByCustomer).Equal(customer).Between(from, to).ToPageAsync(4, token);
        return new(
            [.. page.Items.Select(item => new OrderLine(item.GrainId.GetIntegerKey(), item.State))],
            page.NextToken
        );
    }

    public Task<long> CountAsync(string product) => catalog.Query(ShopIndexes.ByProduct).Equal(product).CountAsync();
}

[GenerateSerializer]
public sealed class Cart
{
    [Id(0)]
    public List<string> Products { get; } = [];
}

public interface ICart : IGrainWithStringKey
{
    Task AddAsync(string product);

    /// <summary>Shows the cart, and ends its activation, as a visitor's absence would.</summary>
    Task<string[]> LookAndLeaveAsync();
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
