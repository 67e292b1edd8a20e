using System.Buffers;
using Orleans.Raft.Core;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>A snapshot is acknowledged only when the replica has made it its state.</summary>
public sealed class SnapshotAcknowledgementTests
{
    private static readonly ReplicaId Learner = new(2);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_learner_has_caught_up_only_if_its_state_machine_takes_the_snapshot(bool isTaken)
    {
        var cluster = new MiniCluster(
            machine: silo => silo == 2 && !isTaken ? new RefusingMachine() : new SumMachine(),
            members: new ConfState { Voters = [new ReplicaId(1)], Learners = [Learner] }
        );
        cluster.Cut(2);
        for (var i = 0; i < 10; i++)
        {
            cluster.Finish(cluster.AddAsync(1, 1));
        }

        cluster.Compact(1);
        cluster.Passes = (_, _, _) => true;
        var learner = cluster.Silos[2].Replica!;
        cluster.TickUntil(() => learner.Fault is not null || cluster.Ask(2, node => node.Applied) > 0);

        var status = cluster.Ask(1, node => node.Status());
        var peer = status.Peers.Single(peer => peer.Id == Learner);
        Assert.Equal(isTaken, learner.Fault is null);

        // By these the planner gives a learner its vote.
        Assert.Equal(
            isTaken ? (ProgressState.Replicate, status.LastIndex) : (ProgressState.Probe, 0),
            (peer.State, peer.Match)
        );
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_replica_that_is_erased_before_it_has_switched_to_a_snapshot_leaves_no_rows(bool isRefused)
    {
        var cluster = new MiniCluster(
            machine: silo => silo == 2 && isRefused ? new RefusingMachine() : new SumMachine(),
            members: new ConfState { Voters = [new ReplicaId(1)], Learners = [Learner] }
        );
        var learner = cluster.Silos[2].Replica!;
        cluster.Finish(cluster.AddAsync(1, 1));
        cluster.TickUntil(() => cluster.Ask(2, node => node.Applied) > 0);
        cluster.Compact(2);
        cluster.Cut(2);
        for (var i = 0; i < 10; i++)
        {
            cluster.Finish(cluster.AddAsync(1, 1));
        }

        cluster.Compact(1);
        cluster.Passes = (_, _, _) => true;
        if (!isRefused)
        {
            // The log's record of the snapshot stays on its way.
            cluster.Disks[2].Hang();
        }

        cluster.TickUntil(() => isRefused ? learner.Fault is not null : cluster.Ask(2, node => node.Committed) > 10);
        var erasing = learner.EraseAsync();
        cluster.Settle();
        cluster.Disks[2].LetGo();
        await erasing;
        Assert.Empty(cluster.States[2].Generations);
    }

    private sealed class RefusingMachine : ISnapshotStateMachine
    {
        public ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command) => default;

        public ReadOnlyMemory<byte> Query(ReadOnlyMemory<byte> query) => default;

        public void Snapshot(IBufferWriter<byte> output) { }

        public void Restore(ReadOnlySequence<byte> snapshot) => throw new FormatException("of a newer version");
    }
}
