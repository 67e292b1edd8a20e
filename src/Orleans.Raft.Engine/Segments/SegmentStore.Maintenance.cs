namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Prepares, indexes, lists and removes files, in an order that leaves an openable directory after a crash at any
/// point.
/// </summary>
internal sealed partial class SegmentStore
{
    private const long LargeBatch = 64 << 10;
    private const long FirstSegmentBytes = 1 << 20;
    private const int Growth = 8;

    /// <summary>
    /// Prepares the next segment, writes the indexes of sealed segments, and releases the oldest segments that have no
    /// live entries.
    /// </summary>
    /// <param name="bytes">Minimum size of a next segment that is needed regardless of the budget; 0 to prepare one
    /// only if the budget allows.</param>
    public void Maintain(long bytes = 0)
    {
        lock (_maintenance)
        {
            try
            {
                MaintainOnce(bytes);
            }
            catch (NoRoomException refusal) when (Active is not null && refusal is not NoHandlesException)
            {
                // New files come first in a round, so the room for them may be in segments that are still to go.
                if (!TryFreeRoom())
                {
                    throw;
                }

                MaintainOnce(bytes);
            }

            if (IsReadyFromSpare())
            {
                // A segment was just recycled; its file becomes the next segment.
                MaintainOnce(bytes);
            }

            if (IsShrinking)
            {
                files.DeleteSpares();
            }
        }
    }

    /// <summary>Deletes spare files and segments without live entries. False if there are none.</summary>
    private bool TryFreeRoom()
    {
        var spares = files.SpareBytes;
        var unused = CountUnused();
        files.DeleteSpares();
        if (unused > 0)
        {
            WriteManifest(made: null, unused);
            lock (_lock)
            {
                Retire_NeedsLock(unused);
            }

            Recycle();
        }

        return spares > 0 || unused > 0;
    }

    private void Retire_NeedsLock(int unused)
    {
        _retired.AddRange(_segments.Take(unused));
        _segments.RemoveRange(0, unused);
        while (_toIndex.TryPeek(out var waiting) && waiting.Segment.Id < _segments[0].Id)
        {
            _toIndex.Dequeue();
        }
    }

    /// <summary>
    /// Any file written here may fail for lack of space or of descriptors. Such a file is ignored, and the next call
    /// writes it again.
    /// </summary>
    private void MaintainOnce(long bytes)
    {
        var made = Prepare(bytes);
        _isManifestDue |= made is not null;
        WriteIndexes();
        var unused = CountUnused();
        if (_isManifestDue || unused > 0)
        {
            WriteManifest(made, unused);
            _isManifestDue = false;
        }

        // Only after the manifest is durable: every segment in use must be listed, and every listed segment must exist.
        lock (_lock)
        {
            _ready = made ?? _ready;
            _unlisted = null;
            Retire_NeedsLock(unused);
        }

        Recycle();
    }

    /// <summary>
    /// Creates the next segment; null if one is ready already, or if the directory must not grow now.
    /// </summary>
    private Segment? Prepare(long bytes)
    {
        long id,
            size;
        Segment? tooSmall;
        lock (_lock)
        {
            if (_ready is not null && _ready.Size >= bytes)
            {
                return null;
            }

            if (bytes == 0 && !MayAddSegment_NeedsLock())
            {
                return null;
            }

            // A ready segment that is too small for the coming batch is replaced under the same number.
            tooSmall = _ready;
            _ready = null;
            id = _segments.Count == 0 ? 1 : _segments[^1].Id + 1;
            size = NextSize_NeedsLock(bytes);
        }

        tooSmall?.Dispose();
        if (_unlisted?.Id != id || _unlisted.Size < bytes)
        {
            _unlisted?.Dispose();
            _unlisted = null;
            _unlisted = Make(id, size, Math.Max(bytes, Math.Min(FirstSegmentBytes, segmentBytes)));
        }

        return _unlisted;
    }

    /// <summary>Creates a segment; falls back to the minimum size if the disk has no room for the usual size.</summary>
    private Segment Make(long id, long size, long least)
    {
        try
        {
            return files.Make(storeId, id, size, areZerosWritten: AreBatchesSmall());
        }
        catch (NoRoomException refusal) when (size > least && refusal is not NoHandlesException)
        {
            return files.Make(storeId, id, least, areZerosWritten: false);
        }
    }

    /// <summary>
    /// The first segments are small, so that a rarely used log takes little room. Each is several times as large as the
    /// one before, so a busy log reaches the default size after filling two. A batch too large for the next small
    /// segment indicates a busy log, and gets a full-size segment.
    /// </summary>
    private long NextSize_NeedsLock(long bytes)
    {
        var next = Math.Min(
            segmentBytes,
            _segments.Count == 0 ? FirstSegmentBytes : _segments[^1].Size * (_isRewriting ? 1 : Growth)
        );
        return bytes <= next ? next : Math.Max(segmentBytes, bytes);
    }

    /// <summary>
    /// Zero-filling saves each later fsync about 60 µs on the disks measured (the benchmark <c>log</c>). Such
    /// a disk writes 64 KiB in that time, so with larger sync batches the zeros cost more than they save.
    /// </summary>
    private bool AreBatchesSmall()
    {
        lock (_lock)
        {
            // The next segment is made as soon as the active one has begun, so only the one before tells much.
            return (_segments.Count < 2 ? Active : _segments[^2]) is not { } judged
                || judged.WriteOffset <= LargeBatch * (judged.LastSequence - judged.FirstSequence + 1);
        }
    }

    private void WriteIndexes()
    {
        while (true)
        {
            (Segment Segment, List<IndexItem> Items) next;
            lock (_lock)
            {
                if (!_toIndex.TryPeek(out next))
                {
                    return;
                }
            }

            next.Segment.IndexChecksum = files.WriteIndex(next.Segment, storeId, next.Items);
            next.Segment.IndexBytes = (long)next.Items.Count * IndexItem.Size;
            next.Items.Clear();
            lock (_lock)
            {
                _toIndex.Dequeue();
                _itemLists.Push(next.Items);
            }

            _isManifestDue = true;
        }
    }

    /// <summary>
    /// Counts the oldest segments without live entries. Segments are released oldest first, because a later segment's
    /// records may cancel an earlier segment's; and only once the next segment's carried state is durable.
    /// </summary>
    private int CountUnused()
    {
        lock (_lock)
        {
            var unused = 0;
            while (IsUnused_NeedsLock(unused))
            {
                unused++;
            }

            return unused;
        }
    }

    private void WriteManifest(Segment? made, int unused)
    {
        List<ManifestEntry> entries;
        lock (_lock)
        {
            // The writer may have taken the ready segment meanwhile; it is either in _segments or in _ready.
            entries = [.. _segments.Skip(unused).Select(Entry)];
            if ((made ?? _ready) is { } ready)
            {
                entries.Add(Entry(ready));
            }
        }

        files.WriteManifest(new Manifest(storeId, entries));
    }

    private ManifestEntry Entry(Segment segment) =>
        segment == Active || segment.LastSequence == 0
            ? new ManifestEntry(segment.Id, 0, 0, 0, 0)
            : new ManifestEntry(
                segment.Id,
                segment.FirstSequence,
                segment.LastSequence,
                segment.WriteOffset,
                segment.IndexChecksum
            );

    private void Recycle()
    {
        for (var i = _retired.Count - 1; i >= 0; i--)
        {
            var segment = _retired[i];

            // It still has readers: the next maintenance removes it.
            if (!segment.TryRetire())
            {
                continue;
            }

            lock (_lock)
            {
                _retired.RemoveAt(i);
            }

            files.Recycle(segment, keep: !_isRewriting && segment.Size == segmentBytes && MayKeepSpare());
        }
    }
}
