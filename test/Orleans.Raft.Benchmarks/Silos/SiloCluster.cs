using System.Diagnostics;
using System.Text.Json;
using Orleans.Raft.Benchmarks.Network;
using Orleans.Raft.Benchmarks.Providers;

namespace Orleans.Raft.Benchmarks.Silos;

/// <summary>
/// Silos with Raft's clustering in child processes: all in one, or each in its own. The callers run inside those
/// processes. The benchmark only gives orders and adds up the results, so it can kill the silos at any time.
/// </summary>
internal sealed class SiloCluster(
    string directory,
    bool hasProcessPerSilo,
    IReadOnlyList<StorageSettings> storages,
    IReadOnlyDictionary<string, string>? environment = null
) : IAsyncDisposable
{
    /// <summary>The silos with which the cluster starts.</summary>
    public static readonly string[] First = ["s1", "s2", "s3"];

    /// <summary>The silos that can be added.</summary>
    public static readonly string[] Spare = ["s4", "s5"];

    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(15);

    private readonly Dictionary<string, WorkerProcess> _workers = new(StringComparer.Ordinal);
    private readonly Dictionary<string, int> _ports = PortsOf(directory);

    /// <summary>Whether the autopilot changes nothing by itself.</summary>
    public bool IsOnlyAdvised { get; init; }

    /// <inheritdoc cref="SiloSettings.CacheBytes"/>
    public long? CacheBytes { get; init; }

    /// <summary>Whether the silos run without Raft.</summary>
    public bool IsPlain { get; init; }

    /// <inheritdoc cref="SiloSettings.Configuration"/>
    public Dictionary<string, string?> Configuration { get; init; } = [];

    public IEnumerable<int> ProcessIds => Workers.Select(static worker => worker.Id);

    private WorkerProcess[] Workers
    {
        get
        {
            lock (_workers)
            {
                return [.. _workers.Values];
            }
        }
    }

    public static string Describe(bool hasProcessPerSilo) =>
        hasProcessPerSilo ? "Each silo runs in a process of its own." : "The silos run in one process.";

    public Task StartAsync(params string[] silos)
    {
        var voters = First.ToDictionary(static voter => voter, voter => $"127.0.0.1:{_ports[$"{voter} voter"]}");
        Array.ForEach(First, voter => Links.Behind(_ports[$"{voter} voter"]));
        return Task.WhenAll(
            silos.Select(silo =>
                WorkerOf(silo)
                    .AskAsync(
                        Verb.StartSilo,
                        silo,
                        new SiloSettings(Path.Combine(directory, silo), _ports[silo], voters, storages, IsOnlyAdvised)
                        {
                            ListensOn = $"{Links.Behind(_ports[silo])}",
                            Configuration = Configuration,
                            CacheBytes = CacheBytes,
                            PrimaryPort = IsPlain ? _ports[First[0]] : null,
                        }
                    )
            )
        );
    }

    /// <summary>Shuts a silo down gracefully.</summary>
    public Task StopAsync(string silo) => WorkerOf(silo).AskAsync(Verb.StopSilo, silo);

    public async Task<GroupView[]> GetGroupsAsync() =>
        (await WorkerOf(First[0]).AskAsync(Verb.GetGroups, First[0])).Deserialize<GroupView[]>()!;

    /// <summary>Makes a silo a holder, and returns how many replicas it will be given.</summary>
    public async Task<int> AddSiloAsync(string silo) =>
        (await WorkerOf(First[0]).AskAsync(Verb.AddSilo, First[0], silo)).GetInt32();

    /// <inheritdoc cref="Verb.Split"/>
    public Task SplitAsync(string family) => WorkerOf(First[0]).AskAsync(Verb.Split, First[0], family);

    /// <inheritdoc cref="Verb.RunStep"/>
    public Task<JsonElement> RunStepAsync<TSteps>(int number)
        where TSteps : IWorkerSteps =>
        WorkerOf(First[0]).AskAsync(Verb.RunStep, First[0], new StepOrder(typeof(TSteps).FullName!, number));

    public async Task<Usage> GetUsageAsync()
    {
        var answers = await Task.WhenAll(Workers.Select(static worker => worker.AskAsync(Verb.GetUsage)));
        var all = answers.Select(static answer => answer.Deserialize<Usage>()!).ToArray();
        return new Usage(
            all.Sum(static usage => usage.ProcessorMilliseconds),
            all.Sum(static usage => usage.Resident),
            all.Sum(static usage => usage.Heap),
            all.Sum(static usage => usage.Allocated),
            all.Sum(static usage => usage.WorkItems),
            all.Sum(static usage => usage.Snapshots)
        )
        {
            Written = all.Sum(static usage => usage.Written),
            FileReads = all.Sum(static usage => usage.FileReads),
        };
    }

    /// <summary>Starts a load, and returns a task that completes when its last call has ended.</summary>
    public Task RunAsync(Order order, string[] silos) =>
        Task.WhenAll(
            silos.Select(
                (silo, share) =>
                    WorkerOf(silo).AskAsync(Verb.RunLoad, silo, order with { Share = share, Shares = silos.Length })
            )
        );

    public Task<Measurement> MeasureAsync(Order order, TimeSpan length) => MeasureAsync(order, async () =>
        {
            using var timer = new PeriodicTimer(length);
            await timer.WaitForNextTickAsync();
        });

    /// <summary>Measures a load on the first three silos, or on the given ones.</summary>
    /// <param name="order">The load.</param>
    /// <param name="meanwhile">The load ends when this does. If it is null, the order limits the calls.</param>
    /// <param name="silos">The silos that have callers.</param>
    public async Task<Measurement> MeasureAsync(Order order, Func<Task>? meanwhile = null, string[]? silos = null)
    {
        silos ??= First;
        var (before, clock, tally) = (await GetUsageAsync(), Stopwatch.StartNew(), new Tally());
        var (resident, heap, reported) = (before.Resident, before.Heap, (At: TimeSpan.Zero, Done: 0L));
        List<(TimeSpan At, long Done)> reports = [reported];
        var load = RunAsync(order, silos);
        var end = meanwhile?.Invoke() ?? load;
        using var pace = new PeriodicTimer(TimeSpan.FromSeconds(1));
        while (await Task.WhenAny(end, pace.WaitForNextTickAsync().AsTask()) != end)
        {
            var now = await GetUsageAsync();
            (resident, heap) = (Math.Max(resident, now.Resident), Math.Max(heap, now.Heap));
            if (clock.Elapsed - reported.At >= ProgressInterval)
            {
                await TakeAsync(tally, silos);
                var rate = (tally.Done.Count - reported.Done) / (clock.Elapsed - reported.At).TotalSeconds;
                reports.Add(reported = (clock.Elapsed, tally.Done.Count));
                Console.Error.WriteLine(
                    $"    {reported.At.TotalSeconds:N0} s: {rate:N0}/s, resident {now.Resident / 1e6:N0} MB; so far "
                        + $"{tally.Failed:N0} failed, {tally.Busy.Count:N0} busy, {tally.Unknown:N0} unknown"
                );
            }
        }

        await end;
        await Task.WhenAll(silos.Select(silo => WorkerOf(silo).AskAsync(Verb.EndLoad, silo)));
        await TakeAsync(tally, silos);
        var perSecond = tally.Done.Count / clock.Elapsed.TotalSeconds;
        var half = reports.FindLast(report => report.At <= clock.Elapsed * 0.55);
        var late = (tally.Done.Count - half.Done) / (clock.Elapsed - half.At).TotalSeconds;
        await load;
        await TakeAsync(tally, silos);
        var after = await GetUsageAsync();
        return new Measurement(
            tally,
            perSecond,
            new Usage(
                after.ProcessorMilliseconds - before.ProcessorMilliseconds,
                Math.Max(resident, after.Resident),
                Math.Max(heap, after.Heap),
                after.Allocated - before.Allocated,
                after.WorkItems - before.WorkItems,
                after.Snapshots - before.Snapshots
            )
            {
                Written = after.Written - before.Written,
                FileReads = after.FileReads - before.FileReads,
            }
        )
        {
            LatePerSecond = late,
        };
    }

    /// <summary>Ends all silos with SIGKILL. They can be started again.</summary>
    public async Task KillAsync()
    {
        var workers = Workers;
        _workers.Clear();
        await Task.WhenAll(workers.Select(static worker => worker.DisposeAsync().AsTask()));
    }

    public async ValueTask DisposeAsync() => await KillAsync();

    // A directory that is used again keeps its ports, as the silos of a deployment do.
    private static Dictionary<string, int> PortsOf(string directory)
    {
        var path = Path.Combine(Directory.CreateDirectory(directory).FullName, "ports.json");
        if (!File.Exists(path))
        {
            string[] names = [.. First, .. Spare, .. First.Select(static voter => $"{voter} voter")];
            var ports = names.ToDictionary(static name => name, static _ => ServerProcess.FreePort());
            File.WriteAllText(path, JsonSerializer.Serialize(ports));
        }

        return JsonSerializer.Deserialize<Dictionary<string, int>>(File.ReadAllText(path))!;
    }

    private async Task TakeAsync(Tally sum, string[] silos)
    {
        foreach (var taken in await Task.WhenAll(silos.Select(silo => WorkerOf(silo).AskAsync(Verb.TakeTally, silo))))
        {
            sum.Add(taken.Deserialize<Tally>()!);
        }
    }

    private WorkerProcess WorkerOf(string silo)
    {
        var key = hasProcessPerSilo ? silo : "all";
        lock (_workers)
        {
            return _workers.TryGetValue(key, out var worker)
                ? worker
                : _workers[key] = new WorkerProcess(environment ?? new Dictionary<string, string>());
        }
    }
}
