using System.Diagnostics;
using System.Text;
using Orleans.Configuration;
using Orleans.Raft.Benchmarks.Callers;
using Orleans.Runtime;
using Orleans.Runtime.Placement;

namespace Orleans.Raft.Benchmarks.Sizing;

/// <summary>
/// Whether a cluster uses more cores when one is not enough. Each silo is confined to a core of its own. In the scene
/// <c>rising</c>, the default competes with a group for each silo, whose leaders may gather or stay spread. In
/// <c>split</c>, one silo has the only replica, and the other sends it more work than it can do, until the group has
/// split by itself.
/// </summary>
internal sealed class CoresBenchmark : IBenchmark
{
    private const string Storage = "raft";
    private const string OneCopyVariable = "CORES_ONE_COPY";
    private const string GroupsVariable = "CORES_GROUPS";

    // Comparing so many index entries with the former ones is work for the loop alone.
    private const int MostTags = 64;

    private static readonly TimeSpan SplitLimit = TimeSpan.FromMinutes(5);

    public string Name => "cores";

    public string Description => "rising load on confined silos, and a split for load [--only rising|split]";

    public int MostRoundTrips => 0;

    public Task RunChildAsync() =>
        CallerSilos.ServeAsync(static silo =>
            silo.AddRaftGrainStorage(Storage, static (RaftGrainStorageOptions options) =>
            {
                if (int.TryParse(Environment.GetEnvironmentVariable(GroupsVariable), out var groups))
                {
                    options.Groups = groups;
                }

                if (Environment.GetEnvironmentVariable(OneCopyVariable) is not null)
                {
                    options.Groups = 1;
                    options.ReplicationFactor = 1;
                    options.Indexes.Add(
                        RaftIndex.For<LoadedGrain, Tagged>("load").OnEach("tag", static one => one.Tags)
                    );
                }
            })
        );

    public async Task<string> RunAsync(BenchmarkArguments arguments) =>
        (arguments.Option("--only") is "split" ? "" : await RiseAsync(arguments))
        + (arguments.Option("--only") is "rising" ? "" : await SplitAsync(arguments))
        + Report.Machine();

    private static SiloRig Prepare(BenchmarkArguments arguments, int silos)
    {
        var rig = CallerSilos.Prepare(arguments, [], [], "cores");
        rig.Voters = [.. Enumerable.Range(1, silos)];
        rig.Variables.Clear();
        rig.Settings["Orleans:Raft:AllowClientManagement"] = "true";

        // Nothing splits until the silos have run for this time.
        rig.Settings["Orleans:Raft:SettleTime"] = "00:00:00";
        rig.Settings.Remove("Orleans:Clustering:Secret");
        rig.Settings.Remove($"Orleans:GrainStorage:{Storage}:ProviderType");
        return rig;
    }

    private static async Task StartConfinedAsync(SiloRig rig)
    {
        foreach (var silo in rig.Voters)
        {
            rig[silo].Configure();
            var command = Programs.Command(
                rig.Program,
                rig.Arguments,
                rig.Variables,
                Path.GetDirectoryName(rig[silo].SettingsFile)!
            );
            command.Arguments = $"--cpu-list {silo - 1} {command.FileName} {command.Arguments}";
            command.FileName = "taskset";
            rig[silo].Launch(command);
        }

        await Task.WhenAll(rig.Running.Select(static silo => silo.Process.WaitForLineAsync("Application started.")));
        await rig.ConnectAsync();
    }

    private static async Task<string> RiseAsync(BenchmarkArguments arguments)
    {
        var silos = Math.Clamp(Environment.ProcessorCount, 2, 3);
        await using var usual = Prepare(arguments, silos);
        await using var several = Prepare(arguments, silos);
        await using var spread = Prepare(arguments, silos);
        several.Variables[GroupsVariable] = spread.Variables[GroupsVariable] = $"{silos}";
        spread.Settings["Orleans:Raft:LeaderBalancing"] = "false";
        foreach (var rig in new[] { usual, several, spread })
        {
            await StartConfinedAsync(rig);
            await MeasureAsync(rig, callers: 4, seconds: 12);
        }

        foreach (var group in await GroupsAsync(spread))
        {
            await Management(spread).TransferLeadershipAsync(Storage, group.Index, $"s{(group.Index % silos) + 1}");
        }

        var table = new StringBuilder(
            "| Callers | Writes per second | Leaders at the end | A group for each silo | Ratio "
                + "| With spread leaders | Ratio |\n"
                + "| ---: | ---: | --- | ---: | ---: | ---: | ---: |\n"
        );
        foreach (var callers in new[] { 8, 32, 128, 512 })
        {
            var rates = new List<(double Usual, double Several, double Spread)>();
            while (rates.Count < (arguments.Rounds ?? 3))
            {
                var seconds = arguments.Seconds ?? 6;
                rates.Add(
                    (
                        await MeasureAsync(usual, callers, seconds),
                        await MeasureAsync(several, callers, seconds),
                        await MeasureAsync(spread, callers, seconds)
                    )
                );
            }

            var line =
                $"| {callers} | {rates.Average(static one => one.Usual):N0} "
                + $"| {string.Join(", ", (await GroupsAsync(usual)).Select(static group => group.Leader))} "
                + $"| {rates.Average(static one => one.Several):N0} "
                + $"| {Statistics.Median(rates.Select(static one => one.Usual / one.Several)):0.00} "
                + $"| {rates.Average(static one => one.Spread):N0} "
                + $"| {Statistics.Median(rates.Select(static one => one.Usual / one.Spread)):0.00} |";
            Console.Error.WriteLine(line);
            table.AppendLine(line);
        }

        return $"{table}\n";
    }

    private static async Task<string> SplitAsync(BenchmarkArguments arguments)
    {
        await using var rig = Prepare(arguments, silos: 2);
        rig.Variables[OneCopyVariable] = "1";

        // With optimized code, the channel and the log would take too much of the core for the loop to count as busy.
        rig.Variables["DOTNET_JITMinOpts"] = "1";
        await StartConfinedAsync(rig);
        await rig.Client.GetGrain<ILoadedGrain>(-1).WriteAsync(tags: 0);
        var idle = rig[(await GroupsAsync(rig))[0].Leader is "s1" ? 2 : 1];
        var hosts = await rig.Client.GetGrain<IManagementGrain>(0).GetHosts(onlyActive: true);
        RequestContext.Set(
            IPlacementDirector.PlacementHintKey,
            hosts.Keys.Single(host => host.Endpoint.Port == idle.SiloPort)
        );
        var clock = Stopwatch.StartNew();
        var before = 0.0;
        while ((await GroupsAsync(rig)).Length < 2)
        {
            before = await MeasureAsync(rig, callers: 64, seconds: 4, MostTags);
            Console.Error.WriteLine($"{clock.Elapsed.TotalSeconds:N0} s: {before:N0} writes per second");
            if (clock.Elapsed > SplitLimit)
            {
                throw new TimeoutException($"The group has not split within {SplitLimit}.");
            }
        }

        var time = clock.Elapsed;
        while (
            (await GroupsAsync(rig)).DistinctBy(static group => group.Leader).Count() < 2 && clock.Elapsed < SplitLimit
        )
        {
            await MeasureAsync(rig, callers: 64, seconds: 5, MostTags);
        }

        var after = await MeasureAsync(rig, callers: 64, seconds: 10, MostTags);
        return $"A group with {before:N0} writes per second has split after {time.TotalSeconds:N0} s. After "
            + $"{clock.Elapsed.TotalSeconds:N0} s, its halves had {after:N0} on "
            + $"{string.Join(" and ", (await GroupsAsync(rig)).Select(static group => group.Leader))}.\n\n";
    }

    private static IRaftManagementGrain Management(SiloRig rig) => rig.Client.GetGrain<IRaftManagementGrain>(0);

    private static async Task<RaftGroupStatus[]> GroupsAsync(SiloRig rig) =>
        [.. (await Management(rig).GetGroupsAsync()).Where(static group => group.Name is Storage)];

    private static async Task<double> MeasureAsync(SiloRig rig, int callers, double seconds, int tags = 0)
    {
        var counts = await Task.WhenAll(
            Enumerable
                .Range(0, callers)
                .Select(caller => rig.Client.GetGrain<ILoadGrain>(caller).RunAsync(TimeSpan.FromSeconds(seconds), tags))
        );
        return counts.Sum() / seconds;
    }
}

[GenerateSerializer]
internal sealed record Tagged(int[] Tags, byte[] Text);

internal interface ILoadedGrain : IGrainWithIntegerKey
{
    /// <summary>Stores so many tags, of which one is new.</summary>
    Task WriteAsync(int tags);
}

/// <summary>A caller in a silo, since a client would need a core too.</summary>
internal interface ILoadGrain : IGrainWithIntegerKey
{
    /// <summary>Calls grains of its own in turn, and returns how often.</summary>
    Task<int> RunAsync(TimeSpan time, int tags);
}

[Placement.RandomPlacement]
internal sealed class LoadedGrain([PersistentState("load", "raft")] IPersistentState<Tagged> state)
    : Grain,
        ILoadedGrain
{
    private int _writes;

    public Task WriteAsync(int tags)
    {
        state.State = new([.. Enumerable.Range(_writes++ % 2, tags)], new byte[200]);
        return state.WriteStateAsync();
    }
}

[Placement.RandomPlacement]
internal sealed class LoadGrain : Grain, ILoadGrain
{
    private const int Grains = 8;

    public async Task<int> RunAsync(TimeSpan time, int tags)
    {
        var first = this.GetPrimaryKeyLong() * Grains;
        var count = 0;
        if (tags > 0)
        {
            RequestContext.Set(IPlacementDirector.PlacementHintKey, GrainContext.Address.SiloAddress!);
        }

        for (var clock = Stopwatch.StartNew(); clock.Elapsed < time; count++)
        {
            await GrainFactory.GetGrain<ILoadedGrain>(first + (count % Grains)).WriteAsync(tags);
        }

        return count;
    }
}
