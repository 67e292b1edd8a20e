using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;
using static Orleans.Raft.ClusterSimulation.Pairs;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>The directory of s3 is copied while s3 runs, and is put back later (docs/safety/history.md#restored-copies).</summary>
internal static class LiveCopyScenarios
{
    [Scenario(Seeds = 1)]
    public static async Task A_copy_makes_no_majority_with_a_silo_that_lags_and_is_replaced_when_the_third_returns(
        World world
    )
    {
        using var silos = new Scene(world, 3, Configure);
        var copy = await StartAndCopyAsync(silos);
        await silos.UntilDoneAsync(() => SetAsync(silos.Group(2), "k", "seen by all"));
        await WaitUntilCaughtUpAsync(silos);
        await silos.StopAsync(1);
        await silos.UntilDoneAsync(() => SetAsync(silos.Group(0), "k", "acknowledged by s1 and s3"));
        await silos.StopAsync(0, 2);
        Restore(silos, copy);

        // s2 has been restarted, so it knows s3's sequence from its disk.
        await silos.StartAsync(1, 2);
        await AssertStoppedAsync(silos);
        await Assert.ThrowsAnyAsync<RaftException>(() => GetAsync(silos.Group(1), "k"));

        // A restart, such as a failed liveness check would cause, changes nothing, also without a peer.
        await silos.StopAsync(1, 2);
        await silos.StartAsync(2);
        await AssertStoppedAsync(silos);
        Assert.Equal(3, silos[2].Local.Opened.Groups.Replicas.Count());

        await silos.StartAsync(0, 1);
        await WaitUntilReplacedAsync(silos);
        await silos.StopAsync(0);
        Assert.Equal(
            "acknowledged by s1 and s3",
            await silos.UntilAsync(() => GetAsync(silos.Group(2), "k"), static _ => true)
        );
    }

    [Scenario(Seeds = 1)]
    public static async Task Replicas_that_the_copy_lacks_get_new_numbers_too_and_a_later_restart_is_no_copy(
        World world
    )
    {
        var hasLater = false;
        using var silos = new Scene(world, 3, orleans =>
            Configure(hasLater ? orleans.AddPairs(1, family: "later") : orleans)
        );

        // The family is created by the others, which both restart after the copy was taken.
        var copy = await StartAndCopyAsync(silos);
        hasLater = true;
        await silos.StopAsync(0);
        await silos.StartAsync(0);
        await silos.StopAsync(1);
        await silos.StartAsync(1);
        await silos.UntilDoneAsync(() => SetAsync(silos.Group(0), "k", "after the copy"));
        await silos.UntilAsync(silos.Management(0).GetGroupsAsync, static groups =>
            groups.Any(static group => group is { Name: "later", Leader: not null })
        );
        await silos.StopAsync(2);
        Restore(silos, copy);

        await silos.StartAsync(2);
        await WaitUntilReplacedAsync(silos);
        await silos.StopAsync(2);
        await silos.StartAsync(2);
        await WaitUntilReplacedAsync(silos);
        Assert.Equal("after the copy", await silos.UntilAsync(() => GetAsync(silos.Group(2), "k"), static _ => true));
        Assert.Single(silos.Warnings, static line => line.Contains("has lost synced writes", StringComparison.Ordinal));
    }

    private static void Configure(ISiloBuilder orleans) =>
        orleans.AddRaft(options => options.RequestTimeout = Seconds(4)).AddPairs(2);

    private static async Task<DiskContent> StartAndCopyAsync(Scene silos)
    {
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        await silos.UntilDoneAsync(() => SetAsync(silos.Group(0), "k", "in the copy"));
        await silos.UntilCheckAsync(2, "raft-ready", HealthStatus.Healthy);
        return silos[2].Machine.Disk.Content.Copy();
    }

    private static void Restore(Scene silos, DiskContent copy)
    {
        silos.Cluster.Note(Fault.RollBack, "s3");
        silos[2].Machine.Disk.Content = copy;
    }

    // Until s2 has seen s3's log as far as it is durable.
    private static async Task WaitUntilCaughtUpAsync(Scene silos)
    {
        var (peer, seen) = (silos[1].Local.Opened, silos[0].Local.Opened);
        var log = silos[2].Local.Opened.Shared.Store;
        var durable = log.DurableSequence;
        await silos.UntilAsync(
            () =>
                Task.FromResult(
                    peer.Channels.RestoredCopies.HighWaterMarks.Concat(seen.Channels.RestoredCopies.HighWaterMarks)
                ),
            marks => marks.Count(mark => mark.Store == log.Identity && mark.Sequence >= durable) == 2
        );
    }

    private static async Task AssertStoppedAsync(Scene silos)
    {
        var live = await silos.UntilAsync(
            () => silos.CheckAsync(2, "raft"),
            static live =>
                live.Description!.Contains("restored from a copy", StringComparison.Ordinal)
                && live.Description.Contains("3 replicas have faulted", StringComparison.Ordinal)
        );
        Assert.Equal(HealthStatus.Degraded, live.Status);
        Assert.Equal(HealthStatus.Unhealthy, (await silos.CheckAsync(2, "raft-ready")).Status);
    }

    // The liveness check passes all the time: a failure would restart the silo.
    private static async Task WaitUntilReplacedAsync(Scene silos)
    {
        await silos.UntilAsync(
            async () =>
            {
                var live = await silos.CheckAsync(2, "raft");
                Assert.True(live.Status is not HealthStatus.Unhealthy, live.Description);
                return await silos.Management(0).GetGroupsAsync();
            },
            static groups =>
                groups.All(static group =>
                    group.IsWhole
                    && group
                        .Replicas.Select(static replica => $"{replica.Replica}@{replica.Silo}")
                        .SequenceEqual(["1@s1", "2@s2", "4@s3"])
                )
        );
        await silos.UntilCheckAsync(2, "raft-ready", HealthStatus.Healthy);
    }
}
