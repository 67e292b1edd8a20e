using Orleans.Raft.Cluster.Tests.Upgrade;
using Orleans.Raft.Wire;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.History;

/// <summary>
/// The grain storage of three processes under SIGKILL and SIGSTOP; clients read, write and clear through all of them
/// with ETags, unknown outcomes included, and a checker judges what they were told. <c>ORLEANS_RAFT_CHAOS_SECONDS</c>
/// says for how long, <c>ORLEANS_RAFT_CHAOS_SEED</c> repeats a run's choices.
/// </summary>
public sealed class ProviderHistoryTests(ITestOutputHelper output)
{
    private const int DefaultSeconds = 3;

    [Fact]
    public async Task Reads_writes_and_clears_with_ETags_stay_linearizable_while_silos_are_killed_and_paused()
    {
        await using var cluster = new HistoryScene(output);
        await cluster.RunAsync(stateClients: 6, reminderClients: 0, () => HarmAsync(cluster));
    }

    [Fact]
    public async Task Reads_upserts_and_removals_of_reminders_stay_linearizable_while_silos_are_killed_and_paused()
    {
        await using var cluster = new HistoryScene(output, "reminders=2");
        await cluster.RunAsync(stateClients: 0, reminderClients: 6, () => HarmAsync(cluster));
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

    private async Task HarmAsync(HistoryScene cluster)
    {
        var length = TimeSpan.FromSeconds(HistoryScene.Setting("ORLEANS_RAFT_CHAOS_SECONDS", DefaultSeconds));
        var (silos, log, random) = (cluster.Silos, cluster.Log, new Random(cluster.Seed));
        while (log.Now < length.TotalMicroseconds)
        {
            await WaitAsync(TimeSpan.FromSeconds(0.5 + (2 * random.NextDouble())));
            await cluster.StartEndedAsync();
            var victim = random.Next(3);
            var isKill = random.Next(2) == 0;
            output.WriteLine($"{log.Now / 1e6:f1} s: {(isKill ? "SIGKILL" : "SIGSTOP")} for s{victim + 1}");
            if (isKill)
            {
                await silos[victim].KillAsync();
                await WaitAsync(TimeSpan.FromSeconds(2 * random.NextDouble()));
                await silos[victim].StartAsync();
            }
            else
            {
                await silos[victim].SignalAsync("STOP");
                await WaitAsync(TimeSpan.FromSeconds(0.5 + (5 * random.NextDouble())));
                await silos[victim].SignalAsync("CONT");
            }
        }

        // Harm that meets the cluster's birth may leave no time in which anything is done.
        await Until.AsyncTrue(
            async () =>
            {
                await cluster.StartEndedAsync();
                return log.Keys.Count();
            },
            keys => keys > 0
        );
    }

    /// <summary>How long a fault lasts is the fault's own; nothing is waited for.</summary>
    private static async Task WaitAsync(TimeSpan time)
    {
        using var timer = new PeriodicTimer(time + TimeSpan.FromMilliseconds(1));
        await timer.WaitForNextTickAsync();
    }
}
