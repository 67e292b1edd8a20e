using System.Globalization;
using System.Text;
using Orleans.Hosting;
using Orleans.Raft.Benchmarks.Provider;

namespace Orleans.Raft.Benchmarks.Providers;

/// <summary>
/// The comparison of the README: the same grain over Orleans' providers and over Raft, and beside them what people
/// build on DotNext or etcd, all on one machine and one disk, in rounds that go through all of them.
/// </summary>
internal sealed class ProvidersBenchmark : IBenchmark
{
    public const int Keys = 1000;
    public const int MaxCallers = 256;
    public const int ValueBytes = 256;

    private const string Peer = "redis-synced";
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(10);

    private static readonly (string Name, string GrainType, string Durability)[] GrainStores =
    [
        ("memory", "memory-state", "none: in another grain's memory, lost with its silo"),
        ("redis", "redis-state", "none at once: in one server's memory, a snapshot now and then (its default)"),
        (Peer, "redis-synced-state", "fsynced by one server (`appendfsync always`)"),
        ("postgresql", "postgresql-state", "fsynced by one server (its default)"),
        ("raft", "raft-state", "fsynced by a majority of three silos"),
        ("raft-placed", "raft-placed-state", "as raft; grains with `[RaftPlacement]`"),
        ("raft-64", "raft-64-state", "as raft; 64 groups"),
        ("raft-256", "raft-256-state", "as raft; 256 groups"),
    ];

    // Their groups stay awake for a moment after their turn, at the cost of the next store: only where they are named.
    private static readonly Dictionary<string, int> ManyGroups = new() { ["raft-64"] = 64, ["raft-256"] = 256 };

    public string Name => "providers";

    public string Description =>
        "Writes and reads with memory, Redis, PostgreSQL, DotNext, etcd and Raft in one run "
        + "[--only raft,raft-placed,raft-64,raft-256,redis-synced] [--calls writes|reads] "
        + "[--callers 1,64,256] [--groups 16] [--counts] [--types]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var (rounds, seconds) = (arguments.Rounds ?? 3, arguments.Seconds ?? 2);
        var groups = int.Parse(arguments.Option("--groups") ?? "16", CultureInfo.InvariantCulture);
        var only = arguments.Option("--only")?.Split(',');
        var measured = new Dictionary<Load, List<Sample>>();
        var stores = new List<IStore>();
        await using var databases = await Databases.StartAsync(arguments.DataDirectory, IsWanted);
        await using var cluster = await BenchmarkCluster.StartAsync(
            arguments.DataDirectory,
            groups,
            inMemory: false,
            silo =>
            {
                databases.AddTo(silo);
                foreach (var (name, count) in ManyGroups.Where(provider => IsWanted(provider.Key)))
                {
                    silo.AddRaftGrainStorage(name, options => options.Groups = count);
                }
            }
        );
        try
        {
            await AddStoresAsync(stores, IsWanted, databases, cluster, arguments.DataDirectory);
            var loads = LoadsOf(stores, arguments);
            foreach (var store in stores)
            {
                await WarmUpAsync(store);
            }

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

            return Print(loads, measured, databases.Missing, groups, rounds, seconds);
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

    private static async Task AddStoresAsync(
        List<IStore> stores,
        Func<string, bool> isWanted,
        Databases databases,
        BenchmarkCluster cluster,
        string data
    )
    {
        stores.AddRange(
            GrainStores
                .Where(store => isWanted(store.Name) && !databases.IsMissing(store.Name))
                .Select(store => new GrainStore(store.Name, store.Durability, store.GrainType, cluster.Grains))
        );
        if (isWanted("dotnext"))
        {
            stores.Add(await DotNextStore.StartAsync(Path.Combine(data, "dotnext")));
        }

        if (isWanted("etcd") && await EtcdStore.StartAsync(Path.Combine(data, "etcd")) is { } etcd)
        {
            stores.Add(etcd);
        }
        else if (isWanted("etcd"))
        {
            databases.Missing.Add("etcd (apt-get install etcd-server)");
        }
    }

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
                .OrderBy(load => load.IsRead)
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

    // All keys are written once, so that their grains are active and their states exist; then the load goes on until
    // the code that it runs through is compiled for good.
    private static async Task WarmUpAsync(IStore store)
    {
        var next = -1;
        await Task.WhenAll(
            Enumerable
                .Range(0, 64)
                .Select(async _ =>
                {
                    for (var key = Interlocked.Increment(ref next); key < Keys; key = Interlocked.Increment(ref next))
                    {
                        await store.WriteAsync(key);
                    }
                })
        );
        await new Load(store, IsRead: false, 64).MeasureAsync(WarmUp);
        if (store.HasReads)
        {
            await new Load(store, IsRead: true, 64).MeasureAsync(WarmUp);
        }
    }

    private static string Print(
        Load[] loads,
        Dictionary<Load, List<Sample>> measured,
        List<string> missing,
        int groups,
        int rounds,
        double seconds
    )
    {
        var callers = loads.Select(static load => load.Callers).Distinct().ToArray();
        var text = new StringBuilder(
            $"""
            ## Beside other stores

            Closed loops over {Keys:N0} grains with {ValueBytes} random bytes; raft with {groups} groups and default options.
            {WarmUp.TotalSeconds} s of warm-up, {rounds} rounds of {seconds} s.
            Calls a second (ratio to {Peer}), p99 in ms.

            | store | durable when a write returns | callers: {string.Join(" | ", callers)} |
            | --- | --- |{string.Concat(callers.Select(static _ => " ---: |"))}

            """
        );
        foreach (var row in loads.GroupBy(static load => (load.IsRead, load.Store)))
        {
            var (isRead, store) = row.Key;
            var cells = string.Join(" | ", row.Select(load => Cell(load, measured)));
            text.AppendLine($"| {store.Name} | {(isRead ? "(reads)" : store.Durability)} | {cells} |");
        }

        text.AppendLine();
        if (missing.Count > 0)
        {
            text.AppendLine(
                    CultureInfo.InvariantCulture,
                    $"Not measured, because it was not there: {string.Join("; ", missing)}."
                )
                .AppendLine();
        }

        text.AppendLine(Report.Machine());
        return text.ToString();
    }

    private static string Cell(Load load, Dictionary<Load, List<Sample>> measured)
    {
        var samples = measured[load];
        var peer = measured.Keys.FirstOrDefault(other =>
            other.Store.Name == Peer && other with { Store = load.Store } == load
        );
        var ratio = peer is null
            ? ""
            : Statistics
                .Median(samples.Zip(measured[peer], (own, other) => own.PerSecond / other.PerSecond))
                .ToString(" (0.00)", CultureInfo.InvariantCulture);
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{Statistics.Median(samples.Select(static sample => sample.PerSecond)):N0}{ratio}, "
                + $"{Statistics.Median(samples.Select(static sample => sample.P99)):0.0}"
        );
    }
}
