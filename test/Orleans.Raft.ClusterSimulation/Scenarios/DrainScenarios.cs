using Orleans.Configuration;
using Xunit;
using static Orleans.Raft.ClusterSimulation.Pairs;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Drains that can't proceed, and drains that are taken back (docs/safety/liveness.md#drains).</summary>
internal static class DrainScenarios
{
    private const string Faulted = "the replica of pairs/0 on s1 has faulted";

    [Scenario(Seeds = 1)]
    public static async Task A_drain_is_refused_while_the_majority_needs_the_silo(World world)
    {
        using var silos = await StartAsync(world, count: 3);
        silos.Cluster["s1"].HasPower = false;
        silos.Cluster["s1"].Kill();
        await silos.UntilDoneAsync(() => SetAsync(silos.Group(2), "k", "v"));

        var refusal = await Assert.ThrowsAsync<RaftBusyException>(() => DrainAsync(silos, "s2"));
        Assert.Contains("while s1 is down", refusal.Message, StringComparison.Ordinal);
        Assert.False(silos.Cluster.Catalog!.BindingOf("s2")!.IsRetired);

        // The silo that is down can leave.
        Assert.Equal(5, await DrainAsync(silos, "s1"));
    }

    [Scenario(Seeds = 1)]
    public static async Task A_drain_that_is_stuck_says_why_and_deletes_nothing_after_it_was_cancelled(World world)
    {
        using var silos = await StartAsync(world, count: 3);
        var before = ReplicasOf(silos);
        await silos.StopAsync(0);
        await world.WaitAsync(Seconds(5));

        await StoreDrainAsync(silos, "s2");
        var third = silos[2].Local.Opened;
        await world.WaitAsync(Seconds(10));
        await silos.InAsync(2, _ => Assert.Equal("s1 is down", third.Requests.WhyNotLeaving("s2")));

        Assert.True(await silos[2].Process.CallAsync(() => third.Requests.TryCancelDrainAsync("s2", default)));
        await silos.StartAsync(0);
        await silos.BecomeWholeAsync();
        Assert.Equal(before, ReplicasOf(silos));
        Assert.Contains("s2", Holders.Of(silos.Cluster.Catalog!));
        Assert.Equal("v", await GetAsync(silos.Group(1), "k"));
    }

    [Scenario(Seeds = 2)]
    public static async Task A_group_that_a_drain_wakes_does_not_count_on_a_silo_that_is_down(World world)
    {
        using var silos = await StartAsync(world, count: 3);
        await silos.StopAsync(0);
        await world.WaitAsync(Seconds(60));
        await StoreDrainAsync(silos, "s2");
        await world.WaitAsync(Seconds(20));
        for (var index = 0; index < 4; index++)
        {
            await SetAsync(silos.Group(2, index), "k", "w");
        }

        Assert.All(CatalogGroups.Placements(silos.Cluster.Catalog!), static one => Assert.True(one.IsOn("s2")));
    }

    [Scenario(Seeds = 1)]
    public static async Task A_drain_does_not_count_on_the_last_answers_of_a_silo_that_has_just_stopped(World world)
    {
        using var silos = await StartAsync(world, count: 3);
        for (var index = 0; index < 4; index++)
        {
            await silos.UntilDoneAsync(() => silos.Group(2, index).TransferLeadershipAsync("s3", default));
            await SetAsync(silos.Group(2, index), "k", "v");
        }

        await silos.StopAsync(0);
        while (silos[1].Local.Opened.Channels.IsAlive("s1") || silos[2].Local.Opened.Channels.IsAlive("s1"))
        {
            await world.WaitAsync(Millis(1));
        }

        await StoreDrainAsync(silos, "s2");
        await world.WaitAsync(Seconds(20));
        for (var index = 0; index < 4; index++)
        {
            await SetAsync(silos.Group(2, index), "k", "w");
        }

        Assert.All(CatalogGroups.Placements(silos.Cluster.Catalog!), static one => Assert.True(one.IsOn("s2")));
    }

    [Scenario(Seeds = 1)]
    public static async Task A_group_that_a_drain_wakes_does_not_count_on_a_replica_that_has_faulted(World world)
    {
        using var silos = await StartAsync(world, count: 3);
        await FaultAsleepAsync(silos);
        await StoreDrainAsync(silos, "s2");
        await world.WaitAsync(Seconds(20));
        Assert.Equal("v", await SetAsync(silos.Group(2), "k", "w"));

        var requests = silos[2].Local.Opened.Requests;
        await silos.InAsync(2, _ => Assert.Equal(Faulted, requests.WhyNotLeaving("s2")));

        await silos.StopAsync(0);
        await silos.StartAsync(0);
        await silos.UntilAsync(() =>
            !CatalogGroups.Placements(silos.Cluster.Catalog!).Any(static one => one.IsOn("s2"))
        );
    }

    [Scenario(Seeds = 1)]
    public static async Task A_drain_is_refused_while_a_replica_that_the_majority_needs_has_faulted(World world)
    {
        using var silos = await StartAsync(world, count: 3);
        await FaultAsleepAsync(silos);

        var refusal = await Assert.ThrowsAsync<RaftBusyException>(() => DrainAsync(silos, "s2"));
        Assert.Contains($"while {Faulted}. Restart s1", refusal.Message, StringComparison.Ordinal);
        Assert.Contains("group rebuild pairs/0 s1", refusal.Message, StringComparison.Ordinal);
        Assert.False(silos.Cluster.Catalog!.BindingOf("s2")!.IsRetired);

        var raft = silos[2].Local.Opened;
        var preview = await Assert.ThrowsAsync<RaftBusyException>(() =>
            silos.InAsync(2, _ => raft.Requests.PreviewRetire(raft.Catalog.Current!, "s2"))
        );
        Assert.Equal(refusal.Message, preview.Message);

        // The silo of that replica can leave.
        Assert.Equal(5, await DrainAsync(silos, "s1"));
    }

    [Scenario(Seeds = 2)]
    public static async Task A_drain_onto_a_fourth_silo_is_taken_back_halfway(World world)
    {
        using var silos = await StartAsync(world, count: 4);
        var before = ReplicasOf(silos);
        RaftGroupId[] slow = [new(Family, 0), new(Family, 1)];
        silos.Cluster.Network.Lagging.UnionWith(slow.Select(group => (silos.Cluster["s4"], group)));
        await DrainAsync(silos, "s3");
        await silos.UntilAsync(silos.Management(0).GetSilosAsync, static found => found[2].Replicas == 2);

        await silos.Management(0).AddSiloAsync("s3");
        silos.Cluster.Network.Lagging.Clear();
        await silos.UntilAsync(() => ReplicasOf(silos).Values.All(static replicas => replicas.Length == 3));
        await silos.BecomeWholeAsync();
        Assert.All(slow, group => Assert.Equal(before[group], ReplicasOf(silos)[group]));
        Assert.Equal("v", await GetAsync(silos.Group(2), "k"));
    }

    // The autopilot only advises, so that nothing but the requests moves a replica.
    private static async Task<Scene> StartAsync(World world, int count)
    {
        var silos = new Scene(world, count, static orleans =>
            orleans.AddRaft(static options => options.Autopilot = RaftAutopilotMode.Advise).AddPairs(4)
        );
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        await SetAsync(silos.Group(0), "k", "v");
        await silos.StartAsync([.. Enumerable.Range(3, count - 3)]);
        await silos.UntilAsync(() => Holders.Of(silos.Cluster.Catalog!).Count() == count);
        return silos;
    }

    // The first group's replica on s1 faults, while its leader on s3 sleeps and notices nothing.
    private static async Task FaultAsleepAsync(Scene silos)
    {
        var group = new RaftGroupId(Family, 0);
        await silos.UntilDoneAsync(() => silos.Group(2).TransferLeadershipAsync("s3", default));
        var leader = silos[2].Local.Opened.Groups.ReplicaOf(group)!;
        var follower = silos[0].Local.Opened.Groups.ReplicaOf(group)!;
        await silos.UntilAsync(() => leader is { IsLeader: true, IsAsleep: true } && follower.IsAsleep);

        // Any exception in a replica's work faults it.
        silos.ExpectsFaults = true;
        await silos.InAsync(0, _ => follower.PostMembers(new UnreadableMembers()));
        await silos.UntilAsync(() => follower.Fault is not null);
        await silos.Cluster.World.WaitAsync(Seconds(1));
        Assert.True(leader.IsAsleep);
    }

    // As a drain is stored that begins just before another silo goes down.
    private static async Task StoreDrainAsync(Scene silos, string name)
    {
        var moves = CatalogGroups
            .All(silos.Cluster.Catalog!)
            .Select(group => new CatalogStep.Move(new PlacementChange(group, [], [name])));
        CatalogStep[] steps = [.. moves, new CatalogStep.Retire(name), new CatalogStep.AwaitRemoval(name)];
        var control = silos[2].Local.Opened.Control;
        Assert.True(
            await silos[2].Process.CallAsync(() => control.ProposeAsync(new CatalogChange(null, [.. steps]), default))
        );
    }

    private static Task<int> DrainAsync(Scene silos, string name) =>
        silos[2].Process.CallAsync(() => silos[2].Local.Opened.Requests.DrainAsync(name, acceptedLoss: 5, default));

    private static Dictionary<RaftGroupId, PlacedReplica[]> ReplicasOf(Scene silos) =>
        CatalogGroups
            .Placements(silos.Cluster.Catalog!)
            .ToDictionary(static one => one.Group, static one => one.Replicas.ToArray());

    private sealed class UnreadableMembers : List<GroupMember>, IEnumerable<GroupMember>
    {
        IEnumerator<GroupMember> IEnumerable<GroupMember>.GetEnumerator() =>
            throw new InvalidDataException("The scenario faults this replica.");
    }
}
