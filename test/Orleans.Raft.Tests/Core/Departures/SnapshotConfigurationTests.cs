using Orleans.Raft.Core;
using Xunit;

namespace Orleans.Raft.Tests.Core.Departures;

/// <summary>
/// A snapshot arrives while the host is still applying a configuration change from before it. Applied to the snapshot's
/// configuration that change gives one that never was, and the replica would count votes in it.
/// </summary>
public sealed class SnapshotConfigurationTests
{
    private static readonly ReplicaId Leader = new(1);
    private static readonly ReplicaId Self = new(2);
    private static readonly ReplicaId Newcomer = new(3);

    [Fact]
    public void A_change_from_before_a_snapshot_is_applied_to_the_configuration_before_it()
    {
        var log = new MemoryLogStorage(ConfState.Of([Leader, Self]));
        var change = new ConfChangeV2 { Changes = [new ConfChangeSingle(ConfChangeType.AddLearnerNode, Newcomer)] };
        var node = new RaftNode(new RaftConfig { Id = Self, AsyncStorageWrites = true }, log);
        var entry = new Entry(1, 1, EntryType.EntryConfChangeV2, ConfChangeCodec.Encode(change));
        node.Step(
            new Message
            {
                Type = MessageType.MsgApp,
                From = Leader,
                To = Self,
                Term = 1,
                Commit = 1,
                Entries = [entry],
            },
            TimeSpan.Zero
        );
        Store(node, log);
        var apply = Assert.Single(node.Ready().Messages, m => m.To == ReplicaId.ApplyThread);

        // Since then the learner became a voter; the change is still with the apply thread.
        var snapshot = new Snapshot(new EntryId(1, 5), ConfState.Of([Leader, Self, Newcomer]), default);
        node.Step(
            new Message
            {
                Type = MessageType.MsgSnap,
                From = Leader,
                To = Self,
                Term = 1,
                Snapshot = snapshot,
            },
            TimeSpan.Zero
        );
        var applied = node.ApplyConfChange(change);
        Assert.Equal(new ConfState { Voters = [Leader, Self], Learners = [Newcomer] }, applied);

        Store(node, log);
        Assert.Equal(snapshot.ConfState, node.Status().ConfState);

        // The snapshot has overtaken it, so the report is old news.
        node.Step(Assert.Single(apply.Responses), TimeSpan.Zero);
        Assert.Equal(5, node.Applied);
        Assert.False(node.IsFaulted, node.Fault?.ToString());
    }

    /// <summary>Its own write reports it, and no later one; a report that comes again changes nothing.</summary>
    [Fact]
    public void A_snapshot_sets_the_configuration_once_however_often_it_is_reported()
    {
        var log = new MemoryLogStorage(ConfState.Of([Leader, Self]));
        var node = new RaftNode(new RaftConfig { Id = Self, AsyncStorageWrites = true }, log);
        var change = new ConfChangeV2 { Changes = [new ConfChangeSingle(ConfChangeType.AddLearnerNode, Newcomer)] };
        var entry = new Entry(1, 6, EntryType.EntryConfChangeV2, ConfChangeCodec.Encode(change));
        var snapshot = new Snapshot(new EntryId(1, 5), ConfState.Of([Leader, Self]), default);
        Message[] inputs =
        [
            Message.InstallSnapshot(Leader, Self, 1, snapshot),
            Message.Append(Leader, Self, 1, new EntryId(1, 5), 5, [entry]),
            Message.Heartbeat(Leader, Self, 1, 6, 1),
        ];
        var writes = inputs
            .Select(input =>
            {
                node.Step(input, TimeSpan.Zero);
                return Assert.Single(node.Ready().Messages, m => m.To == ReplicaId.AppendThread);
            })
            .ToList();
        Assert.Equal(
            [true, false, false],
            writes.Select(write => write.Responses.Any(response => response.Snapshot is not null))
        );

        Finish(node, log, writes[0]);
        Finish(node, log, writes[1]);
        Assert.Contains(node.Ready().Messages, m => m.To == ReplicaId.ApplyThread);
        var applied = node.ApplyConfChange(change);
        Finish(node, log, writes[2]);
        node.Step(writes[0].Responses.Single(response => response.Snapshot is not null), TimeSpan.Zero);
        Assert.Equal(Newcomer, Assert.Single(applied.Learners));
        Assert.Equal(applied, node.Status().ConfState);
    }

    [Fact]
    public void A_newer_snapshot_that_comes_while_one_is_written_is_written_too()
    {
        var log = new MemoryLogStorage(ConfState.Of([Leader, Self]));
        var node = new RaftNode(new RaftConfig { Id = Self, AsyncStorageWrites = true }, log);
        node.Step(
            Message.InstallSnapshot(
                Leader,
                Self,
                1,
                new Snapshot(new EntryId(1, 5), ConfState.Of([Leader, Self]), default)
            ),
            TimeSpan.Zero
        );
        var first = Assert.Single(node.Ready().Messages, m => m.To == ReplicaId.AppendThread);
        node.Step(
            Message.InstallSnapshot(
                Leader,
                Self,
                1,
                new Snapshot(new EntryId(1, 9), ConfState.Of([Leader, Self]), default)
            ),
            TimeSpan.Zero
        );
        Finish(node, log, first);
        Assert.Equal(5, node.Applied);
        Store(node, log);
        Assert.Equal((9, 9), (node.Applied, log.LastIndex));
    }

    private static void Store(RaftNode node, MemoryLogStorage log) =>
        Finish(node, log, Assert.Single(node.Ready().Messages, m => m.To == ReplicaId.AppendThread));

    private static void Finish(RaftNode node, MemoryLogStorage log, Message append)
    {
        if (append.Snapshot is { } snapshot)
        {
            log.ApplySnapshot(snapshot);
        }

        log.Append(append.Entries);
        foreach (var response in append.Responses.Where(m => m.To == Self))
        {
            node.Step(response, TimeSpan.Zero);
        }

        Assert.Null(node.Fault);
    }
}
