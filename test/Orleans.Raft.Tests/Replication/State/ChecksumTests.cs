using System.Buffers;
using Orleans.Raft.Replication;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

public sealed class ChecksumTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Every_replica_looks_at_its_state_at_the_checksum_entry_whatever_follows_in_the_same_batch(bool isStored)
    {
        var cluster = new MiniCluster(isStored);
        cluster.Finish(cluster.AddAsync(1, 5));
        cluster.TickUntil(() => cluster.Leader is not null);
        var leader = cluster.Leader!.Value;

        // The others are cut off meanwhile, so that they get everything at once.
        cluster.Passes = (_, _, _) => false;
        var first = Guid.NewGuid();
        var second = Guid.NewGuid();
        var before = cluster.AddAsync(leader, 1);
        Mark(cluster, leader, first);
        var between = cluster.AddAsync(leader, 2);
        cluster.Settle();
        Mark(cluster, leader, second);
        cluster.Passes = (_, _, _) => true;
        Assert.Equal(8, Math.Max(cluster.Finish(before), cluster.Finish(between)));
        cluster.TickUntil(() =>
            Enumerable.Range(1, 3).All(silo => cluster.Silos[silo].Replica!.ChecksumAsync(second).IsCompleted)
        );

        foreach (var mark in (Guid[])[first, second])
        {
            var checksums = Enumerable
                .Range(1, 3)
                .Select(silo => cluster.Finish(cluster.Silos[silo].Replica!.ChecksumAsync(mark)))
                .Distinct()
                .ToArray();
            Assert.Equal(64, Assert.Single(checksums).Sha256!.Length);
        }

        Assert.NotEqual(
            cluster.Finish(cluster.Silos[1].Replica!.ChecksumAsync(first)).Sha256,
            cluster.Finish(cluster.Silos[1].Replica!.ChecksumAsync(second)).Sha256
        );
        Assert.Equal(8, cluster.Finish(cluster.ReadAsync(leader)));
    }

    [Fact]
    public void A_state_machine_that_cannot_write_its_state_out_fails_the_asker_and_not_the_group()
    {
        var cluster = new MiniCluster(machine: _ => new UnwritableMachine(new NotSupportedException("too large")));
        cluster.Finish(cluster.AddAsync(1, 5));
        cluster.TickUntil(() => cluster.Leader is not null);
        var mark = Guid.NewGuid();
        Mark(cluster, cluster.Leader!.Value, mark);
        Assert.Equal(6, cluster.Finish(cluster.AddAsync(1, 1)));
        cluster.TickUntil(() =>
            Enumerable.Range(1, 3).All(silo => cluster.Silos[silo].Replica!.ChecksumAsync(mark).IsFaulted)
        );
        Assert.All(Enumerable.Range(1, 3), silo => Assert.Null(cluster.Silos[silo].Replica!.Fault));
    }

    [Theory]
    [InlineData(typeof(NotSupportedException))]
    [InlineData(typeof(IOException))]
    public void A_state_that_cannot_be_saved_stops_no_replica(Type reason)
    {
        var cluster = new MiniCluster(machine: _ => new UnwritableMachine(
            (Exception)Activator.CreateInstance(reason, "too large")!
        ));
        cluster.Finish(cluster.AddAsync(1, 5));
        cluster.TickUntil(() => Enumerable.Range(1, 3).All(silo => cluster.Ask(silo, node => node.Applied) > 0));
        Assert.All(Enumerable.Range(1, 3), silo =>
            Assert.False(cluster.Finish(cluster.Silos[silo].Replica!.SaveAsync()))
        );
        Assert.Equal(6, cluster.Finish(cluster.AddAsync(1, 1)));
    }

    private static void Mark(MiniCluster cluster, int leader, Guid mark)
    {
        var marking = cluster.Silos[leader].Replica!.ProposeChecksumAsync(mark);
        cluster.Settle();
        Assert.True(marking.IsCompletedSuccessfully && marking.Result.IsAccepted);
    }

    private sealed class UnwritableMachine(Exception reason) : ISnapshotStateMachine
    {
        private readonly SumMachine _inner = new();

        public ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command) =>
            _inner.Apply(position, command);

        public ReadOnlyMemory<byte> Query(ReadOnlyMemory<byte> query) => _inner.Query(query);

        public void Snapshot(IBufferWriter<byte> output) => throw reason;

        public void Restore(ReadOnlySequence<byte> snapshot) => _inner.Restore(snapshot);
    }
}
