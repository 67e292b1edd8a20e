namespace Orleans.Raft.Testing;

/// <summary>All faults. Those of writes have the numbers of <see cref="RaftWriteFault"/>. The names appear in plans.</summary>
internal enum FaultKind
{
    Unavailable = RaftWriteFault.Unavailable,
    Busy = RaftWriteFault.Busy,
    Conflict = RaftWriteFault.Conflict,
    UnknownApplied = RaftWriteFault.UnknownApplied,
    UnknownLost = RaftWriteFault.UnknownLost,
    Late = RaftWriteFault.Late,
    Repeated,
    Held,
    Crash,
    CrashBefore,
    Lost,
}

/// <summary>What a fault can hit. The names appear in plans, in lower case.</summary>
internal enum OperationKind
{
    Write,
    Delivery,
    Answer,
    Reminder,
    Job,
    Publish,
}

/// <summary>A write, a delivery, a request or the answer to a call, which is about to happen.</summary>
/// <param name="Grain">The writer, the subscriber, or the grain that requests or answers.</param>
/// <param name="StateName">The state that is written; null unless it is a write.</param>
/// <param name="Stream">The stream whose events are delivered; null unless it is a delivery.</param>
internal sealed record Operation(GrainId Grain, string? StateName, StreamId? Stream)
{
    /// <summary>What the grain stores outside of its state; null unless it is such a request.</summary>
    public OperationKind? Request { get; init; }

    public OperationKind Kind
    {
        get
        {
            if (IsWrite)
            {
                return OperationKind.Write;
            }

            return Stream is null ? Request ?? OperationKind.Answer : OperationKind.Delivery;
        }
    }

    public bool IsWrite => StateName is not null;
}

/// <summary>What happens to an operation.</summary>
/// <param name="Fault">The fault.</param>
/// <param name="Deactivates">Whether this grain and all grains with a state deactivate when their current calls have ended.</param>
internal sealed record Injection(RaftFault Fault, bool Deactivates = false);
