using Orleans.Raft.Cluster.Tests.History;
using Orleans.Raft.Cluster.Tests.Identity;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>
/// A silo process that is also a voter is killed, and starts from a copy of its directories, under load
/// (docs/safety/history.md#restored-copies). Silos of the release send no sequences and remember none.
/// </summary>
[Trait("Pace", "Alone")]
[Trait("Suite", "Nightly")]
public sealed class RestoredSiloTests(ITestOutputHelper output)
{
    private const string Replaced = "all replicas of the restored directory have been replaced";

    [SkippableTheory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task A_restored_silo_gets_new_replicas_beside_silos_of_the_release_and_then_outlives_another(
        int released
    )
    {
        var old = await Release.FirstRolling.BuildAsync();

        // The old silos take one for stale that does not report as often as they do.
        await using var cluster = new HistoryScene(output, "groups=4 evict=soon") { MayRestoreCopies = true };
        var silos = cluster.Silos;
        Array.ForEach(silos[..released], silo => silo.Assembly = old);
        var (restored, directory, copy) = (silos[2], cluster.DirectoryOf("s3"), cluster.DirectoryOf("copy"));
        await cluster.RunAsync(stateClients: 2, reminderClients: 0, async () =>
        {
            // A copy from before the silo's introduction would be refused like one from before its start.
            await HistoryScene.IsDoneAsync(restored, "introduced");
            await cluster.WaitForWritesAsync();
            await HistoryScene.IsDoneAsync(restored, "whole");
            await restored.SignalAsync("STOP");
            await RestoredCopyTests.CopyAsync(directory, copy);
            await restored.SignalAsync("CONT");

            if (released == 1)
            {
                // A silo that joins changes the membership table, so the voter's copy is behind, too.
                var guest = cluster.NewSilo("guest", old);
                await guest.StartAsync();
                await guest.StopAsync();
            }

            await cluster.WaitForWritesAsync();
            Note("s3 is killed");
            await restored.KillAsync();
            await RestoredCopyTests.CopyAsync(copy, directory);
            await restored.StartAsync();
            Note("s3 runs on the copy");

            // With a witness both stores are recognized. Without one, the voter's is only if another voter has led.
            await Until.AsyncTrue(
                () => Task.FromResult(restored.Log),
                log => Says(log, "RaftHost") && (released == 2 || Says(log, "Voter"))
            );
            await HistoryScene.IsDoneAsync(restored, "votes");
            await HistoryScene.IsDoneAsync(restored, "whole");
            Note("its replicas are replaced");
            await silos[0].KillAsync();
            await cluster.WaitForWritesAsync();
            Note("writes go on without s1");
            await silos[0].StartAsync();
        });

        void Note(string step) => output.WriteLine($"{cluster.Log.Now / 1e6:f1} s: {step}");

        static bool Says(string log, string category) =>
            log.Split('\n')
                .Any(line =>
                    line.Contains($".{category}[", StringComparison.Ordinal)
                    && line.Contains(Replaced, StringComparison.Ordinal)
                );
    }
}
