using Orleans.Raft;

namespace Queries;

// What silos and clients share. In an application, this is a project that needs only the package Orleans.Raft.Client.

[GenerateSerializer]
public sealed record Order(string Customer, DateOnly Placed, string[] Products, decimal Total);

public interface IOrder : IGrainWithIntegerKey
{
    Task PlaceAsync(Order placed);
}

public interface ICart : IGrainWithStringKey
{
    Task AddAsync(string product);

    /// <summary>Shows the cart, and ends its activation, as a visitor's absence would.</summary>
    Task<string[]> LookAndLeaveAsync();
}

/// <summary>The silos build these indexes, and the client queries them. The grains know nothing of them.</summary>
public static class ShopIndexes
{
    public static readonly RaftIndexBuilder<Order> Orders = RaftIndex.For<IOrder, Order>("order");

    public static readonly RaftIndex<Order> ByCustomer = Orders
        .On("by-customer", order => order.Customer)
        .IgnoreCase()
        .ThenByDescending(order => order.Placed)
        .Include("total", order => order.Total);

    public static readonly RaftIndex<Order> ByProduct = Orders.OnEach("by-product", order => order.Products);
}
