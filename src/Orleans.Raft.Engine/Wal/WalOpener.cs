namespace Orleans.Raft.Storage.Engine;

/// <summary>Opens a data directory: lock, identity, recovery (docs/safety/history.md#openings, docs/safety/disk.md#sync-batches).</summary>
internal sealed class WalOpener(IFileSystem files, string directory, RaftEngineOptions options)
{
    private readonly WalPaths _paths = new WalPaths(directory);

    /// <summary>What was cut off the end, or null.</summary>
    public string? CutTail { get; private set; }

    /// <summary>True if the log ends with a marker that everything before it is durable.</summary>
    public bool EndsWithMarker { get; private set; }

    /// <summary>
    /// Opens the directory, creating a store if it is empty. The caller releases the lock after disposing the log.
    /// </summary>
    public (WalLog Log, IDisposable Lock) Open(string serviceId, string siloName)
    {
        files.CreateDirectory(_paths.LogDirectory);
        files.SyncDirectory(_paths.Directory);
        var held = files.Lock(_paths.Lock, options.AcceptMissingLocks);
        try
        {
            var log = files.FileExists(_paths.Identity) ? Recover(serviceId, siloName) : Create(serviceId, siloName);
            return (log, held);
        }
        catch (NoRoomException refusal)
        {
            held.Dispose();
            throw new IOException(DiskError.Describe(_paths.Directory, DiskErrorKind.NoRoom, refusal.Message), refusal);
        }
        catch
        {
            held.Dispose();
            throw;
        }
    }

    private WalLog Create(string serviceId, string siloName)
    {
        RefuseWhatHoldsData();
        var identity = new IdentityFile(Guid.NewGuid(), 1, serviceId, siloName);
        var segments = new SegmentStore(new SegmentFiles(files, _paths), identity.StoreId, options.SegmentBytes);
        segments.Begin();

        // The identity is written last, so an identity without a log proves that the log was lost.
        identity.Write(files, _paths.Identity);
        return new WalLog(new StoreIdentity(identity.StoreId, identity.OpenCounter), segments, options.CacheBytes);
    }

    /// <summary>
    /// Throws if a directory without an identity holds a batch; a new or half-created directory has none.
    /// </summary>
    private void RefuseWhatHoldsData()
    {
        var names = files.ListFiles(_paths.LogDirectory).Where(EngineOwnedFiles.IsSegment);
        foreach (var path in names.Select(_paths.InLog))
        {
            var bytes = files.ReadAll(path);
            if (
                bytes.Length > SegmentHeader.Size
                && BatchHeader.TryRead(bytes.AsSpan(SegmentHeader.Size), out var batch)
            )
            {
                throw new CorruptionException(
                    _paths.Identity,
                    0,
                    "the identity of a directory that holds a log",
                    $"no such file, but batch {batch.Sequence} in {path}"
                );
            }
        }
    }

    private WalLog Recover(string serviceId, string siloName)
    {
        var identity = IdentityFile.Read(files, _paths.Identity);
        identity.CheckOwner(_paths.Identity, serviceId, siloName);
        var manifest = Manifest.ReadFor(files, _paths.Manifest, identity.StoreId);
        List<Segment> segments = [];
        try
        {
            new SegmentFiles(files, _paths).OpenListed(manifest, segments, readOnly: false);
            return Recover(identity, manifest, segments);
        }
        catch
        {
            segments.ForEach(static segment => segment.Dispose());
            throw;
        }
    }

    /// <summary>
    /// Makes the recovered log durable, since it may exist only in the page cache. Only the last batch can be in doubt.
    /// That batch is rewritten, because after a failed fsync the cache keeps the bytes and marks them clean: another
    /// fsync would succeed without writing them.
    /// </summary>
    private void MakeDurable(WalRecovery recovery, Manifest manifest, bool dropsReady)
    {
        if (recovery.LastBatch is var (segment, offset, size))
        {
            var bytes = new byte[size];
            if (segment.File.Read(offset, bytes) != size)
            {
                throw new IOException(
                    $"{segment.File.Path}: the batch of {size} bytes at offset {offset} can't be read again."
                );
            }

            segment.File.Write(offset, bytes);
            segment.File.SyncData();
        }

        if (recovery.Ready is { } ready && (recovery.CutTail is not null || dropsReady))
        {
            // The torn batch may be in the ready segment; unless erased, every opening would report it again. And a
            // batch in a file that is not listed reads as damage.
            ready.File.Write(SegmentHeader.Size, new byte[BatchHeader.Alignment]);
            ready.File.SyncData();
        }

        // The manifest is rewritten too, since its rename may exist only in the cache. It must also unseal the last
        // used segment, which becomes active again if the next segment's first batch was cut: otherwise a later opening
        // would trust the old index and miss the new writes.
        var last = recovery.Used[^1].Id;
        var entries = manifest
            .Segments.Where(listed => listed.Segment <= last || !dropsReady)
            .Select(listed => listed.Segment < last ? listed : new ManifestEntry(listed.Segment, 0, 0, 0, 0));
        new Manifest(manifest.StoreId, [.. entries]).Write(files, _paths.Manifest);
    }

    private WalLog Recover(IdentityFile identity, Manifest manifest, List<Segment> segments)
    {
        // Raised before anything else happens in this incarnation, so that no two incarnations have one number.
        identity = identity with { OpenCounter = identity.OpenCounter + 1 };
        identity.Write(files, _paths.Identity);

        var segmentFiles = new SegmentFiles(files, _paths);
        var store = new SegmentStore(segmentFiles, identity.StoreId, options.SegmentBytes);
        var log = new WalLog(new StoreIdentity(identity.StoreId, identity.OpenCounter), store, options.CacheBytes);
        var recovery = new WalRecovery(files, _paths, manifest, segments, new WalReplay(log));
        recovery.Run(useIndexes: true);
        segmentFiles.RefuseIfUsed(manifest);
        segmentFiles.CleanUp(manifest, options.SegmentBytes);
        CutTail = recovery.CutTail;

        // An empty segment that was sized for a larger volume can cause a shortage on a small one. Then nothing fills
        // it, so it would never go. The active one stays: on a full volume it has the only room for what cuts the log.
        var dropsReady = recovery.Ready?.Size > options.SegmentBytes;
        MakeDurable(recovery, manifest, dropsReady);
        if (dropsReady)
        {
            segmentFiles.Recycle(recovery.Ready!, keep: false);
        }

        EndsWithMarker = recovery.EndsWithMarker;
        store.Adopt(recovery, dropsReady ? null : recovery.Ready);
        log.Adopt(recovery);
        return log;
    }
}
