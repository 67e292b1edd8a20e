using Orleans.Raft.Core;
using Orleans.Raft.Tests.Core.Paper;

namespace Orleans.Raft.Tests.Core.Properties;

/// <summary>A follower's request for a read index counts as its confirmation of the leader.</summary>
public sealed class ConfirmingRequestTests
{
    [Fact]
    public void Among_three_voters_the_read_of_a_follower_needs_no_heartbeat()
    {
        var network = WithoutHeartbeats(3);
        network.Propose(1, "a");
        network.Read(2, 7);
        Assert.Equal(network[1].Node.Committed, Assert.Single(network[2].Reads).Index);
    }

    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    public void Among_more_voters_it_waits_for_heartbeats(int voters)
    {
        var network = WithoutHeartbeats(voters);
        network.Read(2, 7);
        Assert.Empty(network[2].Reads);
        network.Loses = _ => false;
        network.Tick(5);
        Assert.False(Assert.Single(network[2].Reads).IsRefused);
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(1)]
    public void A_request_of_another_term_confirms_nothing(int terms)
    {
        var network = WithoutHeartbeats(3);
        Read(network, request => request.LogTerm += terms);
        Assert.Empty(network[2].Reads);
    }

    [Fact]
    public void A_request_that_was_passed_on_confirms_nothing()
    {
        var network = WithoutHeartbeats(3);
        Read(network, request => request.To = new ReplicaId(3));
        Assert.Contains(network.SentOf(MessageType.MsgReadIndex), request => request.To.Value == 1);
        Assert.Empty(network[2].Reads);
    }

    [Fact]
    public void A_request_of_a_replica_without_a_vote_confirms_nothing()
    {
        var network = WithoutHeartbeats(3);
        Read(network, request => request.From = new ReplicaId(4));
        Assert.Empty(network.SentOf(MessageType.MsgReadIndexResp));
    }

    private static Network WithoutHeartbeats(int voters)
    {
        var network = Network.LedBy1(voters, config => config with { ReadRequestsConfirm = true });
        network.Loses = message => message.Type is MessageType.MsgHeartbeat;
        return network;
    }

    private static void Read(Network network, Action<Message> change)
    {
        network[2].Node.ReadIndex(7, network[2].Now);
        var sent = network[2].Work();
        change(Assert.Single(sent));
        network.Post(sent);
        network.Deliver();
    }
}
