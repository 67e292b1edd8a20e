using Orleans.Raft;

namespace Queries;

/// <summary>The client's reports. They call no grain of the shop.</summary>
public sealed class BackOffice(IRaftStateReader states)
{
    private const int PageSize = 4;

    /// <summary>A numbered page of a customer's orders in a month, the newest first.</summary>
    public async Task ShowOrdersAsync(string customer, DateOnly month, int number)
    {
        var orders = states.Query(ShopIndexes.ByCustomer).Equal(customer).Between(month, month.AddMonths(1));
        var page = await orders.Skip((number - 1) * PageSize).ToPageAsync(PageSize);
        var lines = page.Items.Select(item => $"#{item.GrainId.GetIntegerKey()} on {item.State.Placed:O}");
        Console.WriteLine($"  Page {number} of {await orders.CountAsync()} orders: {string.Join(", ", lines)}");
    }

    /// <summary>The silos compute these from the indexes' entries, and read no order.</summary>
    public async Task ShowTotalsAsync(string product)
    {
        var byCustomer = states.Query(ShopIndexes.ByCustomer).GroupByNext<string>();
        foreach (var (customer, total) in await byCustomer.SumAsync<decimal>("total"))
        {
            Console.WriteLine($"{customer} has spent {total}.");
        }

        var count = await states.Query(ShopIndexes.ByProduct).Equal(product).CountAsync();
        Console.WriteLine($"{count} orders contain {product}.");
    }

    /// <summary>Copies all orders from their feed. A real consumer would store the cursor, and keep following.</summary>
    public async Task CopyOrdersAsync()
    {
        var copy = new Dictionary<GrainId, Order>();
        await foreach (var page in states.FollowAsync(ShopIndexes.Orders, cursor: null))
        {
            if (page.IsReset)
            {
                copy.Clear();
            }

            foreach (var (grain, _, order) in page.Changes)
            {
                copy.Remove(grain);
                if (order is not null)
                {
                    copy.Add(grain, order);
                }
            }

            if (!page.HasMore)
            {
                break;
            }
        }

        Console.WriteLine($"The copy has {copy.Count} orders.");
    }
}
