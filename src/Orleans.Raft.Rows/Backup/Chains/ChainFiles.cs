namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Which files a sink has of one full backup and its increments. A name in <see cref="IRaftBackupSink.ListAsync"/> does
/// not tell that, because some stores keep listing a folder after its last file is gone. A listing is no snapshot, so
/// it only saves requests: before a file is reported as missing, the sink is asked for it.
/// </summary>
internal sealed class ChainFiles
{
    private readonly IRaftBackupSink _sink;

    // Null if the sink cannot list files.
    private readonly ILookup<string, RaftBackupFile>? _files;

    private ChainFiles(IRaftBackupSink sink, ILookup<string, RaftBackupFile>? files)
    {
        _sink = sink;
        _files = files;
    }

    public static async Task<ChainFiles> ReadAsync(
        IRaftBackupSink sink,
        string full,
        CancellationToken cancellationToken
    ) => new(sink, (await sink.ListFilesAsync(full, cancellationToken))?.ToLookup(static file => file.Backup));

    /// <summary>Knows nothing, and asks the sink for each file.</summary>
    public static ChainFiles Unlisted(IRaftBackupSink sink) => new(sink, files: null);

    /// <summary>Whether an exception means that a sink does not give a file now, as with an archived one.</summary>
    public static bool IsRefusal(Exception exception) => exception is IOException or UnauthorizedAccessException;

    /// <summary>False if a folder is known to be empty.</summary>
    public bool MayHave(string name) => _files?.Contains(name) ?? true;

    /// <summary>False if a file is known to be missing.</summary>
    public bool MayHave(string name, string file) => _files is null || Find(name, file) is not null;

    /// <summary>A file as it was listed; null if it was not.</summary>
    public RaftBackupFile? Find(string name, string file) => _files?[name].FirstOrDefault(one => one.Name == file);

    /// <summary>Whether the listing alone shows all files of a link, in their lengths.</summary>
    public bool ShowsWhole(RaftBackup link) =>
        Find(link.Name, BackupManifest.Complete) is not null
        && link.Parts.All(part => Find(link.Name, part.File)?.Bytes == part.Bytes);

    /// <summary>A number that changes with any listed file of some links. It holds only within this process.</summary>
    public long DigestOf(IEnumerable<string> names) =>
        names.SelectMany(name => _files?[name] ?? []).Sum(static file => (long)file.GetHashCode());

    /// <summary>Reads a link's manifest, and compares the files' lengths with it.</summary>
    /// <param name="name">The full backup or increment.</param>
    /// <param name="parts">The parts that it would have, which show that it was complete if its manifest is
    /// gone.</param>
    /// <param name="known">Its manifest, if that has been read before.</param>
    /// <param name="cancellationToken">Ends the reading.</param>
    public async Task<ChainLinkState> ExamineAsync(
        string name,
        IReadOnlyList<RaftBackupPart> parts,
        RaftBackup? known,
        CancellationToken cancellationToken
    )
    {
        try
        {
            // A second look, because a link that is completed or deleted between two requests seems damaged.
            return await LookAsync(name, parts, known, cancellationToken) is { Problem: null } state
                ? state
                : await LookAsync(name, parts, known: null, cancellationToken);
        }
        catch (Exception exception) when (IsRefusal(exception))
        {
            return new(Manifest: null, exception.Message) { IsUnread = true };
        }
    }

    private async Task<ChainLinkState> LookAsync(
        string name,
        IReadOnlyList<RaftBackupPart> parts,
        RaftBackup? known,
        CancellationToken cancellationToken
    )
    {
        RaftBackup? link;
        try
        {
            link = known ?? await _sink.FindAsync(name, cancellationToken);
        }
        catch (InvalidDataException exception)
        {
            // Without a manifest, it is the first file of the backup that is cut off.
            var isComplete = await _sink.HasAsync(name, BackupManifest.Complete, cancellationToken);
            return new(Manifest: null, isComplete ? exception.Message : null);
        }

        return link switch
        {
            null => new(
                Manifest: null,
                await HasPartAsync(name, parts, cancellationToken)
                    ? Damage(name, $"{BackupManifest.Complete} is missing")
                    : null
            ),
            { Problem: not null } when await FindSpoiledManifestAsync(name, cancellationToken) is { } damage => new(
                Manifest: null,
                damage
            ),
            { Problem: not null } => new(Manifest: null, Problem: null) { Plan = link },
            _ => new(link, await FindDamageAsync(link, cancellationToken)),
        };
    }

    // A store that refuses deletions keeps the marker file of an incomplete link beside the manifest. So an unreadable manifest
    // shows an interruption only if it breaks off, and an object store never keeps a part of a file.
    private async Task<string?> FindSpoiledManifestAsync(string name, CancellationToken cancellationToken)
    {
        try
        {
            await BackupManifest.ReadAsync(_sink, name, BackupManifest.Complete, cancellationToken);
            return null;
        }
        catch (InvalidDataException exception)
        {
            return _sink is not ObjectSink && await BackupManifest.BreaksOffAsync(_sink, name, cancellationToken)
                ? null
                : exception.Message;
        }
    }

    // The file that marks a link as incomplete is written before its parts, and deleted after them.
    private async Task<bool> HasPartAsync(
        string name,
        IReadOnlyList<RaftBackupPart> parts,
        CancellationToken cancellationToken
    )
    {
        var files = _files?[name].Select(static file => file.Name).Where(BackupNames.IsPart)
            ?? parts.Select(static part => part.File);
        foreach (var file in files)
        {
            if (await _sink.HasAsync(name, file, cancellationToken))
            {
                return true;
            }
        }

        return false;
    }

    private async Task<string?> FindDamageAsync(RaftBackup link, CancellationToken cancellationToken)
    {
        foreach (var part in link.Parts.Where(part => Find(link.Name, part.File)?.Bytes != part.Bytes))
        {
            await using var file = await _sink.OpenReadAsync(link.Name, part.File, cancellationToken);
            if (file is null)
            {
                return Damage(link.Name, $"{part.File} is missing");
            }

            if ((file.CanSeek ? file.Length : Find(link.Name, part.File)?.Bytes) is { } bytes && bytes != part.Bytes)
            {
                return Damage(link.Name, $"{part.File} has {bytes} bytes instead of {part.Bytes}");
            }
        }

        return null;
    }

    private static string Damage(string name, string what) => BackupManifest.Damaged(name, what).Message;
}

/// <summary>
/// What a sink has of a full backup or an increment. With neither value, that link was never completed.
/// </summary>
/// <param name="Manifest">Its manifest, if that is there and readable.</param>
/// <param name="Problem">Why it cannot be restored, although it was completed.</param>
internal sealed record ChainLinkState(RaftBackup? Manifest, string? Problem)
{
    /// <summary>What an incomplete link was to become.</summary>
    public RaftBackup? Plan { get; init; }

    /// <summary>Whether the problem is that the sink did not answer, so that the link may be intact.</summary>
    public bool IsUnread { get; init; }

    public bool WasCompleted => Manifest is not null || Problem is not null;
}
