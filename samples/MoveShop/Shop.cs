using Orleans.Providers;
using Orleans.Runtime;

namespace MoveShop;

// The grains know nothing of the move. They name the provider "shop" before, during and after it.

/// <summary>A customer's cart.</summary>
public interface ICartGrain : IGrainWithStringKey
{
    /// <summary>Adds an item, and returns how many there are.</summary>
    Task<int> AddAsync(string item);

    /// <summary>Empties the cart.</summary>
    Task CheckOutAsync();
}

/// <summary>The sales of one product.</summary>
public interface IProductGrain : IGrainWithIntegerKey
{
    /// <summary>Counts a sale.</summary>
    Task SellAsync();

    /// <summary>Adds a star.</summary>
    Task RateAsync();
}

/// <summary>A shelf, whose states are in a provider that does not move.</summary>
public interface IShelfGrain : IGrainWithIntegerKey
{
    /// <summary>Adds a box.</summary>
    Task RefillAsync();
}

/// <summary>An order.</summary>
public interface IOrderGrain : IGrainWithGuidKey
{
    /// <summary>Stores the order.</summary>
    Task PlaceAsync(string customer);
}

[GenerateSerializer]
internal sealed class Cart
{
    [Id(0)]
    public List<string> Items { get; set; } = [];
}

[GenerateSerializer]
internal sealed class Product
{
    [Id(0)]
    public int Sales { get; set; }
}

[GenerateSerializer]
internal sealed class Rating
{
    [Id(0)]
    public int Stars { get; set; }
}

[GenerateSerializer]
internal sealed class Shelf
{
    [Id(0)]
    public int Boxes { get; set; }
}

[GenerateSerializer]
internal sealed class Order
{
    [Id(0)]
    public string? Customer { get; set; }
}

internal sealed class CartGrain([PersistentState("cart", "shop")] IPersistentState<Cart> cart) : Grain, ICartGrain
{
    public async Task<int> AddAsync(string item)
    {
        cart.State.Items.Add(item);
        await cart.WriteStateAsync();
        return cart.State.Items.Count;
    }

    public Task CheckOutAsync() => cart.ClearStateAsync();
}

[StorageProvider(ProviderName = "shop")]
internal sealed class ProductGrain(IPersistentStateFactory states, IGrainContext context)
    : Grain<Product>,
        IProductGrain
{
    // The class does not show this state, so the move declares it.
    private readonly IPersistentState<Rating> _rating = states.Create<Rating>(
        context,
        new PersistentStateAttribute("rating", "shop")
    );

    public Task SellAsync()
    {
        State.Sales++;
        return WriteStateAsync();
    }

    public Task RateAsync()
    {
        _rating.State.Stars++;
        return _rating.WriteStateAsync();
    }
}

[StorageProvider(ProviderName = "warehouse")]
internal sealed class ShelfGrain : Grain<Shelf>, IShelfGrain
{
    public Task RefillAsync()
    {
        State.Boxes++;
        return WriteStateAsync();
    }
}

[StorageProvider(ProviderName = "shop")]
internal sealed class OrderGrain : Grain<Order>, IOrderGrain
{
    public Task PlaceAsync(string customer)
    {
        State.Customer = customer;
        return WriteStateAsync();
    }
}
