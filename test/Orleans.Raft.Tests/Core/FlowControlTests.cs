using Orleans.Raft.Core;
using Orleans.Raft.Tests.Core.Paper;
using static Orleans.Raft.Tests.Core.Paper.PaperMessages;

namespace Orleans.Raft.Tests.Core;

/// <summary>
/// What a leader sends, when, and to whom, seen from outside: one leader, answers made by hand.
/// </summary>
public sealed class FlowControlTests
{
    private static readonly ReplicaId Two = new(2);
    private static readonly ConfState Voters = ConfState.Of([new(1), new(2), new(3)]);

    [Fact]
    public void Where_only_a_part_of_a_full_window_was_acknowledged_nothing_leaves()
    {
        var leader = Lead(5, config => config with { MaxInflightMessages = 1 });
        leader.Node.Propose([Replica.Entry(0, 0, "a"), Replica.Entry(0, 0, "b")], leader.Now);
        leader.Work();
        leader.Propose("c");
        leader.Work();
        Assert.Empty(leader.Receive(AppendAnswer(2, 1, 1, 2)));
        Assert.Equal((2, 4, true), (PeerOf(leader, 2).Match, PeerOf(leader, 2).Next, PeerOf(leader, 2).IsWindowFull));
    }

    [Fact]
    public void What_is_committed_is_told_again_after_a_heartbeat_that_could_not_tell_it()
    {
        // What the append said may have been lost; a heartbeat may not name more than the follower is known to have.
        var leader = Lead(3);
        leader.Propose("a");
        leader.Work();
        Assert.Equal([2, 2], leader.Receive(AppendAnswer(3, 1, 1, 2)).Select(message => message.Commit));
        Assert.Equal([1, 2], leader.Tick().Select(message => message.Commit));
        Assert.Empty(leader.Receive(AppendAnswer(2, 1, 1, 1)));
        var news = Assert.Single(leader.Receive(AppendAnswer(2, 1, 1, 2)));
        Assert.Equal((MessageType.MsgApp, 2, 0), (news.Type, news.Commit, news.Entries.Count));
    }

    [Fact]
    public void A_heartbeat_names_nothing_as_committed_that_only_its_receiver_has()
    {
        var leader = Lead(5);
        leader.Propose("a");
        leader.Work();
        leader.Receive(AppendAnswer(2, 1, 1, 2));
        Assert.Equal([1, 1, 1, 1], leader.Tick().Select(message => message.Commit));
    }

    [Fact]
    public void No_snapshot_goes_to_a_server_that_was_silent_since_the_last_quorum_check()
    {
        var leader = Lead(3, config => config with { CheckQuorum = true });
        CommitWith3(leader, "a");
        leader.Compact(Voters);
        Answer(leader, 3, 10);
        leader.Node.ReportUnreachable(Two);
        Assert.False(PeerOf(leader, 2).IsRecentlyActive);
        leader.Propose("b");
        Assert.DoesNotContain(leader.Work(), message => message.To == Two);

        var sent = leader.Receive(Message.HeartbeatAnswer(Two, new(1), 1, 0));
        Assert.Equal(MessageType.MsgSnap, Assert.Single(sent).Type);
    }

    [Fact]
    public void A_snapshot_that_holds_nothing_new_for_a_follower_is_not_sent_to_it()
    {
        // The store has cut its log already and offers the snapshot before.
        var leader = Lead(3);
        CommitWith3(leader, "a");
        leader.Receive(AppendAnswer(2, 1, 1, 2));
        var older = new Snapshot(new EntryId(1, 2), Voters, default);
        CommitWith3(leader, "b");
        CommitWith3(leader, "c");
        var newer = leader.Compact(Voters);
        leader.Storage.SnapshotSource = () => older;
        leader.Node.ReportUnreachable(Two);
        leader.Propose("d");
        Assert.DoesNotContain(leader.Work(), message => message.To == Two);

        leader.Storage.SnapshotSource = () => newer;
        leader.Propose("e");
        Assert.Same(newer, Assert.Single(leader.Work(), message => message.To == Two).Snapshot);
    }

    [Fact]
    public void Who_waits_for_a_snapshot_goes_on_waiting_when_a_message_to_it_is_lost()
    {
        var leader = SendSnapshotTo2();
        leader.Node.ReportUnreachable(Two);
        Assert.Equal((ProgressState.Snapshot, 3), (PeerOf(leader, 2).State, PeerOf(leader, 2).PendingSnapshot));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_report_about_a_snapshot_that_the_follower_has_outrun_changes_nothing(bool succeeded)
    {
        var leader = SendSnapshotTo2();
        leader.Receive(AppendAnswer(2, 1, 1, 3));
        var before = PeerOf(leader, 2);
        Assert.Equal(ProgressState.Replicate, before.State);
        leader.Node.ReportSnapshot(Two, succeeded);
        Assert.Equal(before, PeerOf(leader, 2));
    }

    [Theory]
    [InlineData(true, 4)]
    [InlineData(false, 2)]
    public void After_a_snapshot_that_arrived_the_leader_goes_on_behind_it_and_after_a_lost_one_before_it(
        bool succeeded,
        long next
    )
    {
        var leader = SendSnapshotTo2();
        leader.Node.ReportSnapshot(Two, succeeded);
        Assert.Equal(
            (ProgressState.Probe, 1, next, true),
            (PeerOf(leader, 2).State, PeerOf(leader, 2).Match, PeerOf(leader, 2).Next, PeerOf(leader, 2).IsPaused)
        );
    }

    [Fact]
    public void A_follower_that_the_log_reaches_again_needs_no_snapshot_though_one_is_on_its_way()
    {
        var leader = Lead(3);
        CommitWith3(leader, "a");
        CommitWith3(leader, "b");
        var snapshot = new Snapshot(new EntryId(1, 3), Voters, default);
        leader.Storage.SnapshotSource = () => snapshot;
        leader.Storage.CompactTo(2);
        leader.Node.ReportUnreachable(Two);
        leader.Propose("c");
        leader.Work();
        Assert.Equal((ProgressState.Snapshot, 3), (PeerOf(leader, 2).State, PeerOf(leader, 2).PendingSnapshot));
        var sent = Assert.Single(leader.Receive(AppendAnswer(2, 1, 1, 2)));
        Assert.Equal([3, 4], sent.Entries.Select(entry => entry.Index));
        Assert.Equal(ProgressState.Replicate, PeerOf(leader, 2).State);
    }

    [Fact]
    public void An_old_acknowledgement_ends_no_probing()
    {
        var leader = Lead(3);
        CommitWith3(leader, "a");
        leader.Receive(AppendAnswer(2, 1, 1, 2));
        leader.Node.ReportUnreachable(Two);
        leader.Receive(AppendAnswer(2, 1, 1, 1));
        Assert.Equal(ProgressState.Probe, PeerOf(leader, 2).State);
        leader.Receive(AppendAnswer(2, 1, 1, 2));
        Assert.Equal(ProgressState.Replicate, PeerOf(leader, 2).State);
    }

    [Fact]
    public void A_hint_whose_term_the_follower_does_not_know_any_more_is_followed_by_its_index_alone()
    {
        var leader = Lead(3, terms: [1, 1, 1, 2, 2], answers: false);
        var rejection = Message.AppendRejected(Two, new(1), 3, 5, new EntryId(0, 4));
        Assert.Equal(new EntryId(2, 4), PreviousOf(Assert.Single(leader.Receive(rejection))));
        rejection = Message.AppendRejected(Two, new(1), 3, 4, new EntryId(1, 4));
        Assert.Equal(new EntryId(1, 3), PreviousOf(Assert.Single(leader.Receive(rejection))));
    }

    [Fact]
    public void Gathered_appends_wait_for_the_Ready_whatever_is_heard_before_it()
    {
        var leader = Lead(3, config => config with { CoalesceAppends = true });
        leader.Propose("a");
        leader.Work();
        leader.Propose("b");
        leader.Node.Step(AppendAnswer(2, 1, 1, 2), leader.Now);
        leader.Node.Step(AppendAnswer(3, 1, 1, 2), leader.Now);
        leader.Propose("c");
        var sent = leader.Work();
        Assert.Equal([2, 2], sent.Select(message => message.Commit));
        Assert.All(sent, message => Assert.Equal([3, 4], message.Entries.Select(entry => entry.Index)));

        // News of what is committed needs no entries.
        Assert.Equal([4, 4], leader.Receive(AppendAnswer(2, 1, 1, 4)).Select(message => message.Commit));
    }

    [Fact]
    public void What_a_heartbeats_answer_has_sent_already_is_not_sent_again_with_the_gathered_appends()
    {
        var leader = Lead(3, config => config with { CoalesceAppends = true });
        leader.Propose("a");
        leader.Node.Step(Message.HeartbeatAnswer(Two, new(1), 1, 0), leader.Now);
        Assert.Equal([1, 1], leader.Work().Select(message => message.Entries.Count));
    }

    [Fact]
    public void A_leader_counts_what_it_had_before_its_election_as_its_own()
    {
        var node = Lead(3, terms: [1, 1, 1]).Node;
        Assert.Equal("1: StateReplicate match=4 next=5", node.Status().Peers[0].ToString());

        // While its disk hangs the entry of its own term is missing, and only that.
        var cluster = new NodeCluster(3, config => config with { VoteRequestsWaitForDisk = false });
        cluster.LogOf(1).Append([Replica.Entry(1, 1), Replica.Entry(1, 2)]);
        cluster.LogOf(1).SetHardState(new HardState(1, default, 0));
        cluster.CrashAndRestart(1);
        cluster.IsDiskStalled = id => id == 1;
        cluster[1].Campaign(cluster.Now);
        cluster.Settle();
        Assert.Equal("1: StateReplicate match=2 next=3", cluster[1].Status().Peers[0].ToString());
    }

    private static EntryId PreviousOf(Message append) => new(append.LogTerm, append.Index);

    private static Replica Lead(
        int size,
        Func<RaftConfig, RaftConfig>? adjust = null,
        long[]? terms = null,
        bool answers = true
    )
    {
        var voters = Enumerable.Range(1, size).Select(id => (long)id).ToArray();
        var leader = Replica.WithLog(1, voters, terms ?? [], adjust: adjust);
        leader.Campaign();
        for (var id = 2; id <= size; id++)
        {
            leader.Receive(Vote(id, 1, leader.Node.Term, granted: true));
        }

        Assert.Equal(RaftRole.Leader, leader.Role);
        for (var id = 2; answers && id <= size; id++)
        {
            leader.Receive(AppendAnswer(id, 1, leader.Node.Term, leader.LastIndex));
        }

        return leader;
    }

    private static PeerStatus PeerOf(Replica leader, long id) =>
        leader.Status.Peers.Single(peer => peer.Id.Value == id);

    private static void CommitWith3(Replica leader, string command)
    {
        leader.Propose(command);
        leader.Work();
        leader.Receive(AppendAnswer(3, 1, 1, leader.LastIndex));
    }

    // Time passes, and one follower alone answers the heartbeats.
    private static void Answer(Replica leader, long id, int ticks)
    {
        for (var tick = 0; tick < ticks; tick++)
        {
            leader.Tick();
            leader.Receive(Message.HeartbeatAnswer(new(id), new(1), 1, 0));
        }
    }

    private static Replica SendSnapshotTo2()
    {
        var leader = Lead(3);
        CommitWith3(leader, "a");
        CommitWith3(leader, "b");
        leader.Compact(Voters);
        leader.Node.ReportUnreachable(Two);
        leader.Propose("c");
        Assert.Equal(MessageType.MsgSnap, Assert.Single(leader.Work(), message => message.To == Two).Type);
        return leader;
    }
}
