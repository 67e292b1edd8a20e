using Microsoft.Extensions.Logging;

namespace Orleans.Raft.Storage.Backup;

/// <summary>The log events of backups and restores.</summary>
internal static partial class BackupEvents
{
    [LoggerMessage(1, LogLevel.Information, "The backup '{Name}' as of {Time:u} is complete, in {Sink}")]
    public static partial void LogTaken(ILogger logger, string name, DateTimeOffset time, IRaftBackupSink? sink);

    [LoggerMessage(2, LogLevel.Error, "The scheduled backup '{Name}' has failed, and will be retried")]
    public static partial void LogFailed(ILogger logger, Exception exception, string name);

    [LoggerMessage(3, LogLevel.Warning, "The backup service could not use the cluster's catalog, and will try again")]
    public static partial void LogNotScheduled(ILogger logger, Exception exception);

    [LoggerMessage(4, LogLevel.Information, "The backup '{Name}' was deleted")]
    public static partial void LogDeleted(ILogger logger, string name);

    [LoggerMessage(5, LogLevel.Warning, "The files of the failed backup '{Name}' could not be deleted")]
    public static partial void LogNotDeleted(ILogger logger, Exception exception, string name);

    [LoggerMessage(
        6,
        LogLevel.Warning,
        "Old backups could not be deleted; the next scheduled backup tries again: {Reason}"
    )]
    public static partial void LogNotExpired(ILogger logger, string reason);

    [LoggerMessage(
        7,
        LogLevel.Warning,
        "The catalog could not record the change to the backup '{Name}', so the age of the last good backup may be wrong"
    )]
    public static partial void LogNotNoted(ILogger logger, Exception exception, string name);

    [LoggerMessage(8, LogLevel.Information, "The backup '{Name}' as of {Time:u} has been restored")]
    public static partial void LogRestored(ILogger logger, string name, DateTimeOffset time);

    [LoggerMessage(
        9,
        LogLevel.Warning,
        "Idle grains could not be deactivated. Restart the silos after the restore if grains were active before it"
    )]
    public static partial void LogNotDeactivated(ILogger logger, Exception exception);

    [LoggerMessage(
        10,
        LogLevel.Information,
        "A backup is taken every {Hours:0.####} hours into {Sink}, and {Keep} are kept"
    )]
    public static partial void LogScheduled(ILogger logger, double hours, IRaftBackupSink? sink, int keep);

    [LoggerMessage(11, LogLevel.Warning, "{Record} was written during the restore, and is replaced by the backup's")]
    public static partial void LogReplaced(ILogger logger, string record);

    [LoggerMessage(12, LogLevel.Warning, "The restore of '{Name}' ended before it wrote anything, and is given up")]
    public static partial void LogGivenUp(ILogger logger, string name);

    [LoggerMessage(14, LogLevel.Debug, "The increment '{Name}' as of {Time:u} is complete")]
    public static partial void LogIncremented(ILogger logger, string name, DateTimeOffset time);

    [LoggerMessage(
        15,
        LogLevel.Warning,
        "The backup '{Name}' gets no more increments, because {Reason}. A full backup follows"
    )]
    public static partial void LogChainEnded(ILogger logger, string name, string reason);

    [LoggerMessage(
        16,
        LogLevel.Warning,
        "No increment has been taken for {StallLimit}, so the groups stop recording changes. Increments continue after the next "
            + "scheduled full backup"
    )]
    public static partial void LogChainStalled(ILogger logger, TimeSpan stallLimit);

    [LoggerMessage(
        17,
        LogLevel.Warning,
        "The full backup that is being taken will get no increments, because {Reason}"
    )]
    public static partial void LogNoChain(ILogger logger, string reason);

    [LoggerMessage(19, LogLevel.Debug, "The backup '{Name}' keeps a file that is no longer needed")]
    public static partial void LogMarkerKept(ILogger logger, Exception exception, string name);

    [LoggerMessage(
        20,
        LogLevel.Warning,
        "The cluster could not leave its record in {Sink}. Until that succeeds, a restore by time may not know of it"
    )]
    public static partial void LogNoRecord(ILogger logger, Exception exception, IRaftBackupSink? sink);

    [LoggerMessage(21, LogLevel.Debug, "The states at the restore point of '{Name}' were not counted")]
    public static partial void LogNotCounted(ILogger logger, Exception exception, string name);

    [LoggerMessage(22, LogLevel.Warning, "The kept backups could not be checked; the next check tries again")]
    public static partial void LogNotChecked(ILogger logger, Exception exception);

    [LoggerMessage(23, LogLevel.Error, "A kept backup cannot be restored: {Problem}")]
    public static partial void LogDamaged(ILogger logger, string problem);

    [LoggerMessage(24, LogLevel.Warning, "The regular verification of the backup '{Name}' has failed")]
    public static partial void LogNotVerified(ILogger logger, Exception exception, string name);

    [LoggerMessage(25, LogLevel.Information, "The restore of '{Name}' continues after {Records} records")]
    public static partial void LogContinued(ILogger logger, string name, long records);

    [LoggerMessage(26, LogLevel.Warning, "The restore fills the groups that '{Family}' has now: {Reason}")]
    public static partial void LogNotSplit(ILogger logger, string family, string reason);
}
