namespace Orleans.Raft;

#pragma warning disable RS0026 // The overloads differ in their required parameters, so no call is ambiguous.

/// <summary>The methods of <see cref="IRaftReminderCatalog"/> for callers that need no progress reports.</summary>
public static class RaftReminderCatalogExtensions
{
    /// <inheritdoc cref="IRaftReminderCatalog.ExportAsync" path="/*[not(self::param[@name='progress'])]"/>
    public static IAsyncEnumerable<ReminderEntry> ExportAsync(
        this IRaftReminderCatalog catalog,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(catalog);
        return catalog.ExportAsync(progress: null, cancellationToken);
    }

    /// <inheritdoc cref="IRaftReminderCatalog.ImportAsync(IAsyncEnumerable{ReminderEntry}, RaftImportMode, IProgress{RaftImportProgress}, CancellationToken)" path="/*[not(self::param[@name='progress'])]"/>
    public static Task<RaftImportProgress> ImportAsync(
        this IRaftReminderCatalog catalog,
        IAsyncEnumerable<ReminderEntry> reminders,
        RaftImportMode mode,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(catalog);
        return catalog.ImportAsync(reminders, mode, progress: null, cancellationToken);
    }

    /// <inheritdoc cref="IRaftReminderCatalog.ImportAsync(IReminderTable, IProgress{RaftImportProgress}, CancellationToken)" path="/*[not(self::param[@name='progress'])]"/>
    public static Task<RaftImportProgress> ImportAsync(
        this IRaftReminderCatalog catalog,
        IReminderTable source,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(catalog);
        return catalog.ImportAsync(source, progress: null, cancellationToken);
    }

    /// <inheritdoc cref="IRaftReminderCatalog.BackupAsync" path="/*[not(self::param[@name='progress'])]"/>
    public static Task<RaftExportProgress> BackupAsync(
        this IRaftReminderCatalog catalog,
        Stream destination,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(catalog);
        return catalog.BackupAsync(destination, progress: null, cancellationToken);
    }

    /// <inheritdoc cref="IRaftReminderCatalog.RestoreAsync" path="/*[not(self::param[@name='progress'])]"/>
    public static Task<RaftImportProgress> RestoreAsync(
        this IRaftReminderCatalog catalog,
        Stream source,
        RaftImportMode mode,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(catalog);
        return catalog.RestoreAsync(source, mode, progress: null, cancellationToken);
    }
}
