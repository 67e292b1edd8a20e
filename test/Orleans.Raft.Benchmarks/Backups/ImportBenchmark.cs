using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Benchmarks.Hosting;
using Orleans.Raft.Benchmarks.Provider;
using Orleans.Raft.Benchmarks.Queries;
using Orleans.Runtime;
using Orleans.Storage;

namespace Orleans.Raft.Benchmarks.Backups;

/// <summary>Imports objects of about 200 bytes with one index into three silos, while one caller writes.</summary>
internal sealed class ImportBenchmark : IBenchmark
{
    private const string Provider = RestoreBenchmark.Provider;
    private const string State = RestoreBenchmark.State;

    private static readonly RaftIndex<Purchase> ByCustomer = RaftIndex
        .For<Purchase>(GrainType.Create(State), State)
        .On("by-customer", static order => order.Customer);

    public string Name => "import";

    public string Description => "An import of objects with one index: [--states N]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var count = (int)arguments.Number("--states", 100_000);
        await using var silos = await BenchmarkCluster.StartAsync(arguments.DataDirectory, static (_, silo) =>
            silo.AddRaftGrainStorage(Provider, static options => options.Indexes.Add(ByCustomer))
        );
        var catalog = silos.Hosts[0].Services.GetRequiredKeyedService<IRaftStorageCatalog>(Provider);
        var storage = silos.Hosts[1].Services.GetRequiredKeyedService<IGrainStorage>(Provider);
        await RestoreBenchmark.UntilAnsweredAsync(catalog.Query(ByCustomer));
        var rows = AsyncEnumerable
            .Range(0, count)
            .Select(static number =>
                (
                    GrainId.Create(State, Purchase.KeyOf(number)),
                    Purchase.Next(number) with
                    {
                        Note = Random.Shared.GetHexString(165),
                    }
                )
            );

        var clock = Stopwatch.StartNew();
        var import = Task.Run(() => catalog.ImportAsync(State, rows));
        var writes = new List<double>();
        for (var state = new GrainState<Purchase>(Purchase.Next(0)); !import.IsCompleted; )
        {
            var began = clock.Elapsed;
            await storage.WriteStateAsync(State, GrainId.Create("served", "a"), state);
            writes.Add((clock.Elapsed - began).TotalMilliseconds);
        }

        var written = (await import).Written;
        var seconds = clock.Elapsed.TotalSeconds;
        writes.Sort();
        return $"{written:N0} states in {seconds:N1} s, {written / seconds:N0} per second, of which the index has "
            + $"{await catalog.Query(ByCustomer).CountAsync():N0}. Resident: {Environment.WorkingSet / 1e6:N0} MB. "
            + $"{writes.Count:N0} writes beside it: median {writes[writes.Count / 2]:N0} ms, longest "
            + $"{writes[^1]:N0} ms.";
    }
}
