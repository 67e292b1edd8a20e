using System.Globalization;
using System.Text;
using Orleans.Hosting;
using Orleans.Raft.Benchmarks.Network;
using Orleans.Raft.Benchmarks.Provider;
using Orleans.Raft.Benchmarks.Silos;

namespace Orleans.Raft.Benchmarks.Providers;

/// <summary>
/// The comparison of the README: the same grain over Orleans' providers, etcd and Raft, all on one machine and one
/// disk, in rounds that go through all of them.
/// </summary>
internal sealed class ProvidersBenchmark : IBenchmark
{
    public const int Keys = 1000;
    public const int MaxCallers = 256;
    public const int ValueBytes = 256;

    private const string Peer = "redis-synced";

    private static readonly (string Name, string GrainType, string Durability)[] GrainStores =
    [
        ("memory", "memory-state", "In another grain's memory, lost with its silo"),
        ("redis", "redis-state", "In one server's memory, a snapshot now and then (its default)"),
        (Peer, "redis-synced-state", "Synced by one server (`appendfsync always`)"),
        ("postgresql", "postgresql-state", "Synced by one server (its default)"),
        ("postgresql-standby", "postgresql-standby-state", "Synced by a server and its synchronous standby"),
        ("etcd", "etcd-state", "Synced by a majority of three members"),
        ("raft", "raft-state", "Synced by a majority of three silos"),
        ("raft-placed", "raft-placed-state", "The same, for grains with `[RaftPlacement]`"),
        ("raft-64", "raft-64-state", "The same, with 64 groups"),
        ("raft-256", "raft-256-state", "The same, with 256 groups"),
    ];

    // Their groups stay awake for a moment after their turn, at the cost of the next store: only where they are named.
    private static readonly Dictionary<string, int> ManyGroups = new() { ["raft-64"] = 64, ["raft-256"] = 256 };

    public string Name => "providers";

    public string Description =>
        "Writes and reads with memory, Redis, PostgreSQL, etcd and Raft in one run "
        + "[--only raft,raft-placed,raft-64,raft-256,redis-synced] [--calls writes|reads] "
        + "[--callers 1,64,256] [--groups 16] [--processes] [--warm-up 30] [--counts] [--types]";

    public async Task<string> RunAsync(BenchmarkArguments arguments) => Print(await MeasureAsync(arguments));

    /// <summary>Measures each store with each number of callers, at each round trip of <c>--rtt</c>.</summary>
    public static async Task<Comparison> MeasureAsync(BenchmarkArguments arguments)
    {
        var (rounds, seconds) = (arguments.Rounds ?? 3, arguments.Seconds ?? 2);
        var groups = int.Parse(arguments.Option("--groups") ?? "16", CultureInfo.InvariantCulture);
        var only = arguments.Option("--only")?.Split(',');
        var measured = new Dictionary<Load, List<Sample>>();
        var stores = new List<IStore>();
        await using var databases = await Databases.StartAsync(arguments.DataDirectory, IsWanted);
        var storages = StoragesOf(databases, groups, IsWanted);
        var data = arguments.DataDirectory;
        await using var processes = HasProcesses(arguments)
            ? new SiloCluster(data, hasProcessPerSilo: true, storages)
            : null;
        await using var cluster = processes is null
            ? await BenchmarkCluster.StartAsync(data, (_, silo) => storages.ForEach(storage => storage.AddTo(silo)))
            : null;
        await (processes?.StartAsync(SiloCluster.First) ?? Task.CompletedTask);
        try
        {
            stores.AddRange(
                GrainStores
                    .Where(store => IsWanted(store.Name) && !databases.IsMissing(store.Name))
                    .Select(
                        IStore (store) =>
                            processes is null
                                ? new GrainStore(store.Name, store.Durability, store.GrainType, cluster!.Grains)
                                : new ProcessStore(store.Name, store.Durability, store.GrainType, processes)
                    )
            );

            var loads = LoadsOf(stores, arguments);
            await WarmUpAsync(loads, WarmUp.LeastOf(arguments));
            var turns = arguments.Rest.Contains("--turns") ? new Turns(rounds * loads.Length) : null;
            for (var round = 1; round <= rounds; round++)
            {
                foreach (var load in loads)
                {
                    turns?.Await();
                    var sample = await ObserveAsync(load, TimeSpan.FromSeconds(seconds), arguments, $"round {round}");
                    turns?.Tell(load, sample);
                    (measured.TryGetValue(load, out var samples) ? samples : measured[load] = []).Add(sample);
                }
            }

            var method = $"""
                Each caller calls one of {Keys:N0} grains and waits for the result before its next call. Each state has
                {ValueBytes} random bytes. The Raft provider has {groups} groups and default options.
                {SiloCluster.Describe(
                    processes is not null
                )} After the warm-up, there are {rounds} rounds of {seconds} s.
                """;
            return new Comparison(loads, measured, method, databases.Missing);
        }
        finally
        {
            foreach (var store in stores)
            {
                await store.DisposeAsync();
            }
        }

        bool IsWanted(string name) => only?.Contains(name, StringComparer.Ordinal) ?? !ManyGroups.ContainsKey(name);
    }

    private static bool HasProcesses(BenchmarkArguments arguments)
    {
        var hasProcesses = arguments.Rest.Contains("--processes");
        return hasProcesses && arguments.Rest.Any(static word => word is "--counts" or "--types")
            ? throw new ArgumentException("--counts and --types observe this process. Leave out --processes.")
            : hasProcesses;
    }

    private static List<StorageSettings> StoragesOf(Databases databases, int groups, Func<string, bool> isWanted) =>
        [
            new(StorageKind.Memory, "memory"),
            new(StorageKind.Raft, "raft", $"{groups}"),
            .. databases.Storages,
            .. ManyGroups
                .Where(provider => isWanted(provider.Key))
                .Select(static provider => new StorageSettings(StorageKind.Raft, provider.Key, $"{provider.Value}")),
        ];

    // Neighbours in a round have the same number of callers, so that a ratio compares the same moment.
    private static Load[] LoadsOf(List<IStore> stores, BenchmarkArguments arguments)
    {
        var calls = arguments.Option("--calls");
        int[] callers = [.. (arguments.Option("--callers") ?? "1,64,256").Split(',').Select(int.Parse)];
        return
        [
            .. stores
                .SelectMany(store => callers.Select(count => new Load(store, IsRead: false, count)))
                .Concat(
                    stores
                        .Where(store => store.HasReads)
                        .SelectMany(store => callers.Select(count => new Load(store, IsRead: true, count)))
                )
                .Where(load => calls is null || calls == (load.IsRead ? "reads" : "writes"))
                .SelectMany(static load =>
                    Links.RoundTrips.Length > 1 ? Links.RoundTrips.Select(one => load with { RoundTrip = one }) : [load]
                )
                .OrderBy(load => load.IsRead)
                .ThenBy(load => load.RoundTrip)
                .ThenBy(load => load.Callers),
        ];
    }

    private static async Task<Sample> ObserveAsync(
        Load load,
        TimeSpan duration,
        BenchmarkArguments arguments,
        string round
    )
    {
        using var types = arguments.Rest.Contains("--types") ? new AllocationTypes() : null;
        using var counts = arguments.Rest.Contains("--counts") ? new RaftCounts() : null;
        var sample = await load.MeasureAsync(duration);
        Console.Error.WriteLine($"{round} {load}: {sample}");
        if (counts is not null)
        {
            Console.Error.WriteLine($"    {counts.Describe((int)(sample.PerSecond * duration.TotalSeconds))}");
        }

        if (types is not null)
        {
            Console.Error.WriteLine(types.Describe(60));
        }

        return sample;
    }

    // A store's reads and writes share most of their code, and so do the stores. Only the first load, and the first of
    // Raft with its much larger code, have the full minimum time.
    private static async Task WarmUpAsync(Load[] loads, TimeSpan least)
    {
        foreach (var store in loads.Select(static load => load.Store).Distinct())
        {
            await (store is ProcessStore elsewhere ? elsewhere.WriteAsync(Keys, callers: 64) : WriteAllAsync(store));
        }

        Load[] kinds = [.. loads.Select(static load => load with { Callers = 64, RoundTrip = null }).Distinct()];
        var firstOfRaft = kinds.FirstOrDefault(static load =>
            load.Store.Name.StartsWith("raft", StringComparison.Ordinal)
        );
        foreach (var load in kinds)
        {
            await WarmUp.UntilFlatAsync(
                $"{load}",
                load == kinds[0] || load == firstOfRaft ? least : least / 3,
                async window => (await load.MeasureAsync(window)).PerSecond
            );
        }
    }

    // Afterwards all grains are active, and their states exist.
    private static Task WriteAllAsync(IStore store) =>
        Parallel.ForAsync(0, Keys, new ParallelOptions { MaxDegreeOfParallelism = 64 }, async (key, _) =>
            await store.WriteAsync(key)
        );

    private static string Print(Comparison results)
    {
        var callers = results.Loads.Select(static load => load.Callers).Distinct().ToArray();
        var text = new StringBuilder(
            $"""
            ## Compared with other stores

            {results.Method}

            Each cell shows the calls per second, the ratio to `{Peer}` in parentheses, and the 99th percentile of the
            latency in milliseconds.


            """
        );
        var columns = string.Join(" | ", callers.Select(Comparison.Describe));
        var rule = string.Concat(callers.Select(static _ => " ---: |"));
        foreach (var table in results.Loads.GroupBy(static load => load.IsRead))
        {
            text.AppendLine(
                table.Key
                    ? $"| Reads from | {columns} |\n| --- |{rule}"
                    : $"| Writes to | When a write returns, it is | {columns} |\n| --- | --- |{rule}"
            );
            foreach (var row in table.GroupBy(static load => load.Store))
            {
                var cells = string.Join(" | ", row.Select(Cell));
                text.AppendLine($"| {row.Key.Name} | {(table.Key ? "" : $"{row.Key.Durability} | ")}{cells} |");
            }

            text.AppendLine();
        }

        return $"{text}{results.Footer}";

        string Cell(Load load) =>
            $"{results.Cell(load, static sample => sample.PerSecond, "N0", Peer)}, "
            + results.Cell(load, static sample => sample.P99, "0.0");
    }
}
