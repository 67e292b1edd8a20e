using System.Globalization;
using Orleans.Raft.Cluster.Tests.Clustering;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.History;

/// <summary>
/// Three silos of a rig, which are the voters and the initial silos, under the load of clients that note what they are
/// told. A test gives <see cref="RunAsync"/> a scene that kills, pauses or upgrades silos. Afterwards every key is read
/// through every silo, and all histories must be linearizable, so no acknowledged write is lost.
/// <c>ORLEANS_RAFT_CHAOS_SEED</c> repeats a run's choices.
/// </summary>
internal sealed class HistoryScene : IAsyncDisposable
{
    // Orleans' words.
    private const string DeclaredDead = "been told I am dead";

    private static readonly TimeSpan ReadLimit = TimeSpan.FromSeconds(120);
    private static readonly TimeSpan LastAnswersLimit = TimeSpan.FromSeconds(15);

    private readonly SiloRig _rig = new();
    private readonly ITestOutputHelper _output;
    private readonly string _options;
    private readonly List<ProviderSilo> _all = [];

    /// <param name="output">The test's output.</param>
    /// <param name="options">Options of all silos, see <c>ProviderHost</c>.</param>
    /// <param name="build">The build that the founders run first; null for this one.</param>
    public HistoryScene(ITestOutputHelper output, string options = "", string? build = null)
    {
        (_output, _options) = (output, options);
        Silos = Array.ConvertAll(_rig.Voters, voter => NewSilo($"s{voter}", build));
    }

    /// <summary>The silo's assembly of this build.</summary>
    public static string ThisBuild => SiloPrograms.Clustering;

    public int Seed { get; } = Setting("ORLEANS_RAFT_CHAOS_SEED", Random.Shared.Next());

    /// <summary>The founders, through which the clients work.</summary>
    public ProviderSilo[] Silos { get; }

    /// <summary>What the clients did; its clock starts with the load.</summary>
    public HistoryLog Log { get; private set; } = new();

    /// <summary>The cluster's feature level, as a silo knows it.</summary>
    public static async Task<int> LevelAsync(ProviderSilo silo) =>
        int.Parse((await silo.DoAsync("level", "-", null, null)).Text!, CultureInfo.InvariantCulture);

    /// <summary>Waits until a silo answers a verb of <c>ProviderHost</c>, such as <c>whole</c>, with "done".</summary>
    public static Task IsDoneAsync(ProviderSilo silo, string verb) =>
        Until.AsyncTrue(() => silo.DoAsync(verb, "-", null, null), static answer => answer.Outcome == "done");

    /// <summary>A number from the environment.</summary>
    public static int Setting(string variable, int otherwise) =>
        int.TryParse(
            Environment.GetEnvironmentVariable(variable),
            NumberStyles.None,
            CultureInfo.InvariantCulture,
            out var number
        )
            ? number
            : otherwise;

    /// <summary>A further silo, which the test starts. It is no voter, and ends with the cluster.</summary>
    public ProviderSilo NewSilo(string name, string? build = null)
    {
        var silo = new ProviderSilo(_rig, _rig.ArgumentsOf(name)) { Options = _options, Assembly = build ?? ThisBuild };
        _all.Add(silo);
        return silo;
    }

    /// <summary>The directory with all data of a silo.</summary>
    public string DirectoryOf(string silo) => _rig.PathOf(silo);

    /// <summary>Starts the founders, runs the scene under load, and judges the histories.</summary>
    public async Task RunAsync(int stateClients, int reminderClients, Func<Task> scene)
    {
        _output.WriteLine($"seed {Seed}");

        // The silos of early releases evict others after 1.5 s.
        var hasOld = Silos.Any(static silo => silo.Assembly != ThisBuild);
        Array.ForEach(Silos, silo => silo.MayBeEvicted = hasOld);
        await Until.AllStartedAsync(Silos.Select(static silo => silo.StartAsync()));
        Log = new HistoryLog();
        IHistoryClient[] clients =
        [
            .. Enumerable.Range(0, stateClients).Select(i => new ProviderClient($"c{i}", Seed + i, Silos, Log)),
            .. Enumerable.Range(stateClients, reminderClients).Select(i => new ReminderClient(i, Seed + i, Silos, Log)),
        ];
        using var stop = new CancellationTokenSource();
        var running = Task.WhenAll(clients.Select(client => client.RunAsync(stop.Token)).ToArray());
        try
        {
            await scene();
            await stop.CancelAsync();
            await running;
            _output.WriteLine($"{Log}");
            await StartEndedAsync();
            await ReadAllAsync(states: clients[0], reminders: clients[^1]);
        }
        catch
        {
            // A failure that may be repeated must not hide a violation. Only a complete history can be judged.
            await stop.CancelAsync();
            await Task.WhenAny(running.WaitAsync(LastAnswersLimit));
            if (running.IsCompletedSuccessfully && Log.Keys.Any())
            {
                Log.AssertLinearizable(_output, Seed);
            }

            throw;
        }

        Judge();
    }

    /// <summary>
    /// One step of a rolling upgrade: restarts a founder with a build, and waits until it votes, every group is fully
    /// replicated, and clients have made progress.
    /// </summary>
    public async Task RestartAsync(ProviderSilo silo, string build, bool onNewDisk = false)
    {
        await silo.StopAsync();
        if (onNewDisk)
        {
            Directory.Delete(DirectoryOf(silo.Name), recursive: true);
        }

        await ReturnAsync(silo, build);
    }

    /// <summary>The same for a founder that does not run.</summary>
    public async Task ReturnAsync(ProviderSilo silo, string build)
    {
        silo.Assembly = build;
        await silo.StartAsync();
        await IsDoneAsync(silo, "votes");
        await IsDoneAsync(silo, "whole");
        await WaitForWritesAsync();
        _output.WriteLine($"{Log.Now / 1e6:f1} s: {silo.Name} runs {build}");
    }

    /// <summary>Waits until further changes have been acknowledged.</summary>
    public Task WaitForWritesAsync(int count = 30)
    {
        var goal = CountWrites() + count;
        return Until.AsyncTrue(() => Task.FromResult(CountWrites()), writes => writes >= goal);
    }

    /// <summary>
    /// Orleans ends a silo that finds itself declared dead, as happens to one that was paused for long. Starts those
    /// again; no other end is expected.
    /// </summary>
    public async Task StartEndedAsync()
    {
        foreach (var silo in Silos.Where(static silo => silo.HasEnded))
        {
            var ended = await silo.ReadToEndAsync();
            Assert.True(ended.Contains(DeclaredDead, StringComparison.Ordinal), $"{silo.Name} has ended by itself");
            _output.WriteLine($"{Log.Now / 1e6:f1} s: {silo.Name} was declared dead and starts again");
            await silo.StartAsync();
        }
    }

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    private int CountWrites() =>
        Log
            .Keys.SelectMany(Log.Of)
            .Count(static operation => operation is { Action: not RegisterAction.Read, Result: RegisterResult.Done });

    // Every key is read through every silo, so that the loss of the last acknowledged write shows.
    private async Task ReadAllAsync(IHistoryClient states, IHistoryClient reminders)
    {
        var start = TimeProvider.System.GetTimestamp();
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        foreach (var key in Log.Keys.ToList())
        {
            var client = ReminderClient.Owns(key) ? reminders : states;
            foreach (var silo in Silos)
            {
                while (!await client.ReadAsync(key, silo))
                {
                    Assert.True(
                        TimeProvider.System.GetElapsedTime(start) < ReadLimit,
                        $"{key} can't be read through {silo.Name} when all is over"
                    );
                    await pace.WaitForNextTickAsync();

                    // A silo that was paused last may learn only now that it was declared dead.
                    await StartEndedAsync();
                }
            }
        }
    }

    private void Judge()
    {
        Log.AssertLinearizable(_output, Seed);
        Assert.True(
            !_all.Any(static silo => silo.Output.Contains("restored from a copy", StringComparison.Ordinal)),
            "A silo was taken for a restored copy."
        );
    }
}
