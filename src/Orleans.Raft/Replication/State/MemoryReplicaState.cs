using System.Buffers;
using System.Security.Cryptography;
using Orleans.Raft.Core;

namespace Orleans.Raft.Replication;

/// <summary>
/// State in memory, saved as a whole in parts of at most 1 MiB together with sessions, configuration and position.
/// </summary>
internal sealed class MemoryReplicaState(IStateMachine machine, IStateStore store, long generation)
    : ReplicaState(store, generation)
{
    // With its key and length fields, a row of this size fits four parts of a snapshot.
    private const int PartBytes = (1 << 20) - 64;

    private readonly IStateMachine _machine = machine;
    private long _savedBytes;

    /// <inheritdoc/>
    public override bool IsSavedAsWhole => true;

    /// <inheritdoc/>
    public override long SavedBytes => Volatile.Read(ref _savedBytes);

    /// <inheritdoc/>
    public override int FeatureLevel => (_machine as IFeatureLevelStateMachine)?.FeatureLevel ?? 0;

    /// <inheritdoc/>
    public override ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command) =>
        _machine.Apply(position, command).ToArray();

    /// <inheritdoc/>
    public override void OnConfigured(CommandPosition position, ConfChangeV2 change, ConfState members) =>
        (_machine as IConfiguredStateMachine)?.OnConfigured(position, change, members);

    /// <inheritdoc/>
    public override ReadOnlyMemory<byte> Query(ReadOnlyMemory<byte> query) =>
        // A copy: the next command may change what the machine has answered from.
        _machine.Query(query).ToArray();

    /// <inheritdoc/>
    public override ValueTask CommitAsync(EntryId position, ConfState confState)
    {
        Sessions.ForgetChanges();
        return ValueTask.CompletedTask;
    }

    /// <inheritdoc/>
    public override async ValueTask<bool> SaveAsync(EntryId position, ConfState confState)
    {
        if (_machine is not ISnapshotStateMachine saved)
        {
            return false;
        }

        // Everything that depends on the state as it is now happens before the first await.
        var output = new ArrayBufferWriter<byte>();
        try
        {
            saved.Snapshot(output);
        }
        catch (IOException exception)
        {
            // The machine's own fault, such as a stream that got too long: the caller must not take it for the
            // store's, for which a replica stops.
            throw new InvalidOperationException($"The state machine can't be saved: {exception.Message}", exception);
        }

        var batch = new StateBatch(Store, Generation) { Applied = new AppliedState(position, confState) };
        foreach (var key in SavedKeys())
        {
            batch.Delete(key);
        }

        Sessions.WriteAll(batch);
        var parts = output.WrittenMemory;
        Volatile.Write(ref _savedBytes, parts.Length);
        for (var part = 0; part * (long)PartBytes < parts.Length; part++)
        {
            var start = part * PartBytes;
            batch.Put(StateKeys.OfSaved(part), parts[start..Math.Min(parts.Length, start + PartBytes)].ToArray());
        }

        await Store.WriteAsync(batch);
        return true;
    }

    /// <inheritdoc/>
    public override Task<byte[]?> HashAsync()
    {
        if (_machine is not ISnapshotStateMachine saved)
        {
            return Task.FromResult<byte[]?>(null);
        }

        var output = new ArrayBufferWriter<byte>();
        saved.Snapshot(output);
        var all = output.WrittenMemory;
        return Task.Run<byte[]?>(() => SHA256.HashData(all.Span));
    }

    /// <inheritdoc/>
    public override ComparableRows OpenRows()
    {
        if (_machine is not ISnapshotStateMachine saved)
        {
            return new(ComparedRowFormat.None, []);
        }

        var output = new ArrayBufferWriter<byte>();
        saved.Snapshot(output);
        return new(ComparedRowFormat.Snapshot, [new StateRow([StateKeys.Saved], output.WrittenSpan.ToArray())]);
    }

    /// <inheritdoc/>
    protected override void Load(IStateView view)
    {
        if (_machine is not ISnapshotStateMachine saved)
        {
            throw new InvalidOperationException(
                $"{_machine.GetType()} cannot restore the state saved at {view.Applied.Position}: it is not an "
                    + $"ISnapshotStateMachine."
            );
        }

        Sessions.Read(view);
        Part? first = null;
        Part? last = null;
        foreach (var row in view.Scan(StateKeys.OfSaved(0), new[] { (byte)(StateKeys.Saved + 1) }))
        {
            last = last is null ? first = new Part(row.Value) : last.Follow(row.Value);
        }

        var state = last is null
            ? ReadOnlySequence<byte>.Empty
            : new ReadOnlySequence<byte>(first!, 0, last, last.Memory.Length);
        Volatile.Write(ref _savedBytes, state.Length);
        saved.Restore(state);
    }

    private List<byte[]> SavedKeys()
    {
        using var view = Store.OpenView(Generation);
        return [.. view.Scan(ReadOnlyMemory<byte>.Empty, ReadOnlyMemory<byte>.Empty).Select(row => row.Key)];
    }

    private sealed class Part : ReadOnlySequenceSegment<byte>
    {
        public Part(byte[] bytes) => Memory = bytes;

        public Part Follow(byte[] bytes)
        {
            var next = new Part(bytes) { RunningIndex = RunningIndex + Memory.Length };
            Next = next;
            return next;
        }
    }
}
