using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft;

/// <summary>Lists, verifies and deletes the backups in a sink. None of this needs a cluster.</summary>
public static class RaftBackupSinkExtensions
{
    /// <summary>
    /// Reads the manifests of all full backups, newest first. Folders without a manifest are left out. Increments are not
    /// listed one by one, but as the <see cref="RaftBackup.Chain"/> of their full backup.
    /// </summary>
    public static async Task<IReadOnlyList<RaftBackup>> ListBackupsAsync(
        this IRaftBackupSink sink,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(sink);
        return await (await ChainListing.ReadAsync(sink, cancellationToken)).ListAsync(cancellationToken);
    }

    /// <summary>Does what <see cref="FindBackupAsync"/> does, for a time and a service.</summary>
    /// <param name="sink">Where the backups are.</param>
    /// <param name="time">The latest acceptable moment.</param>
    /// <param name="serviceId">If the sink has backups of this service, those of other services are passed over.</param>
    /// <param name="cancellationToken">Ends the search.</param>
    /// <inheritdoc cref="FindBackupAsync" path="/exception"/>
    public static Task<RaftBackup?> FindBackupAtAsync(
        this IRaftBackupSink sink,
        DateTimeOffset time,
        string? serviceId = null,
        CancellationToken cancellationToken = default
    ) => sink.FindBackupAsync(new RaftBackupQuery { Time = time, ServiceId = serviceId }, cancellationToken);

    /// <summary>
    /// Finds the newest backup or increment whose moment is at or before a time; null if there is none. Its name can be
    /// verified and restored. A cluster that was restored takes the place of the one whose backup it got, unless that
    /// one went on writing. Clusters that were always empty are skipped if there are others.
    /// </summary>
    /// <param name="sink">Where the backups are.</param>
    /// <param name="query">The time, and what decides if that alone does not.</param>
    /// <param name="cancellationToken">Ends the search.</param>
    /// <exception cref="RaftException">Several clusters may be meant, or a newer restore point was completed and cannot
    /// be restored. The message names them.</exception>
    public static async Task<RaftBackup?> FindBackupAsync(
        this IRaftBackupSink sink,
        RaftBackupQuery query,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(sink);
        ArgumentNullException.ThrowIfNull(query);
        var choice = await RestorePointChoice.FindAsync(query, own: null, time =>
            RestorePointSearchResult.ReadAllAsync(sink, time, query.AcceptOlder, cancellationToken)
        );
        return choice.RestorePoint;
    }

    /// <summary>
    /// Reads every record of a backup, and compares each file's length and checksum with the manifest. A full backup is
    /// read with its increments, and an increment with all that it builds on. Of an encrypted backup only the lengths and
    /// checksums are compared; see <see cref="VerifyWithKeysAsync"/>.
    /// </summary>
    /// <param name="sink">Where it is.</param>
    /// <param name="name">Its name.</param>
    /// <param name="progress">Counts bytes.</param>
    /// <param name="cancellationToken">Ends the verification.</param>
    /// <exception cref="InvalidDataException">The backup is damaged or incomplete.</exception>
    /// <exception cref="RaftException">It does not exist.</exception>
    public static Task<RaftBackup> VerifyAsync(
        this IRaftBackupSink sink,
        string name,
        IProgress<RaftBackupProgress>? progress = null,
        CancellationToken cancellationToken = default
    ) => sink.CheckAsync(name, keys: null, progress, cancellationToken);

    /// <summary>Does what <see cref="VerifyAsync"/> does, and also authenticates and decrypts an encrypted backup.</summary>
    /// <param name="sink">Where it is.</param>
    /// <param name="name">Its name.</param>
    /// <param name="keys">Keys by their names, as in <see cref="Configuration.RaftBackupOptions.Keys"/>.</param>
    /// <param name="progress">Counts bytes.</param>
    /// <param name="cancellationToken">Ends the verification.</param>
    /// <exception cref="ArgumentException">A key is invalid.</exception>
    /// <exception cref="InvalidDataException">The backup is damaged or incomplete, or has been changed.</exception>
    /// <exception cref="RaftException">It does not exist or is not encrypted, or its key is missing.</exception>
    public static Task<RaftBackup> VerifyWithKeysAsync(
        this IRaftBackupSink sink,
        string name,
        IEnumerable<KeyValuePair<string, string>> keys,
        IProgress<RaftBackupProgress>? progress = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(keys);
        return sink.CheckAsync(
            name,
            new BackupKeys(keys) { IfUnencrypted = "verify it without keys" },
            progress,
            cancellationToken
        );
    }

    /// <summary>Deletes a backup's manifest, the files that it names, and its increments. Other files are kept.</summary>
    /// <exception cref="RaftException">The name is that of an increment, which is deleted only with its full backup.</exception>
    /// <exception cref="InvalidDataException">The manifest is unreadable, so nothing was deleted.</exception>
    public static async Task DeleteBackupAsync(
        this IRaftBackupSink sink,
        string name,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(sink);
        RequireNoIncrement(BackupNames.Require(name));
        var listing = await ChainListing.ReadAsync(sink, name, cancellationToken);
        RaftBackup? backup;
        try
        {
            backup = await sink.FindAsync(name, cancellationToken)
                ?? await listing.DescribeLostAsync(name, cancellationToken);
        }
        catch (InvalidDataException exception)
        {
            // An unreadable file that marks a backup as incomplete is the first and only one that its silo wrote.
            backup =
                await sink.HasAsync(name, BackupManifest.Complete, cancellationToken)
                || await BackupManifest.HasForeignMarkerAsync(sink, name, cancellationToken)
                    ? throw new InvalidDataException(
                        $"Nothing was deleted, because the manifest of '{name}' does not tell which files belong to it. "
                            + $"Delete them in {sink} yourself.",
                        exception
                    )
                    : new RaftBackup { Name = name, Problem = exception.Message };
        }

        if (backup is not null)
        {
            await listing.DeleteIncrementsAsync(backup, cancellationToken);
            await sink.DeleteFilesAsync(backup, cancellationToken);
        }
    }

    /// <exception cref="RaftException">The name is that of an increment.</exception>
    internal static void RequireNoIncrement(string name)
    {
        if (IncrementName.Parse(name) is { } increment)
        {
            throw new RaftException(
                $"'{name}' is an increment, on which later ones may build. Increments are deleted together with their full "
                    + $"backup, which is '{increment.Base}'."
            );
        }
    }

    /// <summary>Deletes a backup so that it is listed as incomplete if the deletion is interrupted.</summary>
    internal static async Task DeleteFilesAsync(
        this IRaftBackupSink sink,
        RaftBackup backup,
        CancellationToken cancellationToken
    )
    {
        try
        {
            if (backup.Problem is null)
            {
                await sink.DeleteAsync(backup.Name, BackupManifest.Incomplete, cancellationToken);
                await BackupManifest.WriteAsync(sink, backup, BackupManifest.Incomplete, cancellationToken);
            }
        }
        catch (Exception) when (!cancellationToken.IsCancellationRequested)
        {
            // A full sink takes no file, and needs the deletion most. The manifest then names the parts to the end.
            foreach (var part in backup.Parts)
            {
                await sink.DeleteAsync(backup.Name, part.File, cancellationToken);
            }
        }

        await sink.DeleteIncompleteAsync(backup, cancellationToken);
    }

    internal static async Task DeleteIncompleteAsync(
        this IRaftBackupSink sink,
        RaftBackup backup,
        CancellationToken cancellationToken
    )
    {
        // The manifest twice, because the writer may store it meanwhile (docs/safety/backups.md#backup-lease).
        string[] files =
        [
            BackupManifest.Complete,
            .. backup.Parts.Select(part => part.File),
            BackupManifest.Complete,
            BackupManifest.Incomplete,
        ];
        foreach (var file in files)
        {
            await sink.DeleteAsync(backup.Name, file, cancellationToken);
        }
    }

    internal static async Task<bool> HasAsync(
        this IRaftBackupSink sink,
        string name,
        string file,
        CancellationToken cancellationToken
    )
    {
        await using var stream = await sink.OpenReadAsync(name, file, cancellationToken);
        return stream is not null;
    }

    /// <summary>A backup as a listing shows it; null if there is none.</summary>
    internal static async Task<RaftBackup?> DescribeAsync(
        this IRaftBackupSink sink,
        string name,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await sink.FindAsync(name, cancellationToken);
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            return new RaftBackup { Name = name, Problem = exception.Message };
        }
    }

    /// <summary>A complete or incomplete backup; null if there is none.</summary>
    internal static async Task<RaftBackup?> FindAsync(
        this IRaftBackupSink sink,
        string name,
        CancellationToken cancellationToken
    )
    {
        InvalidDataException? damage = null;
        try
        {
            if (await BackupManifest.ReadAsync(sink, name, BackupManifest.Complete, cancellationToken) is { } complete)
            {
                // A backup that was renamed or copied by hand is no longer the schedule's to delete.
                return complete with { Name = name, IsScheduled = complete.IsScheduled && complete.Name == name };
            }
        }
        catch (InvalidDataException exception)
        {
            // The manifest may be half written.
            damage = exception;
        }

        if (await BackupManifest.ReadAsync(sink, name, BackupManifest.Incomplete, cancellationToken) is { } begun)
        {
            return begun with
            {
                Name = name,
                IsScheduled = begun.IsScheduled && begun.Name == name,
                Problem = $"The backup '{name}' is incomplete: it is still being written, or was interrupted.",
            };
        }

        if (damage is null)
        {
            return null;
        }

        throw damage;
    }

    internal static async Task<RaftBackup> GetCompleteAsync(
        this IRaftBackupSink sink,
        string name,
        CancellationToken cancellationToken
    ) =>
        await sink.FindAsync(name, cancellationToken) switch
        {
            null => throw new RaftException($"There is no backup '{name}' with a {BackupManifest.Complete} in {sink}."),
            { Problem: { } problem } => throw new InvalidDataException(problem),
            var backup => backup,
        };

    /// <summary>
    /// Copies a backup with its chain, and compares it with its checksums on the way. Links that the target has are skipped,
    /// so a copy can be resumed, or brought up to date.
    /// </summary>
    internal static async Task<RaftBackup> CopyAsync(
        this IRaftBackupSink source,
        string name,
        IRaftBackupSink target,
        IProgress<RaftBackupProgress>? progress,
        CancellationToken cancellationToken,
        bool withLater = true
    )
    {
        var (backup, chain) = await source.FollowAsync(name, keys: null, withLater, progress, cancellationToken);
        var missing = new List<RaftBackup>();
        foreach (var (place, link) in chain.Links.Reverse().Index())
        {
            progress?.Report(new(place, 0, "Looking for an earlier copy."));
            var had = await BackupManifest.ReadAsync(target, link.Name, BackupManifest.Complete, cancellationToken);
            if (had?.Id != link.Id)
            {
                missing.Add(link);
            }
        }

        var reader = new PartReader(source, "Copying", missing.Sum(static link => link.Bytes), progress);
        foreach (var link in missing)
        {
            await BackupManifest.WriteAsync(target, link, BackupManifest.Incomplete, cancellationToken);
            foreach (var part in link.Parts)
            {
                await reader.ReadBytesAsync(
                    link,
                    part,
                    content => target.WriteAsync(link.Name, part.File, content, cancellationToken),
                    cancellationToken
                );
            }

            await BackupManifest.WriteAsync(target, link, BackupManifest.Complete, cancellationToken);
            await target.TryDeleteMarkerAsync(link.Name, cancellationToken);
        }

        return backup;
    }

    /// <summary>
    /// Deletes the file that marked a backup as incomplete. Returns why that failed, or null. The backup is complete
    /// either way, since readers prefer its manifest, and some stores refuse all deletions.
    /// </summary>
    internal static async Task<Exception?> TryDeleteMarkerAsync(
        this IRaftBackupSink sink,
        string name,
        CancellationToken cancellationToken
    )
    {
        try
        {
            await sink.DeleteAsync(name, BackupManifest.Incomplete, cancellationToken);
            return null;
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            return exception;
        }
    }

    /// <summary>Verifies a backup with its chain, as far as that is possible with these keys or with none.</summary>
    internal static async Task<RaftBackup> CheckAsync(
        this IRaftBackupSink sink,
        string name,
        BackupKeys? keys,
        IProgress<RaftBackupProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(sink);
        var (backup, chain) = await sink.FollowAsync(name, keys, withLater: true, progress, cancellationToken);
        var reader = new PartReader(sink, "Verifying", chain.Whole.Bytes, progress);

        // The oldest first, so that all before the damage is known to be intact.
        foreach (var link in chain.Links.Reverse())
        {
            await reader.VerifyAsync(link, keys, cancellationToken);
        }

        return backup;
    }

    // The chain of an increment ends with it, and that of a full backup with its newest complete increment.
    private static async Task<(RaftBackup Backup, BackupChain Chain)> FollowAsync(
        this IRaftBackupSink sink,
        string name,
        BackupKeys? keys,
        bool withLater,
        IProgress<RaftBackupProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        var later = withLater ? (await ChainListing.ReadAsync(sink, name, cancellationToken)).Increments[name] : [];
        var newest = name;
        foreach (var increment in later)
        {
            // Not the listing's choice, which passes over what is damaged or lies behind a gap.
            if (await sink.FindAsync(increment.Text, cancellationToken) is { Problem: null })
            {
                newest = increment.Text;
                break;
            }
        }

        var chain = await BackupChain.ReadAsync(sink, newest, keys, progress, cancellationToken);
        return (newest == name ? chain.Newest : ChainListing.WithChain(chain.Base, chain.Newest), chain);
    }
}
