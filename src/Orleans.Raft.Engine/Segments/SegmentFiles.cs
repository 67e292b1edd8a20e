namespace Orleans.Raft.Storage.Engine;

/// <summary>Makes, recycles and deletes the files of segments. Called by one thread at a time.</summary>
internal sealed class SegmentFiles(IFileSystem files, WalPaths paths)
{
    public const string NextName = "next.tmp";

    private const string SparePrefix = "spare-";
    private const int ZeroChunk = 1 << 20;

    // Small, because Linux caches a file in pages as large as the writes that created them, and each later small write
    // and fsync walks all blocks of its page.
    private const int ZeroWrite = 16 << 10;

    private readonly List<(string Path, long Size)> _spares = [];
    private byte[]? _zeros;
    private long _spareBytes;
    private volatile bool _isAwaited;

    /// <summary>Size of the files that wait to be used again.</summary>
    public long SpareBytes => Volatile.Read(ref _spareBytes);

    /// <summary>True while the writer waits for the next segment; zero-filling then stops early.</summary>
    public bool IsAwaited
    {
        get => _isAwaited;
        set => _isAwaited = value;
    }

    /// <summary>Makes an empty segment under its final name. It counts once the manifest lists it.</summary>
    /// <param name="storeId">The store that it belongs to.</param>
    /// <param name="id">Its number.</param>
    /// <param name="size">Size of the file.</param>
    /// <param name="areZerosWritten">False to allocate the file without writing zeros.</param>
    public Segment Make(Guid storeId, long id, long size, bool areZerosWritten)
    {
        var spare = _spares.FindIndex(spare => spare.Size == size);
        var path = spare >= 0 ? _spares[spare].Path : paths.InLog(NextName);
        if (spare < 0)
        {
            try
            {
                Fill(path, size, areZerosWritten);
            }
            catch (IOException)
            {
                LetGo(path);
                throw;
            }
        }

        // Old batches in a spare carry another segment's number, so they are never mistaken for this segment's.
        using (var file = files.Open(path))
        {
            file.Write(0, new SegmentHeader(storeId, id, size).ToBytes());
            file.SyncData();
        }

        // A spare stays one until it is renamed, so that an attempt that could not open it does not lose it.
        files.Rename(path, paths.Segment(id));
        _spares.RemoveAll(one => one.Path == path);
        CountSpares();
        files.SyncDirectory(paths.LogDirectory);
        return new Segment(files.Open(paths.Segment(id)), id, size);
    }

    public uint WriteIndex(Segment segment, Guid storeId, List<IndexItem> items)
    {
        var checksum = IndexFile.Write(files, paths.Index(segment.Id), segment.Id, WalLog.TagOf(storeId), items);
        files.SyncDirectory(paths.LogDirectory);
        return checksum;
    }

    public void WriteManifest(Manifest manifest) => manifest.Write(files, paths.Manifest);

    /// <summary>Opens the segments of a manifest. The caller disposes them, also after a failure.</summary>
    public void OpenListed(Manifest manifest, List<Segment> into, bool readOnly)
    {
        foreach (var id in manifest.Segments.Select(static listed => listed.Segment))
        {
            var path = paths.Segment(id);
            if (!files.FileExists(path))
            {
                throw new CorruptionException(path, 0, $"segment {id}, which {paths.Manifest} lists", "no such file");
            }

            var file = files.Open(path, readOnly);
            into.Add(new Segment(file, id, file.Length));
        }
    }

    /// <summary>Deletes a segment that the manifest no longer lists, or keeps its file as a spare.</summary>
    public void Recycle(Segment segment, bool keep)
    {
        segment.Dispose();
        var index = paths.Index(segment.Id);
        if (files.FileExists(index))
        {
            files.Delete(index);
        }

        TakeIn(paths.Segment(segment.Id), segment.Size, keep);
    }

    /// <summary>Deletes the files that wait to be used again.</summary>
    public void DeleteSpares()
    {
        for (var i = _spares.Count - 1; i >= 0; i--)
        {
            files.Delete(_spares[i].Path);
            _spares.RemoveAt(i);
            CountSpares();
        }
    }

    /// <summary>
    /// At the opening: throws if a segment after the manifest's last one holds a batch, which means that the manifest
    /// is an old copy.
    /// </summary>
    public void RefuseIfUsed(Manifest manifest)
    {
        var last = manifest.Segments[^1].Segment;
        foreach (var name in files.ListFiles(paths.LogDirectory))
        {
            if (
                !EngineOwnedFiles.IsSegment(name)
                || !long.TryParse(Path.GetFileNameWithoutExtension(name), out var id)
                || id <= last
            )
            {
                continue;
            }

            var path = paths.InLog(name);
            using var file = files.Open(path, readOnly: true);
            var bytes = new byte[BatchHeader.Size];
            if (
                file.Read(SegmentHeader.Size, bytes) == bytes.Length
                && BatchHeader.TryRead(bytes, out var batch)
                && batch.Segment == id
                && batch.Store == WalLog.TagOf(manifest.StoreId)
            )
            {
                throw new CorruptionException(
                    paths.Manifest,
                    0,
                    $"segment {id} in the list, because {path} holds batch {batch.Sequence}",
                    $"a list that ends with segment {last}"
                );
            }
        }
    }

    /// <summary>
    /// At the opening, after <see cref="RefuseIfUsed"/>: deletes the log's files that the manifest does not list, but
    /// keeps one full-size segment as a spare.
    /// </summary>
    public void CleanUp(Manifest manifest, long segmentBytes)
    {
        var listed = manifest
            .Segments.SelectMany(entry => new[] { Segment.NameOf(entry.Segment), Segment.IndexNameOf(entry.Segment) })
            .ToHashSet();
        foreach (var name in files.ListFiles(paths.LogDirectory))
        {
            if (listed.Contains(name) || name == Manifest.Name || !EngineOwnedFiles.IsOfLog(name))
            {
                continue;
            }

            var path = paths.InLog(name);
            var size = SizeOf(path);
            var isSegment = name.StartsWith(SparePrefix, StringComparison.Ordinal) || EngineOwnedFiles.IsSegment(name);
            TakeIn(path, size, keep: isSegment && size == segmentBytes && _spares.Count == 0);
        }
    }

    /// <summary>
    /// Writing zeros makes every later fsync cheaper, because it has no new blocks to record. But the zeros cost as
    /// much as the data that replaces them, so a load that uses up segments faster than they are zeroed would have to
    /// wait.
    /// </summary>
    private void Fill(string path, long size, bool areZerosWritten)
    {
        _zeros ??= new byte[ZeroWrite];
        using var file = files.Create(path);

        // Allocates first, so that a full disk fails before anything is written and the call can be repeated.
        file.Extend(size);
        for (var offset = 0L; offset < size && areZerosWritten && !_isAwaited; offset += ZeroWrite)
        {
            file.Write(offset, _zeros.AsSpan(0, (int)Math.Min(ZeroWrite, size - offset)));

            // Synced in pieces: one large flush would stall the writer's small ones behind it. The last piece is synced
            // with the header.
            if ((offset + ZeroWrite) % ZeroChunk == 0)
            {
                file.SyncData();
            }
        }
    }

    /// <summary>
    /// Deletes an unfinished file: it may have taken the last free space, and the next start needs some to open the
    /// store.
    /// </summary>
    private void LetGo(string path)
    {
        try
        {
            files.Delete(path);
        }
        catch (IOException)
        {
            // The first error is reported.
        }
    }

    private void TakeIn(string path, long size, bool keep)
    {
        if (keep)
        {
            // Under another name, so that no opening takes it for a segment that is missing in the manifest.
            var name = Path.GetFileNameWithoutExtension(path);
            var spare = paths.InLog(name.StartsWith(SparePrefix, StringComparison.Ordinal) ? name : SparePrefix + name);
            if (spare != path)
            {
                files.Rename(path, spare);
            }

            _spares.Add((spare, size));
        }
        else
        {
            files.Delete(path);
        }

        CountSpares();
    }

    private void CountSpares() => Volatile.Write(ref _spareBytes, _spares.Sum(static spare => spare.Size));

    private long SizeOf(string path)
    {
        using var file = files.Open(path, readOnly: true);
        return file.Length;
    }
}
