using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;

namespace Orleans.Raft.Replication;

/// <summary>What replicas log.</summary>
internal static partial class ReplicaEvents
{
    [LoggerMessage(
        EventId = (int)RaftEvent.ReplicaRole,
        Message = "Replica {Group} {Replica} {Term}: is {Role}, leader is {Leader}."
    )]
    public static partial void LogSoftState(
        ILogger logger,
        LogLevel level,
        RaftGroupId group,
        ReplicaId replica,
        long term,
        RaftRole role,
        ReplicaId leader
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.ReplicaFaulted,
        Level = LogLevel.Critical,
        Message = "Replica {Group} {Replica} {Term}: has faulted and stopped. The group remains available while a "
            + "majority of its replicas runs. Cause: {Reason}"
    )]
    public static partial void LogFaulted(
        ILogger logger,
        RaftGroupId group,
        ReplicaId replica,
        long term,
        string reason
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.WrongHint,
        Level = LogLevel.Error,
        Message = "Replica {Group} {Replica} {Term}: the leader's check of command {Offset} of entry {Entry} disagrees "
            + "with the row here. This replica checks all writes itself until it restarts. An audit of the group shows "
            + "whether a replica is damaged. If none is, set RaftOptions.CheckWritesOnce to false, and report the fault."
    )]
    public static partial void LogWrongHint(
        ILogger logger,
        RaftGroupId group,
        ReplicaId replica,
        long term,
        int offset,
        EntryId entry
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.ReplicaDropped,
        Level = LogLevel.Debug,
        Message = "Replica {Group} {Replica} {Term}: dropped what came from {Silo}: {Reason}."
    )]
    public static partial void LogDropped(
        ILogger logger,
        RaftGroupId group,
        ReplicaId replica,
        long term,
        string silo,
        string reason
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.ReplicaHandOver,
        Level = LogLevel.Information,
        Message = "Replica {Group} {Replica} {Term}: hands leadership to {To}, since {Reason}: {Result}."
    )]
    public static partial void LogHandOver(
        ILogger logger,
        RaftGroupId group,
        ReplicaId replica,
        long term,
        ReplicaId to,
        string reason,
        TransferResult result
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.ReplicaHandOver,
        Level = LogLevel.Warning,
        Message = "Replica {Group} {Replica} {Term}: its store has failed; sends TimeoutNow to {To}."
    )]
    public static partial void LogGivesWay(
        ILogger logger,
        RaftGroupId group,
        ReplicaId replica,
        long term,
        ReplicaId to
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.ReplicaHeldUp,
        Level = LogLevel.Warning,
        Message = "Replica {Group} {Replica} {Term}: its backing storage is blocking {Backlog} committed entries. "
            + "It rejects further writes, and hands leadership over if another replica can take it."
    )]
    public static partial void LogHeldUp(ILogger logger, RaftGroupId group, ReplicaId replica, long term, long backlog);

    [LoggerMessage(
        EventId = (int)RaftEvent.NeedsUpgrade,
        Level = LogLevel.Error,
        Message = "Replica {Group} {Replica} {Term}: applies nothing more, since entry {Entry} has a newer format "
            + "than this silo reads. It votes and stores as before. Upgrade the silo."
    )]
    public static partial void LogNeedsUpgrade(
        ILogger logger,
        RaftGroupId group,
        ReplicaId replica,
        long term,
        EntryId entry
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.ReadElsewhere,
        Level = LogLevel.Debug,
        Message = "Replica {Group} {Replica}: a read goes to another replica: {Reason}"
    )]
    public static partial void LogElsewhere(ILogger logger, RaftGroupId group, ReplicaId replica, string reason);

    [LoggerMessage(
        EventId = (int)RaftEvent.ReadElsewhere,
        Level = LogLevel.Error,
        Message = "Replica {Group} {Replica}: what it has on its disk can't be read; the read goes to another "
            + "replica. Check the disk."
    )]
    public static partial void LogUnreadable(ILogger logger, RaftGroupId group, ReplicaId replica, Exception exception);

    [LoggerMessage(
        EventId = (int)RaftEvent.LogCompacted,
        Level = LogLevel.Debug,
        Message = "Replica {Group} {Replica} {Term}: compacts its log up to {Index}."
    )]
    public static partial void LogCompacted(
        ILogger logger,
        RaftGroupId group,
        ReplicaId replica,
        long term,
        long index
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.SnapshotSent,
        Level = LogLevel.Information,
        Message = "Replica {Group} {Replica} {Term}: snapshot at {Position} for {To} {What}."
    )]
    public static partial void LogTransfer(
        ILogger logger,
        RaftGroupId group,
        ReplicaId replica,
        long term,
        ReplicaId to,
        EntryId position,
        string what
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.SnapshotSent,
        Level = LogLevel.Error,
        Message = "Replica {Group} {Replica}: its state can't be sent to {To}, which needs it: a part of it has "
            + "{Bytes} bytes, and silos send each other up to {Limit}. Raise SiloMessagingOptions.MaxMessageBodySize "
            + "on all silos."
    )]
    public static partial void LogPartTooLarge(
        ILogger logger,
        RaftGroupId group,
        ReplicaId replica,
        ReplicaId to,
        int bytes,
        int limit
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.SnapshotInstalled,
        Level = LogLevel.Information,
        Message = "Replica {Group} {Replica} {Term}: snapshot at {Position} is installed."
    )]
    public static partial void LogInstalled(
        ILogger logger,
        RaftGroupId group,
        ReplicaId replica,
        long term,
        EntryId position
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.ReplicaDecision,
        Level = LogLevel.Trace,
        Message = "Replica {Group} {Replica} {Term}: {Decision}."
    )]
    public static partial void LogDecision(
        ILogger logger,
        RaftGroupId group,
        ReplicaId replica,
        long term,
        TraceEvent decision
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.ReplicaSleep,
        Level = LogLevel.Debug,
        Message = "Replica {Group} {Replica} {Term}: {What}."
    )]
    public static partial void LogSleep(ILogger logger, RaftGroupId group, ReplicaId replica, long term, string what);

    [LoggerMessage(
        EventId = (int)RaftEvent.StateNotSaved,
        Level = LogLevel.Error,
        Message = "Replica {Group} {Replica}: its state machine could not write its state out at {Index}; the log "
            + "is not compacted."
    )]
    public static partial void LogNotSaved(
        ILogger logger,
        RaftGroupId group,
        ReplicaId replica,
        long index,
        Exception exception
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.MembershipStep,
        Level = LogLevel.Information,
        Message = "Replica {Group} {Replica} {Term}: {Step}: {Result}."
    )]
    public static partial void LogMembership(
        ILogger logger,
        RaftGroupId group,
        ReplicaId replica,
        long term,
        string step,
        ProposeResult result
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.CommandPassedOver,
        Level = LogLevel.Warning,
        Message = "Replica {Group} {Replica} {Term}: skips command {Offset} of entry {Entry}, as an operator "
            + "requested."
    )]
    public static partial void LogPassedOver(
        ILogger logger,
        RaftGroupId group,
        ReplicaId replica,
        long term,
        int offset,
        EntryId entry
    );
}
