using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Testing.Tests;

/// <summary>A silo with sales, some of which it has opened to its client.</summary>
public sealed class SalesCluster : IAsyncLifetime
{
    public static readonly DateTime Start = new(2027, 1, 1, 0, 0, 0, DateTimeKind.Utc);

    public static readonly RaftIndexBuilder<Sale> Sales = RaftIndex.For<ISaleGrain, Sale>("sale");
    public static readonly RaftIndexBuilder<Sale> Drafts = RaftIndex.For<ISaleGrain, Sale>("draft");
    public static readonly RaftIndexBuilder<Sale> JsonSales = RaftIndex.For<ISaleGrain, Sale>("json");
    public static readonly RaftIndexBuilder<Basket> Shelves = RaftIndex.For<IShelfGrain, Basket>("shelf");

    public static readonly RaftIndex<Sale> ByStage = Sales
        .On("by-stage", static sale => sale.Tenant)
        .IgnoreCase()
        .ThenBy(static sale => sale.Stage)
        .ThenByDescending(static sale => sale.Made)
        .Include("amount", static sale => sale.Amount);

    public static readonly RaftIndex<Sale> ByAllTypes = Sales
        .On("by-all-types", static sale => sale.Amount)
        .ThenBy(static sale => (double)sale.Amount)
        .ThenBy(static sale => DateOnly.FromDateTime(sale.Made))
        .ThenBy(static _ => TimeOnly.MaxValue)
        .ThenBy(static _ => TimeSpan.MaxValue)
        .ThenBy(static _ => Guid.AllBitsSet)
        .ThenBy(static _ => true)
        .ThenBy(static _ => (long?)null);

    public static readonly RaftIndex<Sale> ByText = Sales.On("by-text", static sale => sale.Text).Unique();
    public static readonly RaftIndex<Sale> Closed = Sales.On("closed", static sale => sale.Amount);
    public static readonly RaftIndex<Sale> JsonByTenant = JsonSales.On("by-tenant", static sale => sale.Tenant);
    public static readonly RaftIndex<Basket> BySize = Shelves.On("by-size", static shelf => shelf.Items.Count);
    public static readonly RaftIndex<int> ByNumber = RaftIndex
        .For<ICrateGrain<int>, int>("crate")
        .On("by-number", static number => number);

    public RaftTestCluster Test { get; private set; } = null!;

    /// <summary>What is stored, by the grains' keys. The texts are longer than an entry keeps.</summary>
    public Sale[] All { get; } =
    [
        .. Enumerable
            .Range(0, 60)
            .Select(static key => new Sale(
                key % 4 == 0 ? "other" : "acme",
                (SaleStage)(key % 3),
                Start.AddDays(key),
                key + 0.25m,
                $"{new string('x', 600)}{key:00}"
            )),
    ];

    /// <summary>The application's filter for the calls of the query gateway.</summary>
    public Func<IIncomingGrainCallContext, Task>? Filter { get; set; }

    public async Task InitializeAsync()
    {
        Test = await RaftTestCluster.StartAsync(1, Configure, static client => client.UseTransactions());
        await Task.WhenAll(All.Select((sale, key) => Test.Client.GetGrain<ISaleGrain>(key).MakeAsync(sale)));
    }

    public Task DisposeAsync() => Test.DisposeAsync().AsTask();

    // Orleans sends a cancellation to the same grain, as a call with other arguments.
    private static bool IsClientRead(IIncomingGrainCallContext call) =>
        call.TargetId.Type == GrainType.Create("raft-query-gateway") && call.Request.GetArgument(0) is string;

    private void Configure(ISiloBuilder silo) =>
        silo.AddRaftGrainStorage("sales", static options =>
            {
                options.Groups = 3;
                options.Indexes.Add(Closed);
                foreach (var index in (RaftIndex<Sale>[])[ByStage, ByAllTypes, ByText])
                {
                    options.Indexes.Add(index);
                    options.OpenToClients(index);
                }

                options.Indexes.Add(ByNumber);
                options.OpenToClients(ByNumber);
                options.OpenFeedToClients(Drafts);
            })
            .AddRaftGrainStorage("sales-json", static options =>
            {
                options.Groups = 1;
                options.Indexes.Add(JsonByTenant);
                options.OpenToClients(JsonByTenant);
                options.OpenFeedToClients(JsonSales);
            })
            .AddRaftGrainStorage("raft", static options =>
            {
                options.Groups = 1;
                options.Indexes.Add(BySize);
                options.OpenToClients(BySize);
                options.OpenFeedToClients(Shelves);
            })
            .UseTransactions()
            .AddIncomingGrainCallFilter(call =>
                Filter is { } filter && IsClientRead(call) ? filter(call) : call.Invoke()
            )
            .Services.AddKeyedSingleton<IGrainStorageSerializer, JsonGrainStorageSerializer>("sales-json");
}

public enum SaleStage
{
    Open,
    Paid,
    Void,
}

[GenerateSerializer]
public sealed record Sale(string Tenant, SaleStage Stage, DateTime Made, decimal Amount, string? Text = null);

public interface ISaleGrain : IGrainWithIntegerKey
{
    Task MakeAsync(Sale made);

    /// <summary>Null clears the draft.</summary>
    Task DraftAsync(Sale? drafted);
}

public sealed class SaleGrain(
    [PersistentState("sale", "sales")] IPersistentState<Sale> sale,
    [PersistentState("draft", "sales")] IPersistentState<Sale> draft,
    [PersistentState("json", "sales-json")] IPersistentState<Sale> json
) : Grain, ISaleGrain
{
    public Task MakeAsync(Sale made)
    {
        sale.State = json.State = made;
        return Task.WhenAll(sale.WriteStateAsync(), json.WriteStateAsync());
    }

    public Task DraftAsync(Sale? drafted)
    {
        if (drafted is null)
        {
            return draft.ClearStateAsync();
        }

        draft.State = drafted;
        return draft.WriteStateAsync();
    }
}

public interface ICrateGrain<T> : IGrainWithStringKey
{
    Task PutAsync(T content);
}

public sealed class CrateGrain<T>([PersistentState("crate", "sales")] IPersistentState<T> crate) : Grain, ICrateGrain<T>
{
    public Task PutAsync(T content)
    {
        crate.State = content;
        return crate.WriteStateAsync();
    }
}
