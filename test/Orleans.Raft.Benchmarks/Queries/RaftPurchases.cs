using System.Diagnostics;
using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;

namespace Orleans.Raft.Benchmarks.Queries;

/// <summary>Purchases in a Raft provider of their own. The calls are spread over all silos.</summary>
internal sealed class RaftPurchases(string provider, int count, int groups, params RaftIndex[] indexes) : IPurchases
{
    private const string StateName = "order";
    private const int Fillers = 512;

    private static readonly GrainType Type = GrainType.Create("order");

    private readonly string?[] _etags = new string?[count];
    private IGrainStorage[] _storages = [];
    private IRaftStorageCatalog[] _catalogs = [];

    public static RaftIndexBuilder<Purchase> Declare => RaftIndex.For<Purchase>(Type, StateName);

    public static RaftIndex<Purchase> ByCustomer { get; } =
        Declare.On("by-customer", order => order.Customer).ThenByDescending(order => order.Placed);

    public static RaftIndex<Purchase> ByCents { get; } = Declare.On("by-cents", order => order.Cents);

    public int Count => count;

    public string Provider => provider;

    public void AddTo(ISiloBuilder silo) => silo.AddRaftGrainStorage(provider, (RaftGrainStorageOptions options) =>
        {
            options.Groups = groups;
            Array.ForEach(indexes, options.Indexes.Add);
        });

    /// <summary>Writes the states that an earlier run has not left, and returns how many it wrote per second.</summary>
    public async Task<double> FillAsync(IReadOnlyList<IServiceProvider> silos)
    {
        _storages = [.. silos.Select(silo => silo.GetRequiredKeyedService<IGrainStorage>(provider))];
        _catalogs = [.. silos.Select(silo => silo.GetRequiredKeyedService<IRaftStorageCatalog>(provider))];
        var management = silos[0].GetRequiredKeyedService<IRaftIndexManagement>(provider);
        await QueriesBenchmark.UntilAsync(async () => (await management.ListAsync()).All(index => index.IsReady));
        await foreach (var record in _catalogs[0].ExportAsync())
        {
            var number = int.Parse(record.GrainId.Key.ToString().Split('-')[1], CultureInfo.InvariantCulture);
            _etags[number] = record.ETag;
        }

        var missing = Enumerable.Range(0, count).Where(number => _etags[number] is null).ToArray();
        var clock = Stopwatch.StartNew();
        await Parallel.ForEachAsync(missing, new ParallelOptions { MaxDegreeOfParallelism = Fillers }, (number, _) =>
            new ValueTask(WriteAsync(number))
        );
        Console.Error.WriteLine($"{provider}: {missing.Length:N0} states written in {clock.Elapsed.TotalSeconds:N0} s");
        return missing.Length / clock.Elapsed.TotalSeconds;
    }

    public async Task WriteAsync(int number)
    {
        var state = new GrainState<Purchase>(Purchase.Next(number), _etags[number]);
        var id = GrainId.Create(Type, Purchase.KeyOf(number));
        await _storages[number % _storages.Length].WriteStateAsync(StateName, id, state);
        _etags[number] = state.ETag;
    }

    public async Task<IReadOnlyList<Purchase>> ReadPageAsync(int number, int size)
    {
        var query = _catalogs[number % _catalogs.Length].Query(ByCustomer).Equal(Purchase.CustomerOf(number));
        return [.. (await query.ToPageAsync(size)).Items.Select(item => item.State)];
    }
}
