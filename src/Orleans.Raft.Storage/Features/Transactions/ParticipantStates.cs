namespace Orleans.Raft.Storage.Transactions;

/// <summary>What a participant knows of its record.</summary>
internal enum ParticipantPhase
{
    /// <summary>Nothing, so calls wait. A read of the record leads to <see cref="Loaded"/>.</summary>
    Unloaded,

    /// <summary>
    /// What its last trip has seen. A conflict or an unknown outcome leads back to <see cref="Unloaded"/>.
    /// </summary>
    Loaded,

    /// <summary>Its activation has ended, and it begins no more trips. Each phase leads here, and none follows.</summary>
    Stopped,
}

/// <summary>How many new changes one write stores.</summary>
internal enum Batching
{
    /// <summary>All that are ready. If the storage refuses such a write, <see cref="OneByOne"/> follows.</summary>
    Together,

    /// <summary>Only the head of the queue, to find the refused change. An abort or an empty queue ends this.</summary>
    OneByOne,
}

/// <summary>What the callers of a trip need. Each kind also serves those before it.</summary>
internal enum TripKind
{
    /// <summary>Only confirmations wait, so the trip may wait a moment for a change to store.</summary>
    Deferred,

    /// <summary>Proof that no other activation has written.</summary>
    Check,

    /// <summary>The same for a transaction's reads. It is a write until all silos store marks.</summary>
    Read,

    /// <summary>A write, after which no other activation can store what it has in memory.</summary>
    Write,
}

/// <summary>A trip that has not begun yet.</summary>
internal sealed class StorageTrip(TripKind kind)
{
    public TripKind Kind { get; private set; } = kind;

    /// <summary>Whether it has succeeded.</summary>
    public TaskCompletionSource<bool> Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public void RaiseTo(TripKind needed)
    {
        if (needed > Kind)
        {
            Kind = needed;
        }
    }
}
