namespace Orleans.Raft.Testing;

/// <summary>The ways in which a write or clear of a grain's state can fail in production.</summary>
public enum RaftWriteFault
{
    /// <summary>The group has no leader. Nothing is stored, and the grain gets a <see cref="RaftUnavailableException"/>.</summary>
    Unavailable,

    /// <summary>The silo is overloaded. Nothing is stored, and the grain gets a <see cref="RaftBusyException"/>.</summary>
    Busy,

    /// <summary>
    /// Another writer stores the state first, with its content unchanged. The grain gets an
    /// <c>InconsistentStateException</c>, and Orleans deactivates it unless it catches that.
    /// </summary>
    Conflict,

    /// <summary>The write is stored, and the grain gets an <see cref="OutcomeUnknownException"/>.</summary>
    UnknownApplied,

    /// <summary>The write is never stored, and the grain gets an <see cref="OutcomeUnknownException"/>.</summary>
    UnknownLost,

    /// <summary>
    /// The grain gets an <see cref="OutcomeUnknownException"/>, and the write reaches its group only with
    /// <see cref="RaftFault.ReleaseAsync"/>. It is then stored unless the state has been written meanwhile.
    /// </summary>
    Late,
}
