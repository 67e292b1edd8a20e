using Orleans.Raft.Core;
using Xunit;
using static Orleans.Raft.Tests.Core.Paper.PaperMessages;

namespace Orleans.Raft.Tests.Core.Paper;

/// <summary>Raft §5.2; thesis 6.2, 9.6: what starts the timers anew, and what each of them ends.</summary>
public sealed class TimerTests
{
    private static readonly long[] Three = [1, 2, 3];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Who_asked_in_vain_asks_again_only_after_another_election_timeout(bool preVote)
    {
        var replica = Replica.WithLog(1, Three, [], adjust: config => config with { PreVote = preVote });
        replica.TickUntilCampaign();
        Assert.Empty(replica.Tick(9));
        replica.TickUntilCampaign();
    }

    [Fact]
    public void A_server_that_learns_of_a_new_term_waits_a_whole_election_timeout_in_it()
    {
        var replica = Replica.WithLog(1, Three, [1, 2]);
        replica.Tick(9);
        Assert.True(Assert.Single(replica.Receive(RequestVote(2, 1, 5, new EntryId(1, 1)))).Reject);
        ((RaftNode.ITestHooks)replica.Node).ElectionTimeout = 10;
        Assert.Empty(replica.Tick(9));
        Assert.NotEmpty(replica.Tick(1));
    }

    [Fact]
    public void A_new_leader_sends_its_first_heartbeats_an_interval_after_its_election()
    {
        var network = Network.LedBy1(3, config => config with { HeartbeatTicks = 3 });
        network.Tick(2, 1);
        network[1].Receive(RequestVote(2, 1, 9, default));
        network.Elect(1);
        network.Tick(2, 1);
        Assert.Empty(network.SentOf(MessageType.MsgHeartbeat));
        network.Tick(1, 1);
        Assert.Equal(2, network.SentOf(MessageType.MsgHeartbeat).Count());
    }

    [Fact]
    public void A_leader_whose_disk_hangs_since_its_election_counts_itself_among_those_who_are_there()
    {
        // Only so it comes to lead while its disk hangs.
        var cluster = new NodeCluster(3, config => config with { CheckQuorum = true, VoteRequestsWaitForDisk = false })
        {
            IsDiskStalled = id => id == 1,
        };
        cluster[1].Campaign(cluster.Now);
        cluster.Settle();
        cluster.IsLost = message => message.To.Value == 3 || message.From.Value == 3;
        for (var tick = 0; tick < 25; tick++)
        {
            cluster.Tick(1, 2);
            cluster.Settle();
        }

        Assert.Equal((RaftRole.Leader, 1), (cluster[1].Role, cluster[1].Term));
    }
}
