using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Correct behavior that the simulation itself must not take for a violation.</summary>
internal static class CheckScenarios
{
    [Scenario(Seeds = 1)]
    public static async Task A_silo_may_count_as_lost_right_after_membership_has_given_it_up(World world)
    {
        var cluster = new SimCluster(world, new Mix { Silos = 4, DeadAfter = Seconds(3) }, new SimSink(world));
        await Health.AwaitAsync(cluster);
        var lost = cluster["s2"];
        cluster.Network.Cuts.Add((from, to) => from == lost || to == lost);
        await world.WaitAsync(Seconds(15));
        var planner = cluster.LeaderOf(CatalogGroups.MetaId)!;
        await planner.Process.CallAsync(() => planner.Local.Opened.Survey.JudgeAfterRoundAsync(default));

        // The samples are so far apart that the death and the step both fall between the first two.
        var monitor = new PlanMonitor(cluster) { Interval = Seconds(3) };
        world.Spawn(monitor.RunAsync);
        var second = world.Outside.Clock.GetUtcNow() + monitor.Interval;
        await world.WaitAsync(Millis(1));
        (lost.IsGone, lost.HasPower) = (true, false);
        lost.Kill();
        cluster.Membership.Set(lost.Silo!, SiloStatus.Dead);
        await world.WaitAsync(2 * monitor.Interval);

        Assert.True(cluster.Catalog!.Events.Single(static step => step.Kind is StepKind.Death).Time < second);
        world.RequireReached(RarePaths.Of(StepKind.Death));
        cluster.Destroy();
    }

    /// <summary>The survivor is away for longer than <c>DeadAfter</c>, so the control group gives up its replica.</summary>
    [Scenario(Seeds = 1)]
    public static async Task Two_silos_are_not_destroyed_when_the_catalog_would_lose_its_majority(World world)
    {
        var mix = new Mix
        {
            Silos = 5,
            Founders = 5,
            Faults = Fault.LostMajority,
            DeadAfter = Seconds(1),
            CallPause = Seconds(16),
        };
        for (var left = 32; left > 0; left--)
        {
            var story = new Story(world, mix);
            world.Spawn(() => DeclareDeathsAtOnceAsync(story.Cluster));
            await story.RunAsync(static _ => Task.CompletedTask);
            if (story.Cluster.Injected is Fault.Crash)
            {
                return;
            }
        }

        world.Fail("in no run has the control group become too small for the loss of two silos");
    }

    private static async Task DeclareDeathsAtOnceAsync(SimCluster cluster)
    {
        do
        {
            await cluster.World.WaitAsync(Millis(100));
            foreach (var machine in cluster.Present.Where(static one => one is { Silo: not null, IsRunning: false }))
            {
                cluster.Membership.Set(machine.Silo!, SiloStatus.Dead);
            }
        } while (cluster.Machines.Count == 0 || cluster.Present.Any());
    }
}
