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
}

/// <summary>A write or a delivery that is about to happen.</summary>
/// <param name="Grain">The writer, or the subscriber.</param>
/// <param name="StateName">The state that is written; null for a delivery.</param>
/// <param name="Stream">The stream whose events are delivered; null for a write.</param>
internal sealed record Operation(GrainId Grain, string? StateName, StreamId? Stream)
{
    public bool IsWrite => Stream is null;
}

/// <summary>What happens to an operation.</summary>
/// <param name="Fault">The fault.</param>
/// <param name="Deactivates">Whether this grain and all grains with a state deactivate when their current calls have ended.</param>
internal sealed record Injection(RaftFault Fault, bool Deactivates = false);
