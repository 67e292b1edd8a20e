using Orleans.Raft.Cluster.Tests.History;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Splits;

/// <summary>Splits on three processes, under clients whose histories are checked.</summary>
[Trait("Verdict", "Safety")]
public sealed class SplitHistoryTests(ITestOutputHelper output)
{
    [Fact]
    public async Task Histories_stay_linearizable_while_two_groups_become_sixteen_and_silos_are_killed()
    {
        await using var cluster = new HistoryScene(output, "reminders=2 settle=0");
        var (silos, random) = (cluster.Silos, new Random(cluster.Seed));
        await cluster.RunAsync(stateClients: 5, reminderClients: 3, async () =>
        {
            // These are written once, so that each group has rows that only the copy carries over.
            var quiet = Enumerable.Range(0, 200).Select(static number => $"q{number}/a").ToArray();
            await HistoryScene.IsDoneAsync(silos[0], "whole");
            var written = await Task.WhenAll(quiet.Select(key => silos[0].DoAsync("write", key, null, key)));
            Assert.All(written, static answer => Assert.Equal("done", answer.Outcome));

            await Task.WhenAll(silos.Select(static silo => silo.DoAsync("configure", "16", null, null)));
            foreach (var groups in (int[])[3, 7, 11])
            {
                // Each kill hits splits that have begun to copy, or have been sealed.
                var stage = await CatchSplitAsync(silos[0], groups);
                var victim = silos[random.Next(silos.Length)];
                output.WriteLine(
                    $"{cluster.Log.Now / 1e6:f1} s: SIGKILL for {victim.Name} at {groups} groups, {stage}"
                );
                await victim.KillAsync();
                await victim.StartAsync("groups=16 reminders=16");
                await cluster.StartEndedAsync();
            }

            await Until.AsyncTrue(
                () => silos[0].DoAsync("splits", "16", null, null),
                static answer => answer.Text is "complete"
            );
            await cluster.WaitForWritesAsync();
            var read = await Task.WhenAll(quiet.Select(key => silos[1].DoAsync("read", key, null, null)));
            Assert.Equal(
                quiet.Zip(written, static (key, answer) => ((string?)key, answer.ETag)),
                read.Select(static answer => (answer.Text, answer.ETag))
            );
        });
    }

    // A small group is copied within milliseconds, which a wait with pauses would miss.
    private static async Task<string?> CatchSplitAsync(ProviderSilo silo, int groups)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(5));
        while (true)
        {
            await pace.WaitForNextTickAsync(limit.Token);
            if ((await silo.DoAsync("splits", $"{groups}", null, null)).Text is ("copying" or "complete") and var stage)
            {
                return stage;
            }
        }
    }
}
