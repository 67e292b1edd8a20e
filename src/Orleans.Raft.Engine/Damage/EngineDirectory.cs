using System.Globalization;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// The engine's data directory as files. The checks open the files by their names, beside the running stores, so no
/// cache or open handle of the stores hides what a restart would find.
/// </summary>
/// <param name="paths">The directory.</param>
/// <param name="acceptsMissingLocks">Whether it may be changed on a file system without locks.</param>
/// <param name="time">Names the evidence.</param>
internal sealed class EngineDirectory(WalPaths paths, bool acceptsMissingLocks, TimeProvider time)
    : IDataDirectory,
        IRewritableDirectory
{
    private readonly PhysicalFileSystem _files = PhysicalFileSystem.Instance;
    private readonly DamageReportFolder _evidence = new(paths, time);

    public TimeSpan DeletedDataRetention { get; init; }

    public Guid? ReadStoreId()
    {
        try
        {
            return IsGone(paths.Identity) ? null : IdentityFile.Read(_files, paths.Identity).StoreId;
        }
        catch (Exception e) when (e is CorruptionException || DiskError.IsBadMedium(e))
        {
            return null;
        }
    }

    public bool IsDamage(Exception failure) =>
        failure is CorruptionException { IsForeign: false }
        || DiskError.IsBadMedium(failure)
        || (failure is IOException { InnerException: RocksDbException cause } && StateScrub.IsDamage(cause));

    public string? FindMissing() =>
        Array.Find([paths.Identity, paths.Manifest, Path.Combine(paths.StateDirectory, "CURRENT")], IsGone) is { } file
            ? $"{file} is gone"
            : new LogScrub(_files, paths).FindMissing();

    public async Task<string?> ScrubAsync(ILogStore log, Func<long, Task> pace) =>
        await new LogScrub(_files, paths).RunAsync(log, pace).ConfigureAwait(false)
        ?? await StateScrub.RunAsync(paths.StateDirectory, pace).ConfigureAwait(false);

    public string SetAside(string damage)
    {
        _files.CreateDirectory(paths.Directory);
        using var held = _files.Lock(paths.Lock, acceptsMissingLocks);

        // The volume may be too full even for an empty file.
        new Ballast(_files, paths.Directory).ReleaseIfNeeded();
        _files.Create(paths.Renewing).Dispose();
        _files.SyncDirectory(paths.Directory);
        return _evidence.TakeStores(damage);
    }

    public bool IsRenewing() => !IsGone(paths.Renewing);

    // Needs no sync: if the file comes back after a power cut, the next start deletes it again.
    public void EndRenewal()
    {
        if (IsRenewing())
        {
            _files.Delete(paths.Renewing);
        }
    }

    public DateTimeOffset? ReadRewriteTime() =>
        !IsGone(paths.Rewritten)
        && DateTimeOffset.TryParse(File.ReadAllText(paths.Rewritten), CultureInfo.InvariantCulture, out var began)
            ? began
            : null;

    // A silo whose files were deleted may have the last copy in those that it has open.
    public async Task RewriteAsync(
        ILogStore log,
        IStateStore state,
        DateTimeOffset began,
        CancellationToken cancellationToken
    )
    {
        if ((FindMissing() ?? (state as IDamageReporter)?.FindMissing()) is { } missing)
        {
            throw new IOException($"The files are not rewritten, because {missing}.");
        }

        await ((WalLogStore)log).RewriteAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
        await ((RocksStateStore)state).RewriteAsync(cancellationToken).ConfigureAwait(false);

        // A power cut must not bring the old files back. If it takes the time instead, the next rewrite comes early.
        _files.SyncDirectory(paths.LogDirectory);
        _files.SyncDirectory(paths.StateDirectory);
        await File.WriteAllTextAsync(paths.Rewritten, $"{began:O}", cancellationToken).ConfigureAwait(false);
    }

    public void DeleteSetAsideStores(TimeSpan age) => _evidence.DeleteStores(age);

    public string SaveEvidence(string subject, string report) => _evidence.Save(subject, report);

    /// <summary>
    /// True only if the file does not exist. <see cref="File.Exists"/> also answers false where it can't tell.
    /// </summary>
    internal static bool IsGone(string path)
    {
        try
        {
            File.GetAttributes(path);
            return false;
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            return true;
        }
    }
}
