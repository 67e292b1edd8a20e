using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.Backups;
using Orleans.Raft.Cluster.Tests.Indexes;
using Orleans.Raft.Cluster.Tests.Upgrade;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.History;

/// <summary>
/// What runs beside the clients of a <see cref="HistoryScene"/>, each with its own judge: queries and the writes that
/// they must see, a <see cref="Bank"/> whose sums must be right in each backup, chains of events between grains that
/// migrate, and states that are written once, so that only a split's copy carries them over.
/// </summary>
internal sealed class MixedWorkloads(HistoryScene scene, string backupDirectory, ITestOutputHelper output)
{
    private const int Notes = 120;
    private const int BusyNotes = 30;
    private const int Writers = 3;
    private const int ChainsOfAWriter = 12;

    private static readonly TimeSpan Pace = Effort.PaceOf(50);
    private static readonly string[] QuietKeys = [.. Enumerable.Range(0, 200).Select(static key => $"q{key}/a")];

    private readonly NoteModel _notes = new(scene.Silos, Notes);
    private readonly Bank _bank = new(scene, pace: TimeSpan.FromMilliseconds(200));
    private readonly int[] _sent = new int[Writers * ChainsOfAWriter];
    private readonly List<(string Name, int[] Completed)> _backups = [];
    private ProviderAnswer[] _quiet = [];
    private Task[] _loops = [];
    private bool _hasMigrated;

    /// <summary>How many silos, from the first on, declare the index.</summary>
    public int Declaring { get; set; } = 1;

    public async Task PrepareAsync()
    {
        await HistoryScene.IsDoneAsync(scene.Silos[0], "whole");
        _quiet = await Task.WhenAll(QuietKeys.Select(key => scene.Silos[0].DoAsync("write", key, null, key)));
        Assert.All(_quiet, static answer => Assert.Equal("done", answer.Outcome));
        await Task.WhenAll(Enumerable.Range(0, Notes).Select(note => _notes.ChangeAsync(note, RandomOf(note))));
    }

    /// <summary>Runs the workloads during the faults, and then checks what they have left.</summary>
    public async Task RunAsync(Func<Task> faults)
    {
        using var stop = new CancellationTokenSource();
        var writers = Enumerable.Range(0, Writers).ToList();
        _loops =
        [
            .. writers.Select(writer =>
                LoopAsync(Notes + writer, random => _notes.ChangeAsync(OneOf(writer, BusyNotes, random), random))
            ),
            .. writers.Select(writer =>
                LoopAsync(-2 - writer, random => SendAsync(OneOf(writer, _sent.Length, random), random))
            ),
            LoopAsync(-1, random => _notes.QueryAsync(() => scene.Silos[..Declaring], random)),
        ];
        try
        {
            await _bank.RunAsync(faults);
            await Until.TrueAsync(HasMigratedAsync, "The rebalancer has moved no grain.");
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(_loops);
        }

        await CheckQuietStatesAsync();

        // Each grain can still write, and each number has arrived once and in order.
        await Task.WhenAll(
            _sent.Select((sent, chain) => ApplicationSilos.ContinuesAsync(scene.Silos[0], $"c{chain}", sent + 1))
        );

        async Task LoopAsync(int number, Func<Random, Task> step)
        {
            using var pace = new PeriodicTimer(Pace);
            for (var random = RandomOf(number); !stop.IsCancellationRequested; await pace.WaitForNextTickAsync())
            {
                await step(random);
            }
        }
    }

    /// <summary>Waits until each workload has got further.</summary>
    public async Task AdvanceAsync(string after)
    {
        var (queries, numbers) = (_notes.Judged + 5, _sent.Sum() + 5);
        await Until.TrueAsync(
            () => (_notes.Judged >= queries && _sent.Sum() >= numbers) || _loops.Any(static loop => loop.IsCompleted),
            after
        );
        await Task.WhenAll(_loops.Where(static loop => loop.IsCompleted));
        await Task.WhenAll(_bank.AdvanceAsync(), scene.WaitForWritesAsync());
        await HasMigratedAsync();
        output.WriteLine($"{scene.Log.Now / 1e6:f1} s: {after}; {_notes.Judged} queries, {_sent.Sum()} events");
    }

    public async Task BackUpAsync(ProviderSilo taker, Func<Task> meanwhile)
    {
        var name = $"b{_backups.Count}";
        _backups.Add((name, _bank.Completed));
        var taking = taker.DoAsync("backup", name, null, backupDirectory);
        await meanwhile();
        Assert.Equal("done", (await taking).Outcome);
    }

    /// <summary>Restores each backup into a silo in this process.</summary>
    public async Task AuditBackupsAsync()
    {
        foreach (var (name, completed) in _backups)
        {
            await using var restored = new BackupScene(silos: 1, groups: 2, static (silo, _) =>
                silo.AddRaftStreams("events", static options => options.Groups = 1)
            );
            await restored.StartAsync();
            await restored.Backups(0).RestoreAsync(name, new RaftBackupDirectory(backupDirectory));
            await Safety.CheckAsync(() => Bank.AuditAsync(restored.Storage(0), name, completed));
            output.WriteLine($"{name}: the sums are right after at least {completed.Sum()} transfers");
        }
    }

    // No two writers share a note or a chain.
    private static int OneOf(int writer, int count, Random random) => (random.Next(count / Writers) * Writers) + writer;

    private Random RandomOf(int number) => new(scene.Seed ^ (number * 7919));

    private async Task SendAsync(int chain, Random random)
    {
        await Until.AsyncTrue(
            () => random.GetItems(scene.Silos, 1)[0].DoAsync("send", $"c{chain}", null, $"{_sent[chain] + 1}"),
            static answer => answer.Outcome == "done"
        );
        _sent[chain]++;
    }

    // A rebalancer counts from zero again after its silo was killed.
    private async Task<bool> HasMigratedAsync() =>
        _hasMigrated =
            _hasMigrated
            || await scene.Silos[0].DoAsync("migrated", "-", null, null) is { Outcome: "done", Text: not "0" };

    private async Task CheckQuietStatesAsync()
    {
        foreach (var (key, written) in QuietKeys.Zip(_quiet))
        {
            var read = await Until.AsyncTrue(
                () => scene.Silos[1].DoAsync("read", key, null, null),
                static answer => answer.Outcome == "done"
            );
            Safety.Check(() => Assert.Equal((key, written.ETag), (read.Text, read.ETag)));
        }
    }
}
