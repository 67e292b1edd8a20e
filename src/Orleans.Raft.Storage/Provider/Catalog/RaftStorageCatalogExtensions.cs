using Orleans.Storage;

namespace Orleans.Raft;

#pragma warning disable RS0026 // The overloads differ in their required parameters, so no call is ambiguous.

/// <summary>The methods of <see cref="IRaftStorageCatalog"/> for callers that need no progress reports.</summary>
public static class RaftStorageCatalogExtensions
{
    /// <inheritdoc cref="IRaftStorageCatalog.ExportAsync(IProgress{RaftExportProgress}, CancellationToken)"
    /// path="/*[not(self::param[@name='progress'])]"/>
    public static IAsyncEnumerable<RaftStateRecord> ExportAsync(
        this IRaftStorageCatalog catalog,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(catalog);
        return catalog.ExportAsync(progress: null, cancellationToken);
    }

    /// <inheritdoc cref="IRaftStorageCatalog.ExportAsync(GrainType?, string, IProgress{RaftExportProgress},
    /// CancellationToken)" path="/*[not(self::param[@name='progress'])]"/>
    public static IAsyncEnumerable<RaftStateRecord> ExportAsync(
        this IRaftStorageCatalog catalog,
        GrainType? grainType,
        string? keyPrefix,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(catalog);
        return catalog.ExportAsync(grainType, keyPrefix, progress: null, cancellationToken);
    }

    /// <inheritdoc cref="IRaftStorageCatalog.ImportAsync{T}(IGrainStorage, string, IAsyncEnumerable{GrainId},
    /// IProgress{RaftImportProgress}, CancellationToken)" path="/*[not(self::param[@name='progress'])]"/>
    public static Task<RaftImportProgress> ImportAsync<T>(
        this IRaftStorageCatalog catalog,
        IGrainStorage source,
        string stateName,
        IAsyncEnumerable<GrainId> grains,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(catalog);
        return catalog.ImportAsync<T>(source, stateName, grains, progress: null, cancellationToken);
    }

    /// <inheritdoc cref="IRaftStorageCatalog.ImportAsync(IAsyncEnumerable{RaftStateRecord}, RaftImportOptions,
    /// CancellationToken)" path="/*[not(self::param[@name='options'])]"/>
    public static Task<RaftImportProgress> ImportAsync(
        this IRaftStorageCatalog catalog,
        IAsyncEnumerable<RaftStateRecord> records,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(catalog);
        return catalog.ImportAsync(records, options: null, cancellationToken);
    }

    /// <inheritdoc cref="IRaftStorageCatalog.BackupAsync" path="/*[not(self::param[@name='progress'])]"/>
    public static Task<RaftExportProgress> BackupAsync(
        this IRaftStorageCatalog catalog,
        Stream destination,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(catalog);
        return catalog.BackupAsync(destination, progress: null, cancellationToken);
    }

    /// <inheritdoc cref="IRaftStorageCatalog.RestoreAsync(Stream, RaftImportMode, IProgress{RaftImportProgress}, CancellationToken)" path="/*[not(self::param[@name='progress'])]"/>
    public static Task<RaftImportProgress> RestoreAsync(
        this IRaftStorageCatalog catalog,
        Stream source,
        RaftImportMode mode,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(catalog);
        return catalog.RestoreAsync(source, mode, progress: null, cancellationToken);
    }

    /// <inheritdoc cref="IRaftStorageCatalog.RewriteAsync" path="/*[not(self::param[@name='progress'])]"/>
    public static Task<RaftImportProgress> RewriteAsync(
        this IRaftStorageCatalog catalog,
        GrainType grainType,
        string stateName,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(catalog);
        return catalog.RewriteAsync(grainType, stateName, progress: null, cancellationToken);
    }
}
