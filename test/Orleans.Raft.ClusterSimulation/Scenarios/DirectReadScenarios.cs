using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Reads between near silos, which pass no replica's loop.</summary>
internal static class DirectReadScenarios
{
    private static RaftGroupId Group => new(SiloServices.Storage, 0);

    [Scenario(Seeds = 1)]
    public static async Task Reads_of_many_groups_share_one_call_and_wake_no_group(World world)
    {
        var cluster = await StartAsync(world, groups: 8);
        await Task.WhenAll(Enumerable.Range(0, 64).Select(key => WriteAsync(cluster.Active.First(), key)));
        await world.WaitAsync(Seconds(60));
        foreach (var silo in cluster.Active)
        {
            var traffic = new Traffic(world);
            cluster.Network.Traffic = traffic;

            var found = await silo.Process.CallAsync(() =>
                Task.WhenAll(Enumerable.Range(0, 64).Select(key => ReadAsync(silo, key)))
            );

            Assert.All(found, Assert.True);
            Assert.InRange(traffic.Messages("Terms"), 2, 8);
            var replicas = silo.Local.Opened.Groups.Replicas.Where(static one => one.Group.Name == Group.Name);
            Assert.All(replicas, static one => Assert.True(one.IsAsleep));
        }
    }

    [Scenario(Seeds = 2)]
    public static async Task A_direct_read_sees_the_write_that_its_follower_lacks(World world)
    {
        var cluster = await StartAsync(world, groups: 1);
        var (leader, follower) = Roles(cluster);
        cluster.Network.Lagging.Add((follower.Machine, Group));

        await WriteAsync(leader, key: 1);

        await ExpectDirectAttemptAsync(cluster, follower, key: 1);
    }

    [Scenario(Seeds = 2)]
    public static async Task A_direct_read_sees_the_write_of_a_leader_that_its_silo_has_not_heard_of(World world)
    {
        var cluster = await StartAsync(world, groups: 1);
        var (former, next) = Roles(cluster);
        var replica = former.Local.Opened.Groups.ReplicaOf(Group)!;
        var successor = next.Local.Opened.Groups.ReplicaOf(Group)!;
        cluster.Network.Deaf.Add(former.Machine);
        await former.Process.CallAsync(() => replica.AskAsync(node => node.TransferLeadership(successor.Id, default)));
        await world.WaitAsync(Millis(30));

        await WriteAsync(next, key: 1);

        Assert.True(replica.IsLeader && successor.IsLeader);
        await ExpectDirectAttemptAsync(cluster, former, key: 1);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_replica_vouches_only_for_its_own_term_and_to_the_process_of_its_partner(World world)
    {
        var cluster = await StartAsync(world, groups: 1);
        var (leader, follower) = Roles(cluster);
        var asked = new List<Wire.PeerRequest>();
        cluster.Asked += asked.Add;
        await follower.Process.CallAsync(() => ReadAsync(follower, key: 1));
        var request = asked.Single(static one => one.Terms is not null);
        var committed = leader.Local.Opened.Groups.ReplicaOf(Group)!.Applied;

        Assert.Equal(committed, AnswerTo(static _ => { }));
        Assert.Equal(long.MaxValue, AnswerTo(static one => one.Terms.Groups[0].Term--));
        Assert.Equal(long.MaxValue, AnswerTo(static one => one.Terms.Groups[0].Incarnation++));
        Assert.Equal(long.MaxValue, AnswerTo(static one => one.Terms.Groups[0].To++));
        Assert.Equal(long.MaxValue, AnswerTo(static one => one.Address += "0"));

        long AnswerTo(Action<Wire.PeerRequest> change)
        {
            var changed = request.Clone();
            change(changed);
            return leader.Local.Opened.DirectReads.Answer(changed).Terms.Committed.Single();
        }
    }

    [Scenario(Seeds = 2)]
    public static async Task A_silent_follower_delays_its_leaders_reads_once_by_a_tick(World world)
    {
        var cluster = await StartAsync(world, groups: 1);
        var leader = Roles(cluster).Leader;
        var silent = leader.Local.Opened.Groups.ReplicaOf(Group)!.Published.Standing!.Partners[0].Silo;
        cluster.Network.Cuts.Add((_, to) => to.Name == silent);
        var began = world.Now;

        for (var key = 0; key < 20; key++)
        {
            Assert.False(await leader.Process.CallAsync(() => ReadAsync(leader, key)));
        }

        Assert.InRange(world.Now - began, Millis(50), Millis(80));
    }

    [Scenario(Seeds = 1)]
    public static async Task No_two_of_five_replicas_confirm_a_read(World world)
    {
        var cluster = await StartAsync(world, groups: 1, silos: 5);
        var traffic = new Traffic(world);
        cluster.Network.Traffic = traffic;

        foreach (var silo in cluster.Active)
        {
            Assert.False(await silo.Process.CallAsync(() => ReadAsync(silo, key: 1)));
        }

        Assert.Equal(0, traffic.Messages("Terms"));
    }

    private static async Task ExpectDirectAttemptAsync(SimCluster cluster, SimSilo reader, int key)
    {
        var traffic = new Traffic(cluster.World);
        cluster.Network.Traffic = traffic;
        var reading = reader.Process.CallAsync(() => ReadAsync(reader, key));
        await cluster.World.WaitAsync(Millis(10));
        cluster.Network.Deaf.Clear();

        Assert.True(await reading);
        Assert.Equal(2, traffic.Messages("Terms"));
    }

    private static async Task<SimCluster> StartAsync(World world, int groups, int silos = 3)
    {
        var mix = new Mix
        {
            Silos = silos,
            Founders = silos,
            Factor = silos,
            Groups = groups,
            NetworkLatency = Millis(0.1),
        };
        var cluster = new SimCluster(world, mix, new SimSink(world));
        await Health.AwaitAsync(cluster);
        await world.WaitAsync(Seconds(30));

        // Each silo reads the provider's facts with its first call. The group is awake afterwards, and quiet.
        await Task.WhenAll(cluster.Active.Select(static (silo, at) => WriteAsync(silo, key: -1 - at)));
        await world.WaitAsync(Millis(500));
        return cluster;
    }

    private static (SimSilo Leader, SimSilo Follower) Roles(SimCluster cluster)
    {
        var leader = cluster.LeaderOf(Group)!;
        return (leader, cluster.Active.First(one => one != leader));
    }

    private static IGrainStorage StorageOf(SimSilo silo) =>
        silo.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage);

    private static GrainId IdOf(int key) => GrainId.Create(ItemIndex.State, $"{key}");

    private static Task WriteAsync(SimSilo silo, int key) =>
        silo.Process.CallAsync(() =>
            StorageOf(silo).WriteStateAsync(ItemIndex.State, IdOf(key), new GrainState<Item>(Item.None))
        );

    private static async Task<bool> ReadAsync(SimSilo silo, int key)
    {
        var state = new GrainState<Item>(Item.None);
        await StorageOf(silo).ReadStateAsync(ItemIndex.State, IdOf(key), state);
        return state.RecordExists;
    }
}
