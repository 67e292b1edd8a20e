using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Rows that have to come from a disk, which answers when the test lets it.</summary>
public sealed class ColdRowPrefetcherTests
{
    private const int Hot = 1;

    private readonly MiniCluster _cluster = new(machine: static _ => new Counters());

    [Fact]
    public void A_read_that_waits_for_the_disk_holds_up_neither_other_requests_nor_heartbeats()
    {
        var leader = LeaderWithColdRows();
        var term = _cluster.Ask(leader, static node => node.Term);
        var cold = _cluster.Silos[leader].Client.ReadAsync(SumMachine.Bytes(7), default);
        _cluster.TickUntil(() => _cluster.LateStates[leader].Aside.Count == 1);

        Assert.Equal(2, _cluster.Finish(_cluster.AddAsync(leader, Hot)));
        Assert.Equal(2, _cluster.Finish(_cluster.ReadAsync(leader)));
        for (var tick = 0; tick < 15; tick++)
        {
            _cluster.Tick();
        }

        Assert.False(cold.IsCompleted);
        Assert.Equal((leader, term), (_cluster.Leader, _cluster.Ask(leader, static node => node.Term)));
        _cluster.LateStates[leader].Aside.Dequeue()();
        Assert.Equal(0, SumMachine.Number(_cluster.Finish(cold)));
    }

    [Fact]
    public void The_rows_of_several_entries_are_loaded_at_once_and_the_entries_applied_in_order()
    {
        var leader = LeaderWithColdRows();
        var (disk, replica) = (_cluster.LateStates[leader], _cluster.Silos[leader].Replica!);
        var writes = new List<Task<long>>();
        foreach (var row in (int[])[7, 8, 7])
        {
            writes.Add(_cluster.AddAsync(leader, row));
            _cluster.TickUntil(() => disk.Aside.Count == writes.Count);
        }

        var applied = _cluster.Ask(leader, static node => node.Applied);
        var reads = disk.Aside.ToArray();
        reads[2]();
        reads[1]();
        _cluster.Tick();
        Assert.Equal(applied, _cluster.Ask(leader, static node => node.Applied));
        Assert.Null(replica.WhyNotReady(GroupRuntime.ReadyLag));

        reads[0]();
        Assert.Equal([1, 1, 2], _cluster.Finish(Task.WhenAll(writes)));
    }

    [Fact]
    public void Each_row_is_read_once_and_the_rows_of_an_entry_in_batches()
    {
        var leader = LeaderWithColdRows();
        _cluster.Finish(_cluster.AddAsync(leader, Hot));
        var disk = _cluster.LateStates[leader];
        disk.RowsPerRead = 4;
        disk.Read.Clear();
        var writes = Task.WhenAll(Enumerable.Range(10, 9).Select(row => _cluster.AddAsync(leader, row)).ToArray());

        var batches = 0;
        _cluster.TickUntil(() =>
        {
            for (; disk.Aside.TryDequeue(out var read); batches++)
            {
                read();
            }

            return writes.IsCompleted;
        });

        // The first command leaves alone.
        Assert.InRange(batches, 3, 4);
        Assert.Equal(2, _cluster.Finish(_cluster.ReadAsync(leader)));
        Assert.Equal([Hot, .. Enumerable.Range(10, 9)], disk.Read.Select(static key => (int)key[1]).Order());
    }

    [Fact]
    public void A_loaded_row_is_not_used_after_a_command_has_changed_it()
    {
        var loaded = new PrefetchedRowHandoff();
        var (changed, unchanged) = (loaded.Expect([1]), loaded.Expect([2]));
        loaded.OnChanged([1]);
        changed.OnRead([10]);
        unchanged.OnRead([20]);

        Assert.False(loaded.TryTake([1], out _));
        Assert.True(loaded.TryTake([2], out var row));
        Assert.Equal([20], row!);
    }

    [Fact]
    public void A_replica_whose_rows_never_come_is_not_ready_and_counts_as_behind()
    {
        var leader = LeaderWithColdRows();
        var replica = _cluster.Silos[leader].Replica!;
        _ = _cluster.AddAsync(leader, 7);

        _cluster.TickUntil(() => replica.WhyNotReady(GroupRuntime.ReadyLag) is not null);
        Assert.Contains("state store", replica.WhyNotReady(GroupRuntime.ReadyLag), StringComparison.Ordinal);
        Assert.True(replica.Behind(TimeSpan.FromDays(1)).Wait > TimeSpan.Zero);
    }

    [Fact]
    public async Task A_read_whose_rows_a_snapshot_has_replaced_meanwhile_gives_no_answer()
    {
        _cluster.Finish(_cluster.AddAsync(1, Hot));
        _cluster.TickUntil(() => _cluster.States.Skip(1).All(static store => store.Generations.Count == 1));
        var absent = SnapshotTests.CutOffAndCompact(_cluster, out _);
        var disk = _cluster.LateStates[absent];
        disk.IsCold = static _ => true;
        var read = _cluster.Silos[absent].Replica!.QueryAsync(SumMachine.Bytes(Hot));
        _cluster.TickUntil(() => disk.Aside.Count == 1);
        var former = disk.Generations.Single();

        disk.IsCold = null;
        _cluster.Passes = static (_, _, _) => true;
        _cluster.TickUntil(() => disk.Generations.Count > 0 && !disk.Generations.Contains(former));
        disk.Aside.Dequeue()();
        await Assert.ThrowsAsync<StateElsewhereException>(() => read);
    }

    private int LeaderWithColdRows()
    {
        _cluster.Finish(_cluster.AddAsync(1, Hot));
        _cluster.TickUntil(() => _cluster.Leader is not null);
        foreach (var disk in _cluster.LateStates.Skip(1))
        {
            disk.IsCold = static key => key[1] != Hot;
        }

        return _cluster.Leader!.Value;
    }

    /// <summary>A command counts up the row of its number, and a query reads it.</summary>
    private sealed class Counters : IKeyedStateMachine, IZeroCopyStateMachine
    {
        public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
        {
            var count = SumMachine.Bytes((rows.Get(command.Span) is { } row ? SumMachine.Number(row) : 0) + 1);
            rows.Put(command.Span, count);
            return count;
        }

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) =>
            rows.Get(RowOfQuery(query)) ?? SumMachine.Bytes(0);

        public byte[] RowOf(ReadOnlyMemory<byte> command) => command.ToArray();

        public QueryScope ReachOf(ReadOnlyMemory<byte> query) => QueryScope.Row;

        public byte[] RowOfQuery(ReadOnlyMemory<byte> query) => query.IsEmpty ? SumMachine.Bytes(Hot) : query.ToArray();
    }
}
