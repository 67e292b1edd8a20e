namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// The paths that a long run must reach, since it would otherwise prove nothing about them. Most are counted by the lines
/// that the product logs.
/// </summary>
internal static class RarePaths
{
    public const string UnsyncedWriteLost = "a crash loses a write";
    public const string DrainedSiloRemoved = "a drained silo is removed";
    public const string OutboxFull = "an outbox is full";
    public const string BackupRestored = "a backup is restored";
    public const string RestoreResumed = "an interrupted restore is resumed";

    /// <summary>From so many seeds on, a path that none has reached fails the run.</summary>
    public const int LongRun = 1000;

    public static IEnumerable<string> Required =>
        [
            UnsyncedWriteLost,
            DrainedSiloRemoved,
            OutboxFull,
            BackupRestored,
            RestoreResumed,
            .. Enum.GetNames<Outcome>().Select(static outcome => $"calls: {outcome}"),
            .. Enum.GetValues<Fault>()
                .Except([Fault.None, Fault.LateMembership, Fault.CancelledCalls])
                .Select(static fault => $"fault: {fault}"),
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
}
