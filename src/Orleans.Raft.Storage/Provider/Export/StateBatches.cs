using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Provider;

/// <summary>A state of a backup, with the index keys of its index entries.</summary>
internal readonly record struct RestoredState(RaftStateRecord Record, ReadOnlyMemory<byte> IndexKeys);

/// <summary>Sorts states by their groups, and sends each group's as <see cref="StateBatchCommand"/>s.</summary>
internal static class StateBatches
{
    /// <summary>A larger state gains nothing from a batch.</summary>
    public const int MaxStateBytes = StateBatchCommand.MaxBytes / 4;

    /// <summary>Writes the states that have no record.</summary>
    /// <returns>Those that need a command of their own: the large ones, and those that a group has refused.</returns>
    public static async Task<List<RestoredState>> InsertAsync(
        GroupRouter router,
        StateImport import,
        IEnumerable<RestoredState> states,
        ChunkTurn turn,
        CancellationToken cancellationToken
    )
    {
        var others = new List<RestoredState>();
        var small = new List<(RestoredState State, IRaftGroup Group)>();
        var writes = new List<(RaftStateRecord Record, GrainCommand Command)>();
        foreach (var state in states)
        {
            if (state.Record.Payload.Length >= MaxStateBytes)
            {
                others.Add(state);
                continue;
            }

            var at = await router.LocateAsync(state.Record.GrainId, state.Record.StateName, cancellationToken);
            var insert = import.InsertOf(at, state.Record);
            small.Add((state, at.Group));
            writes.Add((state.Record, insert with { IndexKeys = state.IndexKeys, Fence = import.Fences.Of(at) }));
        }

        await import.Unique.ReserveAllAsync(writes, cancellationToken);
        var batches = new List<Batch>();
        var open = new Dictionary<int, Batch>();
        foreach (var ((state, group), (_, command)) in small.Zip(writes))
        {
            var write = command.Encode();
            var size = StateBatchCommand.SizeOf(write);
            if (!open.TryGetValue(group.Id.Index, out var batch) || batch.Bytes + size > StateBatchCommand.MaxBytes)
            {
                batches.Add(batch = open[group.Id.Index] = new Batch(group));
            }

            batch.Add(state, write);
        }

        // One large array, because the garbage collector would copy small ones twice while they are under way.
        Memory<byte> room = GC.AllocateUninitializedArray<byte>(batches.Sum(static batch => 1 + batch.Bytes));
        batches.ForEach(batch => room = batch.EncodeInto(room));
        await turn.WaitAsync(cancellationToken);
        var sending = Task.WhenAll(batches.Select(batch => batch.SendAsync(cancellationToken)));
        turn.Pass();
        var refused = await sending;
        return [.. others, .. refused.SelectMany(static some => some)];
    }

    private sealed class Batch(IRaftGroup group)
    {
        private readonly List<RestoredState> _states = [];
        private readonly List<byte[]> _writes = [];
        private ReadOnlyMemory<byte> _command;

        public int Bytes { get; private set; }

        public void Add(RestoredState state, byte[] write)
        {
            _states.Add(state);
            _writes.Add(write);
            Bytes += StateBatchCommand.SizeOf(write);
        }

        // Returns the room that is left.
        public Memory<byte> EncodeInto(Memory<byte> room)
        {
            StateBatchCommand.Encode(_writes, room.Span);
            _writes.Clear();
            _command = room[..(1 + Bytes)];
            return room[_command.Length..];
        }

        // Returns the states that the group has refused.
        public async Task<RestoredState[]> SendAsync(CancellationToken cancellationToken)
        {
            var answer = await group.ProposeAsync(_command, cancellationToken);
            return [.. _states.Where((_, place) => !StateBatchCommand.IsStored(answer, place))];
        }
    }
}
