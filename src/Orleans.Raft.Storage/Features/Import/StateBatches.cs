using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Import;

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
        IReadOnlyList<RestoredState> states,
        ChunkTurn turn,
        CancellationToken cancellationToken
    )
    {
        var outcomes = await SendAsync(router, (import, IsImport: false), states, turn, cancellationToken);
        return [.. states.Where((_, place) => outcomes[place] is null)];
    }

    /// <summary>
    /// The same for an import. Returns each state's outcome, or null if it needs a command of its own.
    /// </summary>
    public static Task<ImportOutcome?[]> ImportAsync(
        GroupRouter router,
        StateImport import,
        IReadOnlyList<RestoredState> states,
        ChunkTurn turn,
        CancellationToken cancellationToken
    ) => SendAsync(router, (import, IsImport: true), states, turn, cancellationToken);

    private static async Task<ImportOutcome?[]> SendAsync(
        GroupRouter router,
        (StateImport Import, bool IsImport) how,
        IReadOnlyList<RestoredState> states,
        ChunkTurn turn,
        CancellationToken cancellationToken
    )
    {
        var (import, isImport) = how;
        var outcomes = new ImportOutcome?[states.Count];
        var small = new List<(int Place, IRaftGroup Group)>();
        var writes = new List<(RaftStateRecord Record, GrainCommand Command)>();
        foreach (var (place, state) in states.Index())
        {
            // Only a restore may store a value that another state has in a unique index.
            if (state.Record.Payload.Length >= MaxStateBytes || (isImport && import.Unique.Covers(state.Record)))
            {
                continue;
            }

            var at = await router.LocateAsync(state.Record.GrainId, state.Record.StateName, cancellationToken);
            var insert = import.InsertOf(at, state.Record) with { ErasureFence = import.CheckedKeys.FenceOf(at) };
            small.Add((place, at.Group));
            writes.Add((state.Record, insert with { IndexKeys = state.IndexKeys, Fence = import.FenceOf(at) }));
        }

        await import.Unique.ReserveAllAsync(writes, cancellationToken);
        var batches = new List<Batch>();
        var open = new Dictionary<int, Batch>();
        foreach (var ((place, group), (_, command)) in small.Zip(writes))
        {
            var write = command.Encode();
            var size = StateBatchCommand.SizeOf(write);
            if (!open.TryGetValue(group.Id.Index, out var batch) || batch.Bytes + size > StateBatchCommand.MaxBytes)
            {
                batches.Add(batch = open[group.Id.Index] = new Batch(group, isImport));
            }

            batch.Add((place, command.Fence), write);
        }

        // One large array, because the garbage collector would copy small ones twice while they are under way.
        Memory<byte> room = GC.AllocateUninitializedArray<byte>(batches.Sum(static batch => 1 + batch.Bytes));
        batches.ForEach(batch => room = batch.EncodeInto(room));
        await turn.WaitAsync(cancellationToken);
        var sending = Task.WhenAll(batches.Select(DecideAsync));
        turn.Pass();
        await sending;
        return outcomes;

        async Task DecideAsync(Batch batch)
        {
            var answer = await batch.SendAsync(cancellationToken);
            foreach (var (within, (place, fence)) in batch.States.Index())
            {
                outcomes[place] = import.OutcomeOf(
                    states[place].Record,
                    StateBatchCommand.ResultOf(answer, within),
                    fence
                );
            }
        }
    }

    private sealed class Batch(IRaftGroup group, bool isImport)
    {
        private readonly List<byte[]> _writes = [];
        private ReadOnlyMemory<byte> _command;

        public int Bytes { get; private set; }

        public List<(int Place, ulong Fence)> States { get; } = [];

        public void Add((int, ulong) state, byte[] write)
        {
            States.Add(state);
            _writes.Add(write);
            Bytes += StateBatchCommand.SizeOf(write);
        }

        // Returns the room that is left.
        public Memory<byte> EncodeInto(Memory<byte> room)
        {
            StateBatchCommand.Encode(_writes, room.Span, isImport);
            _writes.Clear();
            _command = room[..(1 + Bytes)];
            return room[_command.Length..];
        }

        // A restore repeats its whole chunk, once it has made sure that it may go on.
        public async Task<ReadOnlyMemory<byte>> SendAsync(CancellationToken cancellationToken)
        {
            for (var attempt = 1; isImport && attempt < ImportRun.MaxAttempts; attempt++)
            {
                try
                {
                    return await ImportRun.WriteWhenAdmittedAsync(
                        _command,
                        (command, stopping) => group.ProposeAsync(command, stopping).AsTask(),
                        cancellationToken
                    );
                }
                catch (OutcomeUnknownException)
                {
                    // Written or not: the next attempt finds out.
                }
            }

            return await group.ProposeAsync(_command, cancellationToken);
        }
    }
}
