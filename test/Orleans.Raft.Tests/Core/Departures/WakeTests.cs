using Orleans.Raft.Core;

namespace Orleans.Raft.Tests.Core.Departures;

/// <summary>Departure: groups sleep, and their replicas are told when they wake
/// (docs/safety/liveness.md#sleeping-groups).</summary>
public sealed class WakeTests
{
    [Fact]
    public void A_leader_that_wakes_does_not_step_down_because_nobody_spoke_while_it_slept()
    {
        var cluster = Elect();
        Ticks(cluster, 1, 9);

        // Asleep here, one tick before the quorum check.
        cluster.IsLost = _ => true;
        cluster[1].Wake(isLeaderLost: false, cluster.Now);
        cluster.Settle();
        cluster.IsLost = _ => false;
        for (var tick = 0; tick < 30; tick++)
        {
            cluster.Tick();
            cluster.Settle();
        }

        Assert.Equal(RaftRole.Leader, cluster[1].Role);
    }

    [Fact]
    public void A_leader_that_wakes_speaks_at_once_and_counts_only_new_answers()
    {
        var cluster = Elect();
        Assert.Equal([true, true, true], cluster[1].Status().Peers.Select(peer => peer.IsRecentlyActive));
        cluster[1].Wake(isLeaderLost: false, cluster.Now);
        Assert.Equal([true, false, false], cluster[1].Status().Peers.Select(peer => peer.IsRecentlyActive));
        cluster.TakeReady(1);
        Assert.Equal(
            [MessageType.MsgHeartbeat, MessageType.MsgHeartbeat],
            cluster.InFlight.Select(message => message.Type)
        );

        cluster.IsLost = message => message.From.Value == 3;
        cluster.Settle();
        Assert.Equal([true, true, false], cluster[1].Status().Peers.Select(peer => peer.IsRecentlyActive));
    }

    [Fact]
    public void A_leader_that_wakes_and_gets_no_answer_steps_down_after_two_election_timeouts()
    {
        var cluster = Elect();
        cluster[1].Wake(isLeaderLost: false, cluster.Now);
        Ticks(cluster, 1, 19);
        Assert.Equal(RaftRole.Leader, cluster[1].Role);
        Ticks(cluster, 1, 1);
        Assert.Equal(RaftRole.Follower, cluster[1].Role);
    }

    [Fact]
    public void A_follower_that_wakes_gives_its_leader_a_whole_election_timeout()
    {
        var cluster = Elect();
        ((RaftNode.ITestHooks)cluster[2]).ElectionTimeout = 10;
        Ticks(cluster, 2, 9);
        cluster[2].Wake(isLeaderLost: false, cluster.Now);
        Ticks(cluster, 2, 9);
        Assert.Equal((RaftRole.Follower, 1), (cluster[2].Role, cluster[2].Leader.Value));
        Ticks(cluster, 2, 1);
        Assert.Equal(RaftRole.PreCandidate, cluster[2].Role);
    }

    [Fact]
    public void Followers_that_wake_without_their_leader_know_none_and_elect_another_within_one_election_timeout()
    {
        var cluster = Elect();
        cluster.IsLost = message => message.To.Value == 1 || message.From.Value == 1;
        cluster[2].Wake(isLeaderLost: true, cluster.Now);
        cluster[3].Wake(isLeaderLost: true, cluster.Now);
        Assert.Equal(RefusalReason.NoLeader, cluster[2].Propose(new byte[] { 1 }, cluster.Now).Reason);
        for (var tick = 0; tick < 10 && cluster.LeaderId == 1; tick++)
        {
            cluster.Tick(2, 3);
            cluster.Settle();
        }

        Assert.NotEqual(1, cluster.LeaderId);
    }

    private static NodeCluster Elect()
    {
        var cluster = new NodeCluster(3, config =>
            config with
            {
                ElectionTicks = 10,
                CheckQuorum = true,
                PreVote = true,
                ElectionSeed = 5,
            }
        );
        cluster[1].Campaign(cluster.Now);
        cluster.Settle();
        Assert.Equal(RaftRole.Leader, cluster[1].Role);
        return cluster;
    }

    private static void Ticks(NodeCluster cluster, long id, int count)
    {
        for (var tick = 0; tick < count; tick++)
        {
            cluster.Tick(id);
            cluster.TakeReady(id);
        }

        cluster.InFlight.Clear();
    }
}
