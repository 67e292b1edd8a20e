namespace Orleans.Raft;

/// <summary>The methods of <see cref="IRaftBackups"/> for callers that need no progress reports.</summary>
public static class RaftBackupsExtensions
{
    /// <inheritdoc cref="IRaftBackups.CreateAsync" path="/*[not(self::param[@name='progress'])]"/>
    public static Task<RaftBackup> CreateAsync(
        this IRaftBackups backups,
        string? name,
        IRaftBackupSink? sink,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(backups);
        return backups.CreateAsync(name, sink, progress: null, cancellationToken);
    }

    /// <inheritdoc cref="IRaftBackups.RestoreAsync" path="/*[not(self::param[@name='progress'])]"/>
    public static Task<RaftBackup> RestoreAsync(
        this IRaftBackups backups,
        string name,
        IRaftBackupSink? sink,
        IReadOnlyCollection<string>? skip,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(backups);
        return backups.RestoreAsync(name, sink, skip, progress: null, cancellationToken);
    }
}
