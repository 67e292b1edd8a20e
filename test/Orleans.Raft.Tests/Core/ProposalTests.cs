using Orleans.Raft.Core;
using Orleans.Raft.Tests.Core.Paper;
using static Orleans.Raft.Tests.Core.Paper.PaperMessages;

namespace Orleans.Raft.Tests.Core;

/// <summary>What a proposal costs and whom it stands in the way of.</summary>
public sealed class ProposalTests
{
    private static readonly Entry Command = new(0, 0, EntryType.EntryNormal, new byte[] { 1 });

    [Fact]
    public void What_is_applied_gives_back_its_payload_and_no_more()
    {
        var leader = Lead(config => config with { MaxUncommittedSize = 10 });
        Assert.True(leader.Propose("123456").IsAccepted);
        Assert.True(leader.Propose("1234").IsAccepted);
        Assert.Equal(RefusalReason.UncommittedLimit, leader.Propose("1").Reason);
        leader.Work();
        leader.Receive(AppendAnswer(2, 1, 1, 2));
        Assert.Equal("123456", leader.AppliedText);
        Assert.Equal(RefusalReason.UncommittedLimit, leader.Propose("1234567").Reason);
        Assert.True(leader.Propose("123456").IsAccepted);
    }

    [Fact]
    public void A_proposal_without_payload_is_accepted_beyond_the_limit()
    {
        var leader = Lead(config => config with { MaxUncommittedSize = 10 });
        Assert.True(leader.Propose("a single one may be larger").IsAccepted);
        Assert.Equal(RefusalReason.UncommittedLimit, leader.Propose("1").Reason);
        Assert.True(leader.Propose("").IsAccepted);
    }

    [Fact]
    public void A_change_is_pending_until_its_own_entry_is_applied_not_the_first_that_was_proposed_with_it()
    {
        var leader = Lead();
        Assert.True(leader.Node.Propose([Command, Change(ConfChangeType.AddLearnerNode, 4)], leader.Now).IsAccepted);
        leader.Work();
        leader.Receive(AppendAnswer(2, 1, 1, 2));
        Assert.Equal(2, leader.Node.Applied);
        Assert.Equal(
            RefusalReason.ConfChangePending,
            leader.Node.Propose([Change(ConfChangeType.AddLearnerNode, 5)], leader.Now).Reason
        );
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_change_that_was_refused_with_others_leaves_nothing_pending(bool isTooLarge)
    {
        var leader = Lead(config => config with { RefuseConfChanges = true, MaxUncommittedSize = 30 });
        leader.Propose("1");
        var change = Change(ConfChangeType.AddLearnerNode, 4);
        Entry[] proposal = isTooLarge ? [change, Replica.Entry(0, 0, new string('x', 30))] : [change, change];
        var refused = leader.Node.Propose(proposal, leader.Now);
        Assert.Equal(isTooLarge ? RefusalReason.UncommittedLimit : RefusalReason.ConfChangePending, refused.Reason);
        Assert.True(leader.Node.Propose([change], leader.Now).IsAccepted);
    }

    [Fact]
    public void A_joint_configuration_is_left_although_more_than_the_change_was_applied_at_once()
    {
        var leader = Lead();
        var joint = new ConfChangeV2
        {
            Transition = ConfChangeTransition.JointImplicit,
            Changes = [new(ConfChangeType.AddLearnerNode, new(4))],
        };
        Assert.True(leader.Node.ProposeConfChange(joint, leader.Now).IsAccepted);
        Assert.True(leader.Propose("a").IsAccepted);
        leader.Work();
        leader.Receive(AppendAnswer(2, 1, 1, 3));
        Assert.True(ConfChangeCodec.TryDecode(leader.Log()[^1], out var last) && last.LeavesJoint);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void What_a_leader_appended_before_it_stepped_down_is_written_and_sent_to_nobody(bool inLaterTerm)
    {
        var cluster = new NodeCluster(3, config => config with { CoalesceAppends = true, CheckQuorum = true });
        cluster[1].Campaign(default);
        cluster.Settle();
        cluster[1].Propose(new byte[] { 1 }, default);
        for (var tick = 0; tick < 20 && !inLaterTerm; tick++)
        {
            cluster[1].Tick(default);
        }

        if (inLaterTerm)
        {
            cluster[1].Step(Heartbeat(2, 1, 2), default);
        }

        Assert.Equal(RaftRole.Follower, cluster[1].Role);
        cluster.TakeReady(1);
        cluster.Write(1);
        Assert.Equal((2, 1), (cluster.LogOf(1).LastIndex, cluster[1].Committed));
        Assert.DoesNotContain(cluster.InFlight, message => message.Type is MessageType.MsgApp);
        Assert.Null(cluster[1].Fault);
    }

    [Theory]
    [InlineData(ConfChangeTransition.Auto)]
    [InlineData(ConfChangeTransition.JointExplicit)]
    public void A_change_without_operations_has_nothing_to_leave_unless_the_configuration_is_joint(
        ConfChangeTransition transition
    )
    {
        var leader = Lead();
        var result = leader.Node.ProposeConfChange(new ConfChangeV2 { Transition = transition }, leader.Now);
        Assert.Equal((ProposeStatus.Replaced, RefusalReason.ConfChangeNotJoint), (result.Status, result.Reason));
    }

    [Fact]
    public void A_change_that_cannot_be_read_is_refused_where_others_are_replaced()
    {
        var result = Lead().Node.Propose([new Entry(0, 0, EntryType.EntryConfChangeV2, new byte[] { 255 })], default);
        Assert.Equal((ProposeStatus.Refused, RefusalReason.ConfChangeMalformed), (result.Status, result.Reason));
    }

    [Fact]
    public void A_proposal_that_is_passed_on_keeps_its_first_sender()
    {
        var follower = Replica.WithLog(1, [1, 2, 3], []);
        follower.Receive(Heartbeat(2, 1, 1));
        var passedOn = Assert.Single(
            follower.Receive(Message.Of(MessageType.MsgProp, new(3), new(1), 0, entries: [Command]))
        );
        Assert.Equal(
            (MessageType.MsgProp, 3, 2, 0),
            (passedOn.Type, passedOn.From.Value, passedOn.To.Value, passedOn.Term)
        );
    }

    [Theory]
    [InlineData(RaftRole.Leader)]
    [InlineData(RaftRole.Follower)]
    public void A_proposal_of_nothing_is_refused(RaftRole role)
    {
        var replica = role is RaftRole.Leader ? Lead() : Replica.WithLog(1, [1, 2, 3], []);
        replica.Receive(role is RaftRole.Leader ? AppendAnswer(2, 1, 1, 1) : Heartbeat(2, 1, 1));
        var result = replica.Node.Step(Message.Of(MessageType.MsgProp, new(3), new(1), 0), replica.Now);
        Assert.Equal((StepStatus.Refused, RefusalReason.MalformedMessage), (result.Status, result.Reason));
    }

    private static Entry Change(ConfChangeType type, long id) =>
        new(
            0,
            0,
            EntryType.EntryConfChangeV2,
            ConfChangeCodec.Encode(new ConfChangeV2 { Changes = [new(type, new(id))] })
        );

    // Leads {1,2,3} in term 1; its first entry is committed and applied.
    private static Replica Lead(Func<RaftConfig, RaftConfig>? adjust = null)
    {
        var leader = Replica.WithLog(1, [1, 2, 3], [], adjust: adjust);
        leader.Campaign();
        leader.Receive(Vote(2, 1, 1, granted: true));
        leader.Receive(AppendAnswer(2, 1, 1, 1));
        Assert.Equal((RaftRole.Leader, 1), (leader.Role, leader.Node.Applied));
        return leader;
    }
}
