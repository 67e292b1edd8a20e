using System.Buffers;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

public sealed class SnapshotTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_follower_that_needs_what_was_cut_gets_a_snapshot_and_goes_on(bool isStored)
    {
        var cluster = new MiniCluster(isStored);
        var absent = CutOffAndCompact(cluster, out var leader);
        cluster.Passes = (_, _, _) => true;
        cluster.TickUntil(() => cluster.Ask(absent, node => node.Applied) >= cluster.Ask(leader, node => node.Applied));
        Assert.Equal(31, cluster.Finish(cluster.ReadAsync(absent)));
        Assert.Equal(32, cluster.Finish(cluster.AddAsync(absent, 1)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Sessions_travel_with_the_snapshot_so_that_a_repeat_is_not_applied_by_who_got_it(bool isStored)
    {
        var cluster = new MiniCluster(isStored);
        byte[]? batch = null;
        cluster.Finish(cluster.AddAsync(1, 0));
        cluster.TickUntil(() => cluster.Leader is not null);
        var leader = cluster.Leader!.Value;
        var writer = leader % 3 + 1;
        cluster.Passes = (_, _, item) =>
        {
            if (item.Kind == ChannelItemKind.Propose && CommandCodec.Decode(item.Body).Registration is null)
            {
                batch = item.Body.ToArray();
            }

            return true;
        };
        cluster.Finish(cluster.AddAsync(writer, 1));
        var repeat = batch!;
        var absent = CutOffAndCompact(cluster, out leader, sum: 1);
        cluster.Passes = (_, _, _) => true;
        cluster.TickUntil(() => cluster.Ask(absent, node => node.Applied) >= cluster.Ask(leader, node => node.Applied));

        // The one that got the snapshot becomes leader and is sent the command again.
        cluster.Ask(absent, node => node.Campaign(TimeSpan.FromHours(2)));
        cluster.TickUntil(() => cluster.Leader is not null);
        cluster.Silos[cluster.Leader!.Value].Replica!.Post(new ReplicaWork(ReplicaWorkKind.Propose, Data: repeat));
        cluster.Settle();
        for (var silo = 1; silo <= 3; silo++)
        {
            Assert.Equal(31, cluster.Finish(cluster.ReadAsync(silo)));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_restarted_replica_starts_from_its_saved_state_and_applies_only_what_follows(bool isStored)
    {
        var cluster = new MiniCluster(isStored);
        for (var i = 0; i < 20; i++)
        {
            cluster.Finish(cluster.AddAsync(1, 1));
        }

        for (var silo = 1; silo <= 3; silo++)
        {
            cluster.Compact(silo);
        }

        cluster.Finish(cluster.AddAsync(2, 1));
        for (var silo = 1; silo <= 3; silo++)
        {
            cluster.Restart(silo);
        }

        Assert.Equal(21, cluster.Finish(cluster.ReadAsync(3)));
        if (!isStored)
        {
            Assert.InRange(cluster.Machines[1].Applied, 0, 3);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_log_of_few_large_entries_is_cut_before_it_fills_the_disk(bool isStored)
    {
        var cluster = new MiniCluster(isStored);
        var command = new byte[12_000];
        for (var i = 0; i < 5; i++)
        {
            cluster.Finish(cluster.Silos[1].Client.ProposeAsync(command, CancellationToken.None));
        }

        var replica = cluster.Silos[1].Replica!;
        Assert.False(replica.IsCutDue(10_000));
        cluster.Finish(cluster.Silos[1].Client.ProposeAsync(command, CancellationToken.None));
        cluster.TickUntil(() => replica.IsCutDue(10_000));

        // Two entries are to be kept for the others; these are too large for that.
        cluster.Compact(1);
        cluster.TickUntil(() => cluster.Stores[1].GetStatus().LiveBytes < 16 << 10);
        Assert.False(replica.IsCutDue(10_000));
    }

    [Fact]
    public void A_state_that_cannot_be_restored_stops_its_replica_and_not_the_start_of_the_silo()
    {
        var restores = true;
        var cluster = new MiniCluster(machine: _ => new LargeMachine(() => restores));
        cluster.Finish(cluster.AddAsync(1, 1));
        cluster.Compact(1);
        restores = false;
        cluster.Restart(1);
        Assert.Contains("saved state can't be read", cluster.Silos[1].Replica!.Fault, StringComparison.Ordinal);
        Assert.Equal(3, cluster.Finish(cluster.AddAsync(2, 2)));

        // Nothing of it is lost.
        restores = true;
        cluster.Restart(1);
        cluster.TickUntil(() => cluster.Ask(1, node => node.Applied) == cluster.Ask(2, node => node.Applied));
        Assert.Equal(3, SumMachine.Number(cluster.Finish(cluster.Silos[1].Replica!.QueryAsync(default))));
    }

    [Fact]
    public void A_group_that_never_sleeps_keeps_nothing_of_each_cut_of_its_log()
    {
        var cluster = new MiniCluster(isStored: true);
        for (var i = 0; i < 50; i++)
        {
            cluster.Finish(cluster.AddAsync(1, 1));
            cluster.Compact(1);
        }

        Assert.InRange(cluster.AppendsOf(1).SpareCount, 1, 10);
    }

    [Fact]
    public void A_snapshot_whose_rows_cannot_be_read_does_not_keep_the_state_store_open()
    {
        var view = new DamagedView();
        Assert.Throws<CorruptionException>(() =>
            new SnapshotTransfer(
                view,
                new Message { Type = MessageType.MsgSnap, To = new ReplicaId(2) },
                new PartRetryPolicy(10, 0)
            )
        );
        Assert.True(view.IsDisposed);
    }

    [Fact]
    public void A_log_with_entries_that_cannot_be_read_is_cut_without_a_tail()
    {
        var cluster = new MiniCluster(isStored: true);
        cluster.Finish(cluster.AddAsync(1, 1));
        cluster.Compact(1);
        var log = cluster.Stores[1];
        Assert.NotEqual(0, log.GetStatus().LiveBytes);
        cluster.Silos[1].Replica!.PostCompact(keepsTail: false);
        cluster.TickUntil(() => log.GetStatus().LiveBytes == 0);
    }

    [Fact]
    public void A_snapshot_whose_parts_get_lost_arrives_all_the_same()
    {
        var cluster = new MiniCluster();
        var absent = CutOffAndCompact(cluster, out var leader);
        var seen = 0;
        cluster.Passes = (_, _, item) =>
            item.Kind is not (ChannelItemKind.SnapshotPart or ChannelItemKind.SnapshotPartAnswer) || seen++ % 3 == 2;
        cluster.TickUntil(() => cluster.Ask(absent, node => node.Applied) >= cluster.Ask(leader, node => node.Applied));
        Assert.Equal(31, cluster.Finish(cluster.ReadAsync(absent)));
        Assert.True(seen > 2);
    }

    // Twelve are more than a silo is waited for that says nothing while copies go out once a timeout; two hundred are more
    // than it is waited for at all.
    [Theory]
    [InlineData(12)]
    [InlineData(200)]
    public void A_snapshot_that_its_receiver_is_still_storing_is_not_begun_anew(int electionTimeouts)
    {
        var cluster = new MiniCluster(machine: _ => new LargeMachine());
        var absent = CutOffAndCompact(cluster, out var leader);
        var disk = cluster.LateStates[absent];
        var transfers = new HashSet<Guid>();
        var isStored = false;
        cluster.Passes = (_, _, item) =>
        {
            if (item.Kind == ChannelItemKind.SnapshotPart)
            {
                var part = SnapshotCodec.ReadPart(item.Body);
                transfers.Add(part.Id);
                disk.IsLate = part.IsLast && !isStored;
            }

            return true;
        };
        cluster.TickUntil(() => disk.IsLate);
        for (var tick = 0; tick < electionTimeouts * 10; tick++)
        {
            cluster.Tick();
        }

        isStored = true;
        disk.IsLate = false;
        disk.LetGo();
        cluster.TickUntil(() => cluster.Ask(absent, node => node.Applied) >= cluster.Ask(leader, node => node.Applied));
        Assert.Single(transfers);
        Assert.Equal(31, cluster.Finish(cluster.ReadAsync(absent)));
    }

    [Fact]
    public void A_snapshot_gets_over_a_link_that_needs_more_than_an_election_timeout_for_each_part()
    {
        var cluster = new MiniCluster(machine: _ => new GrowingMachine());
        var absent = CutOffAndCompact(cluster, out var leader);
        var link = new SlowLink(200) { Arrives = item => cluster.Receive(leader, absent, item) };
        var transfers = new HashSet<Guid>();
        cluster.Refuses = (_, _, frame) =>
            frame.Item.Kind == ChannelItemKind.SnapshotPart && !link.Channel.TrySend(frame);
        cluster.Passes = (_, _, item) =>
        {
            if (item.Kind != ChannelItemKind.SnapshotPart)
            {
                return true;
            }

            transfers.Add(SnapshotCodec.ReadPart(item.Body).Id);
            return false;
        };
        for (var tick = 0; tick < 1_000 && cluster.Ask(absent, node => node.Applied) < 30; tick++)
        {
            // The channel is one of silos with an election timeout of a second, which has ten ticks here.
            link.Run(100);
            cluster.Tick();
        }

        Assert.Equal(31, cluster.Finish(cluster.ReadAsync(absent)));
        Assert.Single(transfers);
        Assert.InRange(link.Bytes, 30 * GrowingMachine.RowBytes, 33 * GrowingMachine.RowBytes);
    }

    [Fact]
    public void A_snapshot_that_was_changed_on_the_way_is_refused_and_sent_again()
    {
        var cluster = new MiniCluster();
        var absent = CutOffAndCompact(cluster, out var leader);
        var hasChanged = false;
        cluster.Changes = item =>
        {
            if (hasChanged || item.Kind != ChannelItemKind.SnapshotPart)
            {
                return item;
            }

            hasChanged = true;
            var part = SnapshotCodec.ReadPart(item.Body);
            var rows = part.Rows.SetItem(0, (part.Rows[0].Key, new byte[] { 99 }));
            return item with { Body = SnapshotCodec.Encode(part with { Rows = rows }) };
        };
        cluster.Passes = (_, _, _) => true;
        cluster.TickUntil(() => cluster.Ask(absent, node => node.Applied) >= cluster.Ask(leader, node => node.Applied));
        Assert.True(hasChanged);
        Assert.Equal(31, cluster.Finish(cluster.ReadAsync(absent)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void What_follows_a_snapshot_is_not_cut_while_it_is_on_its_way(bool isStored)
    {
        var cluster = new MiniCluster(isStored);
        var absent = CutOffAndCompact(cluster, out var leader);
        var replica = cluster.Silos[leader].Replica!;
        var transfers = new HashSet<Guid>();
        var arrives = false;
        cluster.Passes = (_, _, item) =>
        {
            if (item.Kind == ChannelItemKind.SnapshotPart)
            {
                transfers.Add(SnapshotCodec.ReadPart(item.Body).Id);
                return arrives;
            }

            return true;
        };
        cluster.TickUntil(() => transfers.Count > 0);
        for (var i = 0; i < 20; i++)
        {
            cluster.Finish(cluster.AddAsync(leader, 1));
        }

        cluster.Finish(replica.SaveAsync());
        replica.PostCompact();
        cluster.Settle();

        // Were it cut, the receiver would need another snapshot as soon as it had this one.
        arrives = true;
        cluster.TickUntil(() => cluster.Ask(absent, node => node.Applied) >= cluster.Ask(leader, node => node.Applied));
        Assert.Single(transfers);
        Assert.Equal(51, cluster.Finish(cluster.ReadAsync(absent)));
        Assert.InRange(cluster.Compact(leader), -100, 0);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void What_follows_a_snapshot_is_kept_after_its_arrival_while_its_receiver_comes_closer(bool isStored)
    {
        var cluster = new MiniCluster(isStored);
        var absent = CutOffAndCompact(cluster, out var leader);
        var replica = cluster.Silos[leader].Replica!;
        var transfers = new HashSet<Guid>();
        var (arrives, isSlow) = (false, true);
        cluster.Passes = (_, to, item) =>
        {
            if (item.Kind == ChannelItemKind.SnapshotPart)
            {
                transfers.Add(SnapshotCodec.ReadPart(item.Body).Id);
                return arrives;
            }

            return !isSlow
                || to != absent
                || item.Kind != ChannelItemKind.Message
                || item.ReadMessage().Entries.Count == 0;
        };
        cluster.TickUntil(() => transfers.Count > 0);
        for (var i = 0; i < 20; i++)
        {
            cluster.Finish(cluster.AddAsync(leader, 1));
        }

        // The snapshot is there, and the log that was written meanwhile takes its time.
        arrives = true;
        cluster.TickUntil(() => cluster.Ask(absent, node => node.Applied) > 30);
        Assert.True(IsLogKept());
        Assert.True(IsLogKept(), "A compaction that follows at once must not judge the receiver.");
        isSlow = false;
        cluster.TickUntil(() => cluster.Ask(absent, node => node.Applied) == cluster.Ask(leader, node => node.Applied));
        Assert.Single(transfers);

        // Nor is it kept for ever: who comes no closer would do no better with more of it.
        isSlow = true;
        for (var i = 0; i < 50; i++)
        {
            cluster.Finish(cluster.AddAsync(leader, 1));
        }

        cluster.Advance(TimeSpan.FromSeconds(2));
        Assert.False(IsLogKept());

        bool IsLogKept()
        {
            cluster.Finish(replica.SaveAsync());
            replica.PostCompact();
            cluster.Settle();
            return replica.CompactableEntries > 0;
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_snapshot_for_a_silo_that_falls_silent_is_given_up_and_keeps_the_log_no_longer(bool isStored)
    {
        var cluster = new MiniCluster(isStored);
        var absent = CutOffAndCompact(cluster, out var leader);
        var hasBegun = false;
        cluster.Passes = (_, _, item) =>
        {
            hasBegun |= item.Kind == ChannelItemKind.SnapshotPart;
            return item.Kind != ChannelItemKind.SnapshotPart;
        };
        cluster.TickUntil(() => hasBegun);
        cluster.Lose(absent);
        for (var i = 0; i < 20; i++)
        {
            cluster.Finish(cluster.AddAsync(leader, 1));
        }

        var replica = cluster.Silos[leader].Replica!;
        cluster.Finish(replica.SaveAsync());
        Assert.True(IsLogKept(), "what follows the snapshot was cut although it was on its way");
        cluster.TickUntil(() => !IsLogKept());

        // Once it answers again it gets another one.
        cluster.Find(absent);
        cluster.TickUntil(() => cluster.Ask(absent, node => node.Applied) >= cluster.Ask(leader, node => node.Applied));
        Assert.Equal(51, cluster.Finish(cluster.ReadAsync(absent)));

        bool IsLogKept()
        {
            replica.PostCompact();
            cluster.Settle();
            return replica.CompactableEntries > 0;
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_snapshot_that_its_leader_did_not_finish_is_forgotten_when_the_log_has_brought_the_rest(
        bool receiverLeads
    )
    {
        var cluster = new MiniCluster(sleepAfterTicks: 20, machine: _ => new LargeMachine());
        cluster.Finish(cluster.AddAsync(1, 1));
        cluster.TickUntil(() => cluster.Leader is not null);
        var leader = cluster.Leader!.Value;
        var absent = (leader % 3) + 1;
        cluster.Cut(absent);
        for (var i = 0; i < 30; i++)
        {
            cluster.Finish(cluster.AddAsync(leader, 1));
        }

        // Only the leader has cut its log, and it dies after the first part.
        cluster.Compact(leader);
        var parts = 0;
        cluster.Passes = (_, _, item) => item.Kind != ChannelItemKind.SnapshotPart || parts++ < 2;
        cluster.TickUntil(() => parts > 2);
        cluster.Lose(leader);
        cluster.TickUntil(() => cluster.Ask(absent, node => node.Applied) > 30);
        cluster.Find(leader);
        if (receiverLeads)
        {
            cluster.Silos[6 - leader - absent].Replica!.TransferAsync(new ReplicaId(absent));
            cluster.TickUntil(() => cluster.Leader == absent);
        }

        cluster.TickUntil(() => cluster.IsAsleep);
    }

    [Theory]
    [InlineData("the sender dies")]
    [InlineData("the receiver stops")]
    [InlineData("the receiver faults")]
    public void What_came_of_a_snapshot_that_nobody_finishes_leaves_the_disk_though_the_group_never_sleeps(string end)
    {
        var cluster = new MiniCluster(machine: _ => new LargeMachine());
        cluster.Finish(cluster.AddAsync(1, 1));
        cluster.TickUntil(() => cluster.Leader is not null);
        var leader = cluster.Leader!.Value;
        var absent = (leader % 3) + 1;
        cluster.Cut(absent);
        for (var i = 0; i < 30; i++)
        {
            cluster.Finish(cluster.AddAsync(leader, 1));
        }

        cluster.Compact(leader);
        var parts = 0;
        cluster.Passes = (_, _, item) => item.Kind != ChannelItemKind.SnapshotPart || parts++ < 2;
        cluster.TickUntil(() => parts > 2);
        Assert.Single(cluster.States[absent].Generations);
        switch (end)
        {
            case "the receiver stops":
                cluster.Silos[absent].Replica!.PostStop();
                break;
            case "the receiver faults":
                cluster.Silos[absent].Replica!.PostFault(end);
                break;
            default:
                // The next leader has the log that it lacks.
                cluster.Lose(leader);
                break;
        }

        cluster.TickUntil(() => cluster.States[absent].Generations.Count == 0);
    }

    [Theory]
    [InlineData(1, true)]
    [InlineData(2, false)]
    public async Task The_array_of_a_part_is_used_again_only_if_no_copy_of_it_can_wait_in_a_channel(
        int copies,
        bool isUsed
    )
    {
        var store = new MemoryStateStore();
        var applied = new AppliedState(new EntryId(1, 5), ConfState.Of([new ReplicaId(1)]));
        var batch = new StateBatch(store, 1) { Applied = applied };
        for (byte i = 0; i < 4; i++)
        {
            batch.Put([StateKeys.User, i], new byte[i == 0 ? 250_000 : 200_000]);
        }

        await store.WriteAsync(batch);
        var message = new Message
        {
            Type = MessageType.MsgSnap,
            Snapshot = new(applied.Position, applied.ConfState, default),
        };
        using var transfer = new SnapshotTransfer(store.OpenView(1), message, new(10, 0));
        var first = transfer.Part;
        for (var part = 0; part < 2; part++)
        {
            transfer.Copies = copies;
            await transfer.ReadAhead();
            transfer.Next();
        }

        Assert.Equal(isUsed, first.Array == transfer.Part.Array);
        Assert.Equal(2, SnapshotCodec.ReadPart(transfer.Part).Number);
    }

    /// <summary>Cuts a follower off and its leader's log, after thirty more commands that add 1.</summary>
    internal static int CutOffAndCompact(MiniCluster cluster, out int leader, int sum = 0)
    {
        cluster.Finish(cluster.AddAsync(1, 1 - sum));
        cluster.TickUntil(() => cluster.Leader is not null);
        var first = leader = cluster.Leader!.Value;
        var absent = first % 3 + 1;
        cluster.Passes = (from, to, _) => from != absent && to != absent;
        for (var i = 0; i < 30; i++)
        {
            cluster.Finish(cluster.AddAsync(first, 1));
        }

        for (var silo = 1; silo <= 3; silo++)
        {
            if (silo != absent)
            {
                Assert.InRange(cluster.Compact(silo), -100, 0);
            }
        }

        return absent;
    }

    private sealed class DamagedView : IStateView
    {
        public bool IsDisposed { get; private set; }

        public AppliedState Applied => AppliedState.None;

        public byte[]? Get(ReadOnlySpan<byte> key) => null;

        public IEnumerable<StateRow> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to)
        {
            yield return new StateRow([1], [1]);
            throw new CorruptionException("000009.sst", 0, "rows", "something else");
        }

        public void Dispose() => IsDisposed = true;
    }

    // Each command adds a row that fills a part.
    private sealed class GrowingMachine : IStoredStateMachine
    {
        public const int RowBytes = 250_000;

        private readonly StoredSumMachine _inner = new();

        public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
        {
            rows.Put([2, (byte)position.Index], new byte[RowBytes]);
            return _inner.Apply(rows, position, command);
        }

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) => _inner.Query(rows, query);
    }

    // Its snapshot takes more than one part.
    private sealed class LargeMachine(Func<bool>? restores = null) : ISnapshotStateMachine
    {
        private readonly SumMachine _inner = new();

        public ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command) =>
            _inner.Apply(position, command);

        public ReadOnlyMemory<byte> Query(ReadOnlyMemory<byte> query) => _inner.Query(query);

        public void Snapshot(IBufferWriter<byte> output)
        {
            _inner.Snapshot(output);
            output.Write(new byte[3 << 20]);
        }

        public void Restore(ReadOnlySequence<byte> snapshot)
        {
            if (restores?.Invoke() == false)
            {
                throw new NotSupportedException("an earlier version's state");
            }

            _inner.Restore(snapshot.Slice(0, 8));
        }
    }
}
