using System.Collections.Concurrent;
using Orleans.EventSourcing.StateStorage;
using Orleans.Storage;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// A class in which Orleans stores a transactional or event-sourced state. Features use it to reach the values inside.
/// </summary>
internal abstract class StoredClass
{
    private static readonly ConcurrentDictionary<Type, StoredClass?> Known = new();

    /// <summary>Whether it can hold values that may still abort.</summary>
    public virtual bool IsTransactional => false;

    /// <summary>Null for any other class, and for a log of events, which holds no state.</summary>
    public static StoredClass? Of(Type? stored) =>
        stored is not { IsConstructedGenericType: true } ? null : Known.GetOrAdd(stored, static type =>
            {
                var open = type.GetGenericTypeDefinition();
                var own =
                    open == typeof(TransactionalStateRecord<>) ? typeof(TransactionalClass<>)
                    : open == typeof(GrainStateWithMetaData<>) ? typeof(ViewClass<>)
                    : null;
                return own is null
                    ? null
                    : (StoredClass?)Activator.CreateInstance(own.MakeGenericType(type.GenericTypeArguments));
            });

    /// <summary>Deserializes a record as this class.</summary>
    public abstract object? Read(RaftStateRecord record);

    /// <summary>Reads a state as this class; null if it has no record.</summary>
    public abstract Task<object?> ReadAsync(IGrainStorage storage, RaftStateId id, CancellationToken cancellationToken);

    /// <summary>Replaces the value of a state, and drops its prepared changes.</summary>
    public abstract Task ReplaceAsync(IGrainStorage storage, RaftStateId id, object value, CancellationToken token);

    /// <summary>The committed value; null if there is none.</summary>
    public abstract object? ValueOf(object stored);

    /// <summary>
    /// The values of the transactions that wait for their outcome; null for one that clears the state.
    /// </summary>
    public virtual IEnumerable<object?> PreparedOf(object stored) => [];

    /// <summary>Whether no transaction needs the record any more.</summary>
    public virtual bool IsSettled(object stored) => true;
}

/// <inheritdoc/>
internal abstract class StoredClass<TStored> : StoredClass
    where TStored : class, new()
{
    public override object? Read(RaftStateRecord record) => record.GetState<TStored>();

    public override async Task<object?> ReadAsync(
        IGrainStorage storage,
        RaftStateId id,
        CancellationToken cancellationToken
    )
    {
        var state = new GrainState<TStored>(new());
        await storage.ReadStateAsync(id.StateName, id.GrainId, state, cancellationToken);
        return state.RecordExists ? state.State : null;
    }

    public override async Task ReplaceAsync(
        IGrainStorage storage,
        RaftStateId id,
        object value,
        CancellationToken token
    )
    {
        var state = new GrainState<TStored>(new());
        await storage.ReadStateAsync(id.StateName, id.GrainId, state, token);
        state.State = Next(state.State!, value);
        await storage.WriteStateAsync(id.StateName, id.GrainId, state, token);
    }

    protected abstract TStored Next(TStored before, object value);
}

/// <summary>The class of a transactional state.</summary>
internal sealed class TransactionalClass<T> : StoredClass<TransactionalStateRecord<T>>
    where T : class, new()
{
    // The sequence number of a state without a value. Orleans begins with 0, but so does a record that was imported.
    private const long Absent = -1;

    public override bool IsTransactional => true;

    /// <summary>A record with a committed value, or without one.</summary>
    public static TransactionalStateRecord<T> Create(T? value, long sequence) =>
        value is null
            ? new() { CommittedSequenceId = Absent }
            : new() { CommittedState = value, CommittedSequenceId = sequence };

    public static T? CommittedOf(TransactionalStateRecord<T> stored) =>
        stored.CommittedSequenceId == Absent ? null : stored.CommittedState;

    public static IEnumerable<PendingTransactionState<T>> PendingOf(TransactionalStateRecord<T> stored) =>
        stored.PendingStates.Where(one =>
            one.SequenceId > stored.CommittedSequenceId && one.TransactionManager.Name is not null
        );

    /// <summary>Whether the record says no more than its absence would.</summary>
    public static bool IsEmpty(TransactionalStateRecord<T> stored) => CommittedOf(stored) is null && IsSettled(stored);

    public override object? ValueOf(object stored) => CommittedOf((TransactionalStateRecord<T>)stored);

    public override IEnumerable<object?> PreparedOf(object stored) =>
        PendingOf((TransactionalStateRecord<T>)stored).Select(static one => one.State);

    public override bool IsSettled(object stored) => IsSettled((TransactionalStateRecord<T>)stored);

    // Other participants may still need the commit records.
    protected override TransactionalStateRecord<T> Next(TransactionalStateRecord<T> before, object value)
    {
        var next = Create((T)value, Math.Max(before.CommittedSequenceId, 0) + 1);
        next.Metadata = before.Metadata;
        return next;
    }

    private static bool IsSettled(TransactionalStateRecord<T> stored) =>
        stored.Metadata.CommitRecords.Count == 0 && !PendingOf(stored).Any();
}

/// <summary>The class of an event-sourced state whose log-consistency provider stores the state.</summary>
internal sealed class ViewClass<T> : StoredClass<GrainStateWithMetaData<T>>
    where T : class, new()
{
    public override object? ValueOf(object stored) => ((GrainStateWithMetaData<T>)stored).State;

    protected override GrainStateWithMetaData<T> Next(GrainStateWithMetaData<T> before, object value) =>
        new((T)value) { GlobalVersion = before.GlobalVersion + 1, WriteVector = before.WriteVector };
}
