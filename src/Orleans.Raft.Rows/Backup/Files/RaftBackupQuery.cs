namespace Orleans.Raft;

/// <summary>Says which backup or increment <see cref="RaftBackupSinkExtensions.FindBackupAsync"/> is to find.</summary>
public sealed record RaftBackupQuery
{
    /// <summary>The latest acceptable moment. The default finds the newest one.</summary>
    public DateTimeOffset Time { get; init; } = DateTimeOffset.MaxValue;

    /// <summary>If the sink has backups of this service, those of other services are skipped.</summary>
    public string? ServiceId { get; init; }

    /// <summary>
    /// The cluster whose data is wanted: its <see cref="RaftBackup.Cluster"/>, or at least the first eight characters
    /// of that. Null, the default, requires that the backups leave no doubt about the cluster.
    /// </summary>
    public string? Cluster { get; init; }

    /// <summary>
    /// Whether an older restore point is accepted if the newest one up to the time cannot be restored. The default is false.
    /// </summary>
    public bool AcceptOlder { get; init; }
}
