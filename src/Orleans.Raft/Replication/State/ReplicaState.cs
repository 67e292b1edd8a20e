using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// What a replica has applied: the user's state and the sessions, and where in the silo's state store they are kept.
/// One of two kinds: rows that change with every batch, or a state in memory that is saved as a whole from time to
/// time.
/// </summary>
internal abstract class ReplicaState(IStateStore store, long generation)
{
    /// <summary>What the sessions' commands were answered.</summary>
    public SessionTable Sessions { get; private set; } = new();

    /// <summary>Generation under which the rows are kept; a received snapshot brings a new one.</summary>
    public long Generation { get; private set; } = generation;

    /// <summary>
    /// Last position that a snapshot could be taken of now, with its configuration; none yet when its index is 0.
    /// </summary>
    public AppliedState Stored => Store.GetApplied(Generation);

    /// <summary>True when saving is a step of its own, which compaction must ask for.</summary>
    public abstract bool IsSavedAsWhole { get; }

    /// <summary>Bytes that were saved last, where saving is a step of its own; read from any thread.</summary>
    public virtual long SavedBytes => 0;

    /// <summary>The feature level that the state requires of binaries that change it; 0 for none.</summary>
    public virtual int FeatureLevel => 0;

    /// <summary>The silo's state store.</summary>
    protected IStateStore Store { get; } = store;

    /// <summary>Makes the state of a registered machine.</summary>
    public static ReplicaState Of(object machine, IStateStore store, long generation, ReplicaStoreId home = default) =>
        machine switch
        {
            IStoredStateMachine stored => new StoredReplicaState(stored, store, generation, home),
            IStateMachine memory => new MemoryReplicaState(memory, store, generation),
            _ => throw new InvalidOperationException(
                $"{machine.GetType()} is registered as the state of a group and is neither an IStateMachine nor an "
                    + $"IStoredStateMachine."
            ),
        };

    /// <summary>
    /// Takes over what the store holds: at the start, and when a snapshot was received. Returns the position it stands
    /// at.
    /// </summary>
    public AppliedState Load(long generation)
    {
        Generation = generation;
        Sessions = new SessionTable();
        OnGeneration();
        var applied = Store.GetApplied(generation);
        if (applied.Position.Index == 0)
        {
            return applied;
        }

        using var view = Store.OpenView(generation);
        Load(view);
        return view.Applied;
    }

    /// <summary>
    /// Applies a command. What it changes is visible to the next command at once, to queries after
    /// <see cref="CommitAsync"/>. The bytes of its answer never change.
    /// </summary>
    public abstract ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command);

    /// <summary>Applies a command that may have a hint.</summary>
    public virtual ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command, RowHint hint) =>
        Apply(position, command);

    /// <summary>Null if the state machine takes no hints.</summary>
    public WriteHints? WriteHints { get; protected init; }

    /// <summary>Brings the rows into memory that the commands of committed entries will read. Never fails.</summary>
    public virtual Task LoadRowsAsync(ReadOnlySpan<Entry> entries) => Task.CompletedTask;

    /// <summary>A change of the group's members is in force.</summary>
    public virtual void OnConfigured(CommandPosition position, ConfChangeV2 change, ConfState members)
    {
        // Most states have nothing to do with it.
    }

    /// <summary>Answers a query from what is committed.</summary>
    public abstract ReadOnlyMemory<byte> Query(ReadOnlyMemory<byte> query);

    /// <summary>Answers a query from what is committed, where a part of it may be kept in another store.</summary>
    /// <exception cref="StateElsewhereException">This replica can't answer; another one may.</exception>
    public virtual ValueTask<ReadOnlyMemory<byte>> QueryAsync(ReadOnlyMemory<byte> query) => new(Query(query));

    /// <summary>Where the rows are, for a state of which another store has a part; else null.</summary>
    public virtual ReplicaRowsLocation? Place => null;

    /// <summary>True where the bulk of the state is in another store, which may be slow or fail.</summary>
    public virtual bool IsProjected => false;

    /// <summary>What the external store refuses, and its error; read from any thread.</summary>
    public virtual string? Refusal => null;

    /// <summary>
    /// True while a part of the state is still being fetched from other replicas; read from any thread.
    /// </summary>
    public virtual bool IsFetching => false;

    /// <summary>Deletes what another store holds of a generation that is given up, before its rows go.</summary>
    public virtual Task ForgetAsync(long generation, CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Gives memory back that a busy time needed.</summary>
    public virtual void Shrink() => Sessions.Shrink();

    /// <summary>Called when the replica has stopped or faulted.</summary>
    public virtual void Stop()
    {
        // Most states have nothing under way.
    }

    /// <summary>Ends a batch that was applied up to a position.</summary>
    public abstract ValueTask CommitAsync(EntryId position, ConfState confState);

    /// <summary>Saves a state that is kept in memory. False where it can't be saved.</summary>
    public virtual ValueTask<bool> SaveAsync(EntryId position, ConfState confState) => new(true);

    /// <summary>
    /// Hash of the state as it is now: a function of the commands applied, so that two replicas at one index have the
    /// same. The state is looked at before the call returns; the work is done elsewhere. Null where the state can't be
    /// written out.
    /// </summary>
    public abstract Task<byte[]?> HashAsync();

    /// <summary>The state as it is now, for a comparison with other replicas. The caller disposes it.</summary>
    public abstract ComparableRows OpenRows();

    /// <summary>The rows are another generation's from now on.</summary>
    protected virtual void OnGeneration()
    {
        // Only a state with rows by generation in an external store needs this.
    }

    /// <summary>Fills the state from the store.</summary>
    protected abstract void Load(IStateView view);
}
