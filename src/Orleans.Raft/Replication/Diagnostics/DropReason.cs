namespace Orleans.Raft.Replication;

/// <summary>
/// Why something between silos was not sent or not taken. Raft repeats what matters; many drops mean that something is
/// wrong.
/// </summary>
internal enum DropReason
{
    /// <summary>The bytes can't be read, or say what may not come over a channel.</summary>
    Malformed,

    /// <summary>It comes from another Raft cluster.</summary>
    OtherCluster,

    /// <summary>It is meant for another incarnation of this silo or replica (docs/safety/history.md#incarnations).</summary>
    OtherLife,

    /// <summary>A later incarnation of the sender has already sent.</summary>
    EarlierLife,

    /// <summary>A later session of the channel has begun already.</summary>
    OldSession,

    /// <summary>The group is not known here.</summary>
    UnknownGroup,

    /// <summary>The group was created anew since.</summary>
    OtherIncarnation,

    /// <summary>The sender was removed from its group.</summary>
    Removed,

    /// <summary>The sender's store is not the one bound to its silo.</summary>
    UnboundStore,

    /// <summary>The replica it is meant for is not here.</summary>
    NoReplica,

    /// <summary>The silo of the receiving replica is unknown.</summary>
    NoRoute,

    /// <summary>It is in a newer format than this silo reads.</summary>
    NewerFormat,

    /// <summary>No message between silos holds it (<c>SiloMessagingOptions.MaxMessageBodySize</c>).</summary>
    TooLarge,

    /// <summary>The channel's byte window is full.</summary>
    WindowFull,

    /// <summary>Too many control frames wait.</summary>
    ControlFull,

    /// <summary>The silo does not answer.</summary>
    Silent,

    /// <summary>It waited when the channel's session broke.</summary>
    LaneBroken,

    /// <summary>The replica it is meant for hangs.</summary>
    Hanging,

    /// <summary>The silo uses another version of the protocol between silos.</summary>
    OtherProtocol,

    /// <summary>It comes from a replica in a restored copy of a directory.</summary>
    RestoredCopy,

    /// <summary>Its batch has been delivered already.</summary>
    Repeated,

    /// <summary>It is a command of a process that membership has declared dead.</summary>
    DeadProcess,
}
