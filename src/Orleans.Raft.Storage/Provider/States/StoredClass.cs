using System.Collections.Concurrent;
using Orleans.EventSourcing.LogStorage;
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

    private static readonly Dictionary<Type, Type> Definitions = new()
    {
        [typeof(TransactionalStateRecord<>)] = typeof(TransactionalClass<>),
        [typeof(GrainStateWithMetaData<>)] = typeof(ViewClass<>),
        [typeof(LogStateWithMetaData<>)] = typeof(LogClass<>),
    };

    public abstract Type Type { get; }

    /// <summary>Whether it can hold values that may still abort.</summary>
    public virtual bool IsTransactional => false;

    /// <summary>Whether its value is a list of events, and no state.</summary>
    public virtual bool IsLog => false;

    /// <summary>Null for any other class, and for a log of events, which holds no state.</summary>
    public static StoredClass? Of(Type? stored) => OfAny(stored) is { IsLog: false } found ? found : null;

    /// <summary>Null for any other class.</summary>
    public static StoredClass? OfAny(Type? stored) =>
        stored is { IsConstructedGenericType: true } ? Known.GetOrAdd(stored, Create) : null;

    /// <summary>Deserializes a record as this class.</summary>
    public abstract object? Read(RaftStateRecord record);

    /// <summary>The same; null if its grain could not read it either.</summary>
    public object? TryRead(RaftStateRecord record)
    {
        try
        {
            return Read(record);
        }
        catch (Exception)
        {
            // Serializers and the state's own constructors and properties may throw anything.
            return null;
        }
    }

    /// <summary>Reads a state as this class; null if it has no record.</summary>
    public abstract Task<object?> ReadAsync(IGrainStorage storage, RaftStateId id, CancellationToken cancellationToken);

    /// <summary>Replaces the value of a state, and drops its prepared changes.</summary>
    public abstract Task ReplaceAsync(IGrainStorage storage, RaftStateId id, object value, CancellationToken token);

    /// <summary>The stored object that follows another one, or none, with a new value.</summary>
    public abstract object Next(object? before, object value);

    /// <summary>The number of events in an event-sourced state; null for another kind, and for a log.</summary>
    public virtual int? VersionOf(object stored) => null;

    /// <summary>A stored object with a value, and with that number if it has one.</summary>
    public virtual object WithVersion(object value, int version) => Next(before: null, value);

    /// <summary>The committed value; null if there is none.</summary>
    public abstract object? ValueOf(object stored);

    /// <summary>
    /// The values of the transactions that wait for their outcome; null for one that clears the state.
    /// </summary>
    public virtual IEnumerable<object?> PreparedOf(object stored) => [];

    /// <summary>Whether no transaction needs the record any more.</summary>
    public virtual bool IsSettled(object stored) => true;

    /// <summary>The transactions whose commit records it has.</summary>
    public virtual IEnumerable<Guid> CommitsOf(object stored) => [];

    /// <summary>
    /// A settled copy, in which the prepared changes of these transactions have committed, and all others have aborted.
    /// Null if that has no value.
    /// </summary>
    public virtual object? Resolve(object stored, IReadOnlySet<Guid> committed) => stored;

    /// <summary>A copy that has only the commit records; null if there are none.</summary>
    public virtual object? OnlyCommitsOf(object stored) => null;

    /// <summary>Serializes an object of this class.</summary>
    public abstract SerializedState Write(object stored, StateSerializer serializer);

    private static StoredClass? Create(Type stored) =>
        Definitions.TryGetValue(stored.GetGenericTypeDefinition(), out var own)
            ? (StoredClass?)Activator.CreateInstance(own.MakeGenericType(stored.GenericTypeArguments))
            : null;
}

/// <inheritdoc/>
internal abstract class StoredClass<TStored> : StoredClass
    where TStored : class, new()
{
    public override Type Type => typeof(TStored);

    public override object? Read(RaftStateRecord record) => record.GetStored<TStored>();

    public override SerializedState Write(object stored, StateSerializer serializer)
    {
        var writer = serializer.For<TStored>();
        return new(writer.SerializerId, writer.Serialize((TStored)stored));
    }

    public override object Next(object? before, object value) => Follow((TStored?)before ?? new(), value);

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
        state.State = Follow(state.State!, value);
        await storage.WriteStateAsync(id.StateName, id.GrainId, state, token);
    }

    protected abstract TStored Follow(TStored before, object value);
}

/// <summary>The class of a transactional state.</summary>
internal sealed class TransactionalClass<T> : StoredClass<TransactionalStateRecord<T>>
    where T : class, new()
{
    private const long Absent = StateWrapper.NoValue;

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

    /// <summary>
    /// Whether the state has a value, or has had one. Without a value, the numbers of its prepared changes tell: they
    /// begin with 0, unless <see cref="RecordClear"/> has raised them.
    /// </summary>
    public static bool HasHadValue(TransactionalStateRecord<T> stored) =>
        CommittedOf(stored) is not null
        || stored.Metadata.CommitRecords.Count > 0
        || stored.PendingStates is [{ SequenceId: > 0 }, ..];

    /// <summary>Makes the record of a state that has had a value say so.</summary>
    public static void RecordClear(TransactionalStateRecord<T> stored)
    {
        if (CommittedOf(stored) is null && stored.PendingStates is [{ SequenceId: 0 }, ..])
        {
            stored.PendingStates.ForEach(static one => one.SequenceId++);
        }
    }

    public override object? ValueOf(object stored) => CommittedOf((TransactionalStateRecord<T>)stored);

    public override IEnumerable<object?> PreparedOf(object stored) =>
        PendingOf((TransactionalStateRecord<T>)stored).Select(static one => one.State);

    public override bool IsSettled(object stored) => IsSettled((TransactionalStateRecord<T>)stored);

    public override IEnumerable<Guid> CommitsOf(object stored) =>
        ((TransactionalStateRecord<T>)stored).Metadata.CommitRecords.Keys;

    // Each change builds on those before it. Its events may follow the transaction's id.
    public override object? Resolve(object stored, IReadOnlySet<Guid> committed)
    {
        var record = (TransactionalStateRecord<T>)stored;
        var last = PendingOf(record)
            .Where(one => Guid.TryParse(one.TransactionId.Split(' ')[0], out var id) && committed.Contains(id))
            .MaxBy(static one => one.SequenceId);
        var value = last is null ? CommittedOf(record) : last.State;
        if (value is null)
        {
            return null;
        }

        var resolved = Create(value, last?.SequenceId ?? record.CommittedSequenceId);
        resolved.Metadata.TimeStamp = record.Metadata.TimeStamp;
        return resolved;
    }

    public override object? OnlyCommitsOf(object stored)
    {
        var rest = Create(value: null, sequence: 0);
        rest.Metadata = ((TransactionalStateRecord<T>)stored).Metadata;
        return rest.Metadata.CommitRecords.Count > 0 ? rest : null;
    }

    // Other participants may still need the commit records.
    protected override TransactionalStateRecord<T> Follow(TransactionalStateRecord<T> before, object value)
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

    public override int? VersionOf(object stored) => ((GrainStateWithMetaData<T>)stored).GlobalVersion;

    public override object WithVersion(object value, int version) =>
        new GrainStateWithMetaData<T>((T)value) { GlobalVersion = version };

    protected override GrainStateWithMetaData<T> Follow(GrainStateWithMetaData<T> before, object value) =>
        new((T)value) { GlobalVersion = before.GlobalVersion + 1, WriteVector = before.WriteVector };
}

/// <summary>The class of an event-sourced state whose log-consistency provider stores the events.</summary>
internal sealed class LogClass<TEvent> : StoredClass<LogStateWithMetaData<TEvent>>
    where TEvent : class
{
    public override bool IsLog => true;

    public override object? ValueOf(object stored) => ((LogStateWithMetaData<TEvent>)stored).Log;

    protected override LogStateWithMetaData<TEvent> Follow(LogStateWithMetaData<TEvent> before, object value) =>
        new() { Log = (List<TEvent>)value, WriteVector = before.WriteVector };
}
