using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Snapshots wait for their turn on both silos, and keep to a rate while a silo is busy.</summary>
public sealed class SnapshotPermitTests
{
    private readonly MiniCluster _cluster = new(machine: _ => new MegabytesMachine());
    private readonly HashSet<Guid> _transfers = [];
    private readonly int _leader;
    private readonly int _absent;
    private int _partsWithRows;
    private SnapshotUrgency _urgency;

    public SnapshotPermitTests()
    {
        _absent = SnapshotTests.CutOffAndCompact(_cluster, out _leader);
        _cluster.Passes = (_, _, item) =>
        {
            if (item.Kind is ChannelItemKind.SnapshotPart)
            {
                var part = SnapshotCodec.ReadPart(item.Body);
                _transfers.Add(part.Id);
                _partsWithRows += part.Rows.IsEmpty ? 0 : 1;
                _urgency = part.Number == 0 ? (SnapshotUrgency)part.Urgency : _urgency;
            }

            return true;
        };
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_waiting_snapshot_neither_ends_nor_keeps_the_log_and_is_sent_once(bool atSender)
    {
        _cluster.MaxHeldEntries = 1_000;
        var queue = atSender ? _cluster.Traffic[_leader].Outgoing : _cluster.Traffic[_absent].Incoming;
        var others = Fill(queue, SnapshotUrgency.Repair);
        _cluster.TickUntil(() => queue.Count.Waiting == 1);
        for (var round = 0; round < 20; round++)
        {
            _cluster.Finish(_cluster.AddAsync(_leader, 1));
            Tick(200);
        }

        Assert.Equal(0, _cluster.Compact(_leader));
        Assert.Equal((0, SnapshotUrgency.Repair), (_partsWithRows, _urgency));

        others[0].Dispose();
        CatchUp();
        Assert.Single(_transfers);
        Assert.Equal(51, _cluster.Finish(_cluster.ReadAsync(_absent)));
        others[1].Dispose();
        AssertNoTickets();
    }

    [Fact]
    public void A_repair_does_not_wait_for_running_moves()
    {
        Fill(_cluster.Traffic[_leader].Outgoing, SnapshotUrgency.Move);
        Fill(_cluster.Traffic[_absent].Incoming, SnapshotUrgency.Move);
        CatchUp();
        Assert.Single(_transfers);
    }

    [Fact]
    public void A_leader_that_is_replaced_gives_its_turns_back()
    {
        var others = Fill(_cluster.Traffic[_leader].Outgoing, SnapshotUrgency.Repair);
        _cluster.TickUntil(() => _cluster.Traffic[_leader].Outgoing.Count.Waiting == 1);
        _cluster.Silos[_leader].Replica!.TransferAsync(new ReplicaId(6 - _leader - _absent));
        CatchUp();
        Array.ForEach(others, ticket => ticket.Dispose());
        AssertNoTickets();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_busy_silo_keeps_to_its_rate(bool atSender)
    {
        var traffic = _cluster.Traffic[atSender ? _leader : _absent];
        traffic.OnTick(new LogStoreStatus(), _cluster.Now - TimeSpan.FromSeconds(1));
        traffic.OnTick(new LogStoreStatus { LastSequence = 100 }, _cluster.Now);
        _cluster.TickUntil(() => _partsWithRows > 0);
        var start = _cluster.Now;
        CatchUp();

        // Three megabytes at one per second, less the last part and the burst.
        Assert.True(_cluster.Now - start > TimeSpan.FromSeconds(2), $"It took {_cluster.Now - start}.");
        Assert.Single(_transfers);
    }

    [Fact]
    public void The_rate_follows_the_log()
    {
        var traffic = new SnapshotTraffic(limit: 2, bytesPerSecond: 1_000);
        Assert.Equal(0, Wait(0, new LogStoreStatus()));
        Assert.Equal(0, Wait(10, new LogStoreStatus { LastSequence = 20 }));
        Assert.Equal(1, Wait(20, new LogStoreStatus { LastSequence = 2_000 }));
        Assert.Equal(0, Wait(30, new LogStoreStatus { LastSequence = 4_000 }, SnapshotUrgency.Outage));
        Assert.Equal(
            4,
            Wait(40, new LogStoreStatus { LastSequence = 4_001, OldestPendingAge = TimeSpan.FromSeconds(1) })
        );
        Assert.Equal(0, Wait(50, new LogStoreStatus { LastSequence = 4_001 }));

        double Wait(int second, LogStoreStatus status, SnapshotUrgency urgency = SnapshotUrgency.Move)
        {
            var now = TimeSpan.FromSeconds(second);
            traffic.OnTick(status, now);
            return Math.Round((traffic.Reserve(1_000, urgency, now) - now).TotalSeconds);
        }
    }

    [Fact]
    public void Parts_shrink_as_transfers_get_ahead_of_the_rate()
    {
        const int Least = SnapshotTransfer.PartBytes;
        var traffic = new SnapshotTraffic(limit: 2, bytesPerSecond: 1_000) { MaxPartBytes = 5 * Least };
        var now = TimeSpan.FromSeconds(1);
        traffic.OnTick(new LogStoreStatus(), TimeSpan.Zero);
        traffic.OnTick(new LogStoreStatus { LastSequence = 100 }, now);
        Assert.Equal(5 * Least, traffic.PartLimit(SnapshotUrgency.Move, now));

        traffic.Reserve(50, SnapshotUrgency.Move, now);
        Assert.Equal(3 * Least, traffic.PartLimit(SnapshotUrgency.Move, now));
        traffic.Reserve(5_000, SnapshotUrgency.Move, now);
        Assert.Equal(Least, traffic.PartLimit(SnapshotUrgency.Move, now));
        Assert.Equal(5 * Least, traffic.PartLimit(SnapshotUrgency.Outage, now));

        // A link that is too slow for the rate needs large parts.
        Assert.Equal(5 * Least, traffic.PartLimit(SnapshotUrgency.Move, now + TimeSpan.FromSeconds(6)));

        // An idle silo has no rate.
        now += TimeSpan.FromSeconds(1);
        traffic.OnTick(new LogStoreStatus { LastSequence = 100 }, now);
        Assert.Equal(5 * Least, traffic.PartLimit(SnapshotUrgency.Move, now));
    }

    [Fact]
    public void Turns_go_by_urgency_and_age_and_one_that_is_not_used_lapses()
    {
        var queue = new SnapshotQueue(limit: 1);
        var hanging = queue.Enter(SnapshotUrgency.Outage, TimeSpan.Zero);
        var oldMove = queue.Enter(SnapshotUrgency.Move, TimeSpan.Zero);
        var move = queue.Enter(SnapshotUrgency.Move, TimeSpan.FromMinutes(6));
        var repair = queue.Enter(SnapshotUrgency.Repair, TimeSpan.FromMinutes(7));
        var outage = queue.Enter(SnapshotUrgency.Outage, TimeSpan.FromMinutes(8));
        Assert.True(hanging.IsGranted);
        Assert.Equal((4, 1), queue.Count);

        queue.OnTick(TimeSpan.FromMinutes(8));
        Assert.True(outage.IsGranted);
        Assert.Equal((3, 1), queue.Count);
        outage.Dispose();
        Assert.Equal((true, true, false), (oldMove.IsGranted, repair.IsGranted, move.IsGranted));
        oldMove.Dispose();
        Assert.False(move.IsGranted);
        repair.Dispose();
        Assert.True(move.IsGranted);

        // A sender with older binaries does not ask.
        Assert.True(queue.Enter(SnapshotUrgency.None, TimeSpan.FromMinutes(8)).IsGranted);
    }

    [Fact]
    public void Urgency_follows_the_working_voters()
    {
        CatchUp();
        _cluster.TickUntil(() => Status().Peers.All(peer => peer.State == ProgressState.Replicate));
        var (learner, absent) = (new ReplicaId(4), new ReplicaId(_absent));
        Assert.Equal(SnapshotUrgency.Move, SnapshotPermits.Judge(Status(), learner, _ => true));
        Assert.Equal(SnapshotUrgency.Repair, SnapshotPermits.Judge(Status(), learner, id => id != absent));
        Assert.Equal(SnapshotUrgency.Outage, SnapshotPermits.Judge(Status(), absent, id => id == absent));

        RaftStatus Status() => _cluster.Ask(_leader, node => node.Status());
    }

    [Fact]
    public void Parts_grow_on_a_fast_link_and_shrink_on_a_slow_one()
    {
        const int Most = 2 << 20;
        Assert.Equal(1 << 20, SnapshotTransfer.FitPart(1 << 19, TimeSpan.Zero, Most));
        Assert.Equal(Most, SnapshotTransfer.FitPart(Most, TimeSpan.FromMilliseconds(100), Most));
        Assert.Equal(Most / 2, SnapshotTransfer.FitPart(Most, TimeSpan.FromMilliseconds(500), Most));
        Assert.Equal(SnapshotTransfer.PartBytes, SnapshotTransfer.FitPart(Most, TimeSpan.FromMinutes(1), Most));
    }

    [Theory]
    [InlineData("snapshot", false, 0, true)]
    [InlineData("replicate", true, 99, true)]
    [InlineData("replicate", true, 100, false)]
    [InlineData("probe", false, 0, false)]
    public void The_balancer_waits_for_a_replica_that_catches_up(string state, bool isActive, long match, bool waits) =>
        Assert.Equal(
            waits,
            LeaderBalancer.WouldCostSnapshot(
                [
                    new PeerReport
                    {
                        State = state,
                        IsActive = isActive,
                        Match = match,
                    },
                ],
                compacted: 100
            )
        );

    private SnapshotQueue.Ticket[] Fill(SnapshotQueue queue, SnapshotUrgency urgency) =>
        [queue.Enter(urgency, _cluster.Now), queue.Enter(urgency, _cluster.Now)];

    private void Tick(int count)
    {
        for (var tick = 0; tick < count; tick++)
        {
            _cluster.Tick();
        }
    }

    private void CatchUp() =>
        _cluster.TickUntil(() =>
            _cluster.Ask(_absent, node => node.Applied) >= _cluster.Ask(_leader, node => node.Applied)
        );

    private void AssertNoTickets() =>
        Assert.All(_cluster.Traffic, traffic =>
            Assert.Equal(((0, 0), (0, 0)), (traffic.Outgoing.Count, traffic.Incoming.Count))
        );

    // Thirty rows of 100 KB.
    private sealed class MegabytesMachine : IStoredStateMachine
    {
        private readonly StoredSumMachine _inner = new();

        public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
        {
            rows.Put([2, (byte)(position.Index % 30)], new byte[100_000]);
            return _inner.Apply(rows, position, command);
        }

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) => _inner.Query(rows, query);
    }
}
