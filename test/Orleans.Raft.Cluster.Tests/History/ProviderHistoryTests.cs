using Orleans.Raft.Cluster.Tests.Backups;
using Orleans.Raft.Cluster.Tests.Upgrade;
using Orleans.Raft.Wire;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.History;

/// <summary>
/// Three processes under SIGKILL and SIGSTOP. Clients read, write and clear states and reminders through all of them
/// with ETags, unknown outcomes included, and a checker judges what they were told. <c>ORLEANS_RAFT_CHAOS_SECONDS</c>
/// says for how long, <c>ORLEANS_RAFT_CHAOS_SEED</c> repeats a run's choices.
/// </summary>
public sealed class ProviderHistoryTests(ITestOutputHelper output)
{
    private const int DefaultSeconds = 60;
    private const string Indexed = "index=true";

    [Fact]
    [Trait("Pace", "Alone")]
    public async Task All_workloads_keep_their_promises_through_splits_backups_migrations_kills_and_pauses()
    {
        using var backups = new TemporaryDirectory();
        var scene = new HistoryScene(output, "reminders=2 settle=0 chains=true");
        var work = new MixedWorkloads(scene, backups.Path, output);
        await using (scene)
        {
            await scene.RunAsync(stateClients: 4, reminderClients: 2, async () =>
            {
                await work.PrepareAsync();

                // The index is built by one silo, while the two others write without it.
                await scene.Silos[0].StopAsync();
                await scene.Silos[0].StartAsync(Indexed);
                await work.RunAsync(async () =>
                {
                    var seconds = HistoryScene.Setting("ORLEANS_RAFT_CHAOS_SECONDS", Effort.Of(DefaultSeconds));
                    var end = scene.Log.Now + TimeSpan.FromSeconds(seconds).TotalMicroseconds;
                    await work.AdvanceAsync("one silo declares the index");
                    await KillEachDuringASplitAndABackupAsync(scene, work);
                    await HarmAsync(scene, work, end);
                });
            });
        }

        await work.AuditBackupsAsync();
    }

    // One after the other, as operators do it. A silo of this release that is sent what only the next one knows stops.
    [Fact]
    [Trait("Pace", "Alone")]
    [Trait("Suite", "Nightly")]
    public async Task Silos_are_replaced_by_those_of_the_next_release_one_by_one_while_histories_stay_linearizable()
    {
        using var next = new NextRelease();
        await next.BuildAsync();
        await using var cluster = new HistoryScene(output);
        var silos = cluster.Silos;
        await cluster.RunAsync(stateClients: 6, reminderClients: 0, async () =>
        {
            foreach (var silo in silos)
            {
                // Midway one of them comes on a new disk: its vote and its replicas are replaced.
                await cluster.RestartAsync(silo, next.Silo, onNewDisk: silo == silos[1]);
            }

            await Until.AsyncTrue(
                () => HistoryScene.LevelAsync(silos[0]),
                static level => level == FeatureLevels.Known + 1
            );
            await cluster.RestartAsync(silos[0], next.Silo);
        });
    }

    // A small group is copied within milliseconds, which a wait with pauses would miss.
    private static async Task<string?> CatchSplitAsync(ProviderSilo silo, int groups)
    {
        var stage = default(string);
        var isCaught = await Until.PollAsync(
            async () =>
                (stage = (await silo.DoAsync("splits", $"{groups}", null, null)).Text) is "copying" or "complete",
            Until.Limit,
            pace: TimeSpan.FromMilliseconds(5)
        );
        Assert.True(isCaught, $"There are not {groups} groups: {stage}");
        return stage;
    }

    private static string OptionsFor(int groups) => $"{Indexed} groups={groups} reminders={groups}";

    /// <summary>How long a fault lasts is the fault's own; nothing is waited for.</summary>
    private static async Task WaitAsync(double seconds)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(seconds + 0.001));
        await timer.WaitForNextTickAsync();
    }

    // So the leader of every group is killed. Each silo comes back with the index, as in a rolling deployment.
    private static async Task KillEachDuringASplitAndABackupAsync(HistoryScene scene, MixedWorkloads work)
    {
        var silos = scene.Silos;
        foreach (var (place, groups) in ((int, int)[])[(1, 4), (2, 8), (0, 16)])
        {
            var (victim, taker) = (silos[place], silos[(place + 1) % silos.Length]);
            await Task.WhenAll(silos.Select(silo => silo.DoAsync("configure", $"{groups}", null, null)));
            var stage = await CatchSplitAsync(taker, (groups / 2) + 1);
            await work.BackUpAsync(taker, meanwhile: victim.KillAsync);
            await work.BackUpAsync(taker, meanwhile: () => victim.StartAsync(OptionsFor(groups)));
            work.Declaring = Math.Max(work.Declaring, place + 1);
            await Until.AsyncTrue(
                () => taker.DoAsync("splits", $"{groups}", null, null),
                static answer => answer.Text is "complete"
            );
            await work.AdvanceAsync($"{victim.Name} was killed on the way to {groups} groups, at '{stage}'");
        }

        await work.BackUpAsync(silos[0], meanwhile: static () => Task.CompletedTask);
    }

    // Pauses and kills take turns, and a slow machine still gets one pause.
    private static async Task HarmAsync(HistoryScene scene, MixedWorkloads work, double end)
    {
        var random = new Random(scene.Seed);
        for (var round = 0; round == 0 || scene.Log.Now < end; round++)
        {
            var (victim, isKill) = (random.GetItems(scene.Silos, 1)[0], round % 2 == 1);
            await (isKill ? victim.KillAsync() : victim.SignalAsync("STOP"));
            await WaitAsync(isKill ? 2 * random.NextDouble() : 0.5 + (5 * random.NextDouble()));
            await (isKill ? victim.StartAsync(OptionsFor(16)) : victim.SignalAsync("CONT"));
            await work.AdvanceAsync($"{victim.Name} was {(isKill ? "killed" : "paused")}");
        }
    }
}
