using Xunit;
using static Orleans.Raft.ClusterSimulation.Pairs;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>A silo returns with an empty directory.</summary>
internal static class WipeScenarios
{
    [Scenario(Seeds = 1)]
    public static async Task A_silo_that_has_just_renewed_its_directory_answers_operators_or_says_why_not(World world)
    {
        using var silos = new Scene(world, 4, static orleans => orleans.AddPairs(2));
        await silos.StartAsync(0, 1, 2, 3);
        await silos.BecomeWholeAsync();
        var (disk, management, calls) = (silos[3].Machine.Disk, silos.Management(3), new List<Task>());
        disk.Content.IsDamaged = true;
        for (var end = world.Now + Health.Limit; disk.Content.IsDamaged; await world.WaitAsync(Millis(1)))
        {
            Assert.True(world.Now < end, "the directory is not renewed");
        }

        // For some of this time the silo knows its cluster, and no group yet.
        for (var step = 0; step < 100; step++, await world.WaitAsync(Millis(1)))
        {
            calls.AddRange(management.CheckRemovableAsync("s1"), management.CheckCanStopAsync("s1"));
            calls.AddRange(management.GetGroupsAsync(), management.GetSilosAsync(), management.DescribeAsync());
            calls.AddRange(management.GetPlanAsync(), management.GetEventsAsync(), management.GetRecoveryPlansAsync());
        }

        var outcomes = await Task.WhenAll(calls.Select(Outcomes.OfAsync));
        Assert.All(outcomes, static outcome => Assert.True(outcome is Outcome.Done or Outcome.Failed));
        Assert.Contains(calls, static call =>
            call is Task<RaftSiloCheck> { IsCompletedSuccessfully: true } check
            && check.Result.Description.Contains("it is unknown where the replicas are", StringComparison.Ordinal)
        );
    }

    [Scenario(Seeds = 1)]
    public static async Task A_wiped_silo_is_given_new_replicas_while_writes_go_on_and_holds_every_acknowledged_write(
        World world
    )
    {
        using var silos = new Scene(world, 3, orleans => orleans
                .AddRaft(options =>
                {
                    options.ReplacementDelay = Millis(500);
                    (options.CompactionEntries, options.CompactionTailEntries) = (50, 10);
                })
                .AddPairs(2));
        await silos.StartAsync(0, 1, 2);
        var acknowledged = new Dictionary<string, string>();
        using var enough = new CancellationTokenSource();
        var writing = WriteAsync(silos.Group(0), acknowledged, enough.Token);
        await silos.UntilAsync(() => Task.FromResult(acknowledged.Count), count => count > 100);

        await silos.StopAsync(2);
        silos[2].Machine.Disk.Wipe();
        await silos.StartAsync(2);
        foreach (var index in (int[])[0, 1])
        {
            var status = await silos.UntilAsync(
                () => silos.Group(0, index).GetStatusAsync(default),
                status => status.IsWhole && status.Replicas.Length == 3
            );
            Assert.Equal(
                ["1@s1", "2@s2", "4@s3"],
                status.Replicas.Select(replica => $"{replica.Replica}@{replica.Silo}")
            );
        }

        await silos.UntilAsync(
            async () => (await silos.MetaStatusAsync(0)).Replicas,
            replicas =>
                replicas.Length == 3
                && replicas.All(replica => replica.Role is RaftReplicaRole.Leader or RaftReplicaRole.Follower)
        );
        await enough.CancelAsync();
        await writing;

        // The new replica makes a majority with one of the old ones.
        await silos.StopAsync(1);
        foreach (var (key, value) in acknowledged)
        {
            Assert.Equal(value, await GetAsync(silos.Group(2), key));
        }

        // And after a restart it is what it was.
        await silos.StopAsync(2);
        await silos.StartAsync(2);
        Assert.Equal(acknowledged["k0"], await GetAsync(silos.Group(2), "k0"));
    }

    [Scenario(Seeds = 1)]
    public static async Task A_silo_wiped_while_its_groups_sleep_is_noticed_and_given_new_replicas_though_nobody_writes(
        World world
    )
    {
        using var silos = new Scene(world, 3, orleans =>
            orleans.AddRaft(options => options.ReplacementDelay = Millis(500)).AddPairs(6)
        );
        await silos.StartAsync(0, 1, 2);
        await Task.WhenAll(Enumerable.Range(0, 6).Select(index => SetAsync(silos.Group(0, index), "k", "1")));
        await AsleepAsync(silos, 0, 1, 2);
        await silos.StopAsync(2);
        await AsleepAsync(silos, 0, 1);

        silos[2].Machine.Disk.Wipe();
        await silos.StartAsync(2);
        for (var index = 0; index < 6; index++)
        {
            var status = await silos.UntilAsync(
                () => silos.Group(0, index).GetStatusAsync(default),
                status => status.IsWhole && status.Replicas.Length == 3
            );
            Assert.Equal(
                ["1@s1", "2@s2", "4@s3"],
                status.Replicas.Select(replica => $"{replica.Replica}@{replica.Silo}").Order()
            );
        }

        // They hold what was written before, and sleep like the others.
        await AsleepAsync(silos, 0, 1, 2);
        await silos.StopAsync(1);
        Assert.Equal("1", await GetAsync(silos.Group(2, 5), "k"));
    }

    private static async Task WriteAsync(
        IRaftGroup group,
        Dictionary<string, string> acknowledged,
        CancellationToken enough
    )
    {
        for (var i = 0; !enough.IsCancellationRequested; i++)
        {
            var (key, value) = ($"k{i % 500}", $"v{i}");
            try
            {
                await SetAsync(group, key, value);
                acknowledged[key] = value;
            }
            catch (OrleansException)
            {
                // Whether it was done is unknown or it was not: the key is left out.
                acknowledged.Remove(key);
            }
        }
    }

    private static Task AsleepAsync(Scene silos, params int[] which) =>
        silos.UntilAsync(() =>
            which.All(silo => silos[silo].Replicas.Count(static one => one.Group.Name == Family && one.IsAsleep) == 6)
        );
}
