using Orleans.Raft.Storage.Outbox;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>How far a transaction has come at one participant.</summary>
internal enum TransactionStage
{
    /// <summary>It holds the lock.</summary>
    Running,

    /// <summary>It has only read, and keeps the lock until its manager asks for the check of that read.</summary>
    Enlisted,

    /// <summary>Its change waits to be stored. Unless it is stored early, it has given the lock up.</summary>
    Queued,

    /// <summary>Its change is stored, and it waits for those before it.</summary>
    Stored,

    /// <summary>The manager may have this participant's vote, so only the manager can abort it.</summary>
    Voted,

    /// <summary>It was found in the record. An earlier activation may have voted for it.</summary>
    Restored,

    /// <summary>This participant manages it, and the write that commits it is under way.</summary>
    Committing,
}

/// <summary>Whether a manager's record shows a transaction that has read other states.</summary>
internal enum MarkStage
{
    /// <summary>It needs no mark.</summary>
    None,

    /// <summary>Each write has the mark from now on.</summary>
    Requested,

    /// <summary>The record has it, until the transaction is decided.</summary>
    Stored,
}

/// <summary>One transaction, as one participant knows it.</summary>
internal sealed class Transaction<T>(Guid id)
    where T : class
{
    public Guid Id => id;

    public TransactionStage Stage { get; set; }

    /// <summary>When it began. Of two readers that both want to write, the older one wins.</summary>
    public DateTime Priority { get; init; }

    /// <summary>Its place in Orleans' order of transactions, once it is queued.</summary>
    public DateTime Time { get; set; }

    /// <summary>The end of its lock. Once it is queued, the end of its manager's wait for votes.</summary>
    public Deadline Limit { get; set; }

    public bool IsExclusive { get; set; }

    public AccessCounter Accesses { get; set; }

    public bool HasChange { get; set; }

    /// <summary>The state after its change; null if it clears the state.</summary>
    public T? Value { get; set; }

    /// <summary>The events that are published if it commits.</summary>
    public List<StagedEvent> Events => field ??= [];

    /// <summary>Whether a delivery of an event has added those.</summary>
    public bool IsOfDelivery { get; set; }

    public ParticipantId Manager { get; set; }

    /// <summary>Whether the record may have its change.</summary>
    public bool MayBeStored { get; set; }

    /// <summary>Whether the record has had its change before it was prepared, to take unique values.</summary>
    public bool IsStoredEarly { get; set; }

    public MarkStage Mark { get; set; }

    /// <summary>When the other side is reminded of it next.</summary>
    public Deadline NextReminder { get; set; }

    public int Reminders { get; set; }

    /// <summary>The votes so far. They may arrive before this participant learns that it is the manager.</summary>
    public Ballot Ballot => field ??= new();

    /// <summary>The answer to Orleans' agent; null unless this participant manages it.</summary>
    public TaskCompletionSource<TransactionalStatus>? Answer { get; set; }

    public bool IsManagedHere => Answer is not null;

    public bool MayCommit => IsManagedHere && Ballot.Voters.Count >= Ballot.Needed;
}

/// <summary>What a manager knows of the other participants.</summary>
internal sealed class Ballot
{
    public HashSet<ParticipantId> Voters { get; } = new(ParticipantId.Comparer);

    /// <summary>Those that have enlisted, and wait to be asked for the check of their reads.</summary>
    public List<ParticipantId> Readers { get; } = [];

    public int Needed { get; set; }

    /// <summary>Those that store a change, and so must learn the outcome. The manager is one of them.</summary>
    public List<ParticipantId> Writers { get; set; } = [];

    /// <summary>A vote against it that has come early.</summary>
    public Refusal? Refusal { get; set; }
}

/// <summary>Why a transaction aborts.</summary>
/// <param name="Status">What Orleans makes its exception of.</param>
/// <param name="Cause">The error of the write, if the storage has refused one.</param>
internal readonly record struct Refusal(TransactionalStatus Status, Exception? Cause = null);
