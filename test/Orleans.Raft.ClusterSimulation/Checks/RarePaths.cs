namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// The paths that a long run must reach, since it would otherwise prove nothing about them. Most are counted by the lines
/// that the product logs.
/// </summary>
internal static class RarePaths
{
    public const string UnsyncedWriteLost = "a crash loses a write";
    public const string DrainedSiloRemoved = "a drained silo is removed";
    public const string MembershipCut = "a silo cannot read the membership table";
    public const string OutboxFull = "an outbox is full";
    public const string BackupRestored = "a backup is restored";
    public const string RestoreResumed = "an interrupted restore is resumed";
    public const string DamagedBackupRejected = "a damaged backup is rejected";
    public const string StrayImported = "a state is imported during a restore";
    public const string BackupExpired = "the schedule deletes a file";
    public const string IncrementCompared = "an increment is compared with a full backup";
    public const string IncrementRestored = "an increment is restored";
    public const string LeaseLost = "a silo loses its lease on backups";
    public const string BarrierDelayed = "a request of a backup's barrier is late";
    public const string BackupMeetsSplit = "a backup waits for a split to seal";
    public const string DriverPaused = "the driver of a split pauses";
    public const string SplitCompared = "the rows of a split are compared";
    public const string SplitOutrun = "callers outrun a split";
    public const string LateUndo = "a failed call undoes its change late";
    public const string EventsDiscarded = "a call discards its events";
    public const string FeedCompared = "the change feed is compared with the writes";
    public const string QueryJudged = "all pages of a query are judged";
    public const string DuplicateRefused = "a unique index refuses a duplicate";
    public const string JointRead = "several groups are read from one view";
    public const string HealthyJudged = "a verdict of healthy is judged";
    public const string FindingJudged = "a verdict with problems is judged";
    public const string StopJudged = "a permission to stop is judged";
    public const string StatePatched = "a state is patched";
    public const string StateExpired = "a state expires";
    public const string ExpiryResumed = "expiry is resumed after a restore";

    /// <summary>From so many seeds on, a path that none has reached fails the run.</summary>
    public const int LongRun = 1000;

    public static IEnumerable<string> Required =>
        [
            UnsyncedWriteLost,
            DrainedSiloRemoved,
            MembershipCut,
            OutboxFull,
            BackupRestored,
            RestoreResumed,
            DamagedBackupRejected,
            StrayImported,
            BackupExpired,
            IncrementCompared,
            IncrementRestored,
            "BackupService.LogChainEnded",
            LeaseLost,
            BarrierDelayed,
            BackupMeetsSplit,
            DriverPaused,
            SplitCompared,
            SplitOutrun,
            LateUndo,
            EventsDiscarded,
            StatePatched,
            StateExpired,
            ExpiryResumed,
            FeedCompared,
            QueryJudged,
            DuplicateRefused,
            HealthyJudged,
            FindingJudged,
            StopJudged,
            "IndexBuilder.LogStateFailed",
            Of(StepKind.Death),
            Of(StepKind.Repair),
            Of(StepKind.Drain),
            Of(StepKind.Rebuild),
            Of(StepKind.Balance),
            .. Enum.GetNames<Outcome>().Select(static outcome => $"calls: {outcome}"),
            .. Enum.GetValues<Fault>().Except([Fault.None]).Select(static fault => $"fault: {fault}"),
            .. Enum.GetNames<SplitStage>().Append("Sending again").Select(static stage => $"split: {stage}"),
            nameof(RaftEvent.SnapshotInstalled),
            nameof(RaftEvent.ReplicaSleep),
            nameof(RaftEvent.ReplicaErased),
            nameof(RaftEvent.DiskHangs),
            nameof(RaftEvent.DiskFull),
            nameof(RaftEvent.CopyReplaced),
            nameof(RaftEvent.BoundAnew),
            nameof(RaftEvent.GroupRecovered),
            nameof(RaftEvent.Quarantine),
            nameof(RaftEvent.DirectorySetAside),
            nameof(RaftEvent.GroupSplit),
            "OutboxRelay.LogBlocked",
        ];

    /// <summary>A step of the autopilot that was checked.</summary>
    public static string Of(StepKind kind) => $"autopilot: {kind}";
}
