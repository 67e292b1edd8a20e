using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>State machines that change in place the bytes that they are given of a row.</summary>
public sealed class StoredStateTests
{
    private static readonly ConfState Voters = ConfState.Of([new ReplicaId(1)]);

    private readonly MemoryStateStore _store = new();

    [Fact]
    public async Task A_command_that_was_refused_leaves_no_trace_whatever_it_was_applied_together_with()
    {
        var together = New(1);
        Withdraw(together, 1, -10);
        Withdraw(together, 2, 100);
        await together.CommitAsync(new EntryId(1, 2), Voters);

        var apart = New(2);
        Withdraw(apart, 1, -10);
        await apart.CommitAsync(new EntryId(1, 1), Voters);
        Withdraw(apart, 2, 100);
        await apart.CommitAsync(new EntryId(1, 2), Voters);

        Assert.Equal((10, 10), (Balance(together), Balance(apart)));
    }

    [Fact]
    public async Task A_snapshot_shows_what_was_so_when_it_was_taken()
    {
        var state = New(1);
        Withdraw(state, 1, -10);
        await state.CommitAsync(new EntryId(1, 1), Voters);
        using var view = _store.OpenView(1);
        Withdraw(state, 2, 3);
        await state.CommitAsync(new EntryId(1, 2), Voters);
        Assert.Equal(10, SumMachine.Number(view.Scan(default, default).Single().Value));
        Assert.Equal(7, Balance(state));
    }

    [Fact]
    public async Task A_query_changes_nothing()
    {
        var state = New(1);
        Withdraw(state, 1, -10);
        await state.CommitAsync(new EntryId(1, 1), Voters);
        Assert.Equal([10, 10, 10], Enumerable.Range(0, 3).Select(_ => Balance(state)));
    }

    [Fact]
    public async Task A_batch_that_reaches_the_store_during_a_query_is_seen_whole_or_not_at_all()
    {
        var store = new LateStateStore(_store);
        var state = ReplicaState.Of(new TwoAccountsMachine(() => store.LetGo()), store, 1);
        state.Load(1);
        foreach (var index in (long[])[1, 2])
        {
            state.Apply(new CommandPosition(1, index, 0), SumMachine.Bytes(index));
            var committed = state.CommitAsync(new EntryId(1, index), Voters);
            Assert.Equal(0, SumMachine.Number(state.Query(default)));
            await committed;
            store.IsLate = true;
        }
    }

    private static void Withdraw(ReplicaState state, long index, long amount) =>
        state.Apply(new CommandPosition(1, index, 0), SumMachine.Bytes(amount));

    private static long Balance(ReplicaState state) => SumMachine.Number(state.Query(default));

    private ReplicaState New(long generation)
    {
        var state = ReplicaState.Of(new AccountMachine(), _store, generation);
        state.Load(generation);
        return state;
    }

    private sealed class AccountMachine : IStoredStateMachine
    {
        private static readonly byte[] Key = [1];

        public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
        {
            var balance = rows.Get(Key) ?? new byte[8];
            SumMachine.Bytes(SumMachine.Number(balance) - SumMachine.Number(command)).CopyTo(balance, 0);
            if (SumMachine.Number(balance) >= 0)
            {
                rows.Put(Key, balance);
            }

            return default;
        }

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query)
        {
            var row = rows.Scan(default).Single();
            var answer = row.Value.ToArray();
            row.Value.AsSpan().Clear();
            rows.Get(Key)!.AsSpan().Clear();
            return answer;
        }
    }

    // What one has, the other one owes; a query asks for the sum.
    private sealed class TwoAccountsMachine(Action betweenReads) : IStoredStateMachine
    {
        public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
        {
            rows.Put([1], command.ToArray());
            rows.Put([2], SumMachine.Bytes(-SumMachine.Number(command)));
            return default;
        }

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query)
        {
            var first = rows.Get([1]);
            betweenReads();
            return SumMachine.Bytes(SumMachine.Number(first) + SumMachine.Number(rows.Get([2])));
        }
    }
}
