using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>One silo with invoices and two indexes, whose code a test can change.</summary>
internal sealed class IndexScene : IAsyncDisposable
{
    public const string Markup = "<img src=x onerror=\"document.title='run'\">\u001b[2J";

    private readonly RaftIndex<Invoice> _byCustomer;
    private readonly RaftIndex<Invoice> _byAmount;
    private bool _hasByAmount = true;

    public IndexScene()
    {
        var invoices = RaftIndex.For<InvoiceGrain, Invoice>("invoice");
        _byCustomer = invoices.On("by-customer", bill => bill.Customer).ThenByDescending(bill => bill.Issued);
        _byAmount = invoices
            .On("by-amount", bill => bill.Day)
            .ThenBy(bill => bill.Amount + Surcharge)
            .Include("amount", bill => bill.Amount);
        Admin = new AdminScene(silos: 1, founders: 1, groups: 2, (orleans, _) =>
            orleans.AddRaftGrainStorage("shop", (RaftGrainStorageOptions storage) =>
                Array.ForEach<RaftIndex>(_hasByAmount ? [_byCustomer, _byAmount] : [_byCustomer], storage.Indexes.Add)
            )
        );
    }

    public AdminScene Admin { get; }

    /// <summary>Changes a selector, as a deployment would that forgets to raise the version.</summary>
    public decimal Surcharge { get; set; }

    /// <summary>Invoices 1 to 60 are Alice's, one a day from January on. Four more have odd customers.</summary>
    public async Task StartAsync()
    {
        await Admin.StartAsync(0);
        var management = Admin.Silos[0].GetRequiredKeyedService<IRaftIndexManagement>("shop");
        await Until.AsyncTrue(() => management.ListAsync(), all => all.All(index => index.IsReady));
        string?[] customers = [.. Enumerable.Repeat("alice", 60), Markup, "null", "", null];
        await Task.WhenAll(
            customers.Select(
                (customer, at) =>
                {
                    var issued = new DateTime(2027, 1, 1, 12, 0, 0, DateTimeKind.Utc).AddDays(at);
                    return Admin
                        .Grains.GetGrain<IInvoiceGrain>(at + 1)
                        .SetAsync(new(customer, issued, issued.DayOfWeek, at + 0.5m));
                }
            )
        );
    }

    public async Task RestartWithoutByAmountAsync()
    {
        _hasByAmount = false;
        await Admin.Silos.StopAsync(0);
        await Admin.StartAsync(0);
    }

    public ValueTask DisposeAsync() => Admin.DisposeAsync();
}

[GenerateSerializer]
public sealed record Invoice(string? Customer, DateTime Issued, DayOfWeek Day, decimal Amount);

public interface IInvoiceGrain : IGrainWithIntegerKey
{
    Task SetAsync(Invoice value);
}

[GrainType("invoice")]
public sealed class InvoiceGrain([PersistentState("invoice", "shop")] IPersistentState<Invoice> invoice)
    : Grain,
        IInvoiceGrain
{
    public Task SetAsync(Invoice value)
    {
        invoice.State = value;
        return invoice.WriteStateAsync();
    }
}
