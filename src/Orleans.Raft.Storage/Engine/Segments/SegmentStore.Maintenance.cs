namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Files made ready, indexed, listed and taken away, in an order in which a crash at any point leaves a directory that
/// opens.
/// </summary>
internal sealed partial class SegmentStore
{
    private const long LargeBatch = 64 << 10;
    private const long FirstSegmentBytes = 1 << 20;
    private const int Growth = 8;

    /// <summary>
    /// Has the next segment ready, writes the indexes of sealed ones, and lets go of the oldest ones that hold nothing
    /// any more.
    /// </summary>
    /// <param name="bytes">Least size of the next segment, if it is needed however large the directory is; 0 to make
    /// one only where it may grow.</param>
    public void Maintain(long bytes = 0)
    {
        lock (_maintenance)
        {
            MaintainOnce(bytes);
            if (IsReadyFromSpare())
            {
                // What was taken away just now is the next one.
                MaintainOnce(bytes);
            }
        }
    }

    /// <summary>
    /// Any of its files may find no room. Nothing of such a file counts then, and the next call makes it anew.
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

        // Only now: a segment that is written to is listed, and one that is listed exists.
        lock (_lock)
        {
            _ready = made ?? _ready;
            _unlisted = null;
            _retired.AddRange(_segments.Take(unused));
            _segments.RemoveRange(0, unused);
        }

        Recycle();
    }

    /// <summary>Makes the next segment, or null if there is one, or if the directory must not grow now.</summary>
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

            // One that is too small for a batch to come is replaced under its own number.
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

    /// <summary>Where the disk has no room for the usual size, what is left of it serves for a smaller one.</summary>
    private Segment Make(long id, long size, long least)
    {
        try
        {
            return files.Make(storeId, id, size, areZerosWritten: AreBatchesSmall());
        }
        catch (NoRoomException) when (size > least)
        {
            return files.Make(storeId, id, least, areZerosWritten: false);
        }
    }

    /// <summary>
    /// A log that is hardly used takes little room: its first segments are small, and each is several times as large as
    /// the one before, so that a busy one has those of full size when it has filled two. What is too large for such a
    /// segment is a sign of a busy log.
    /// </summary>
    private long NextSize_NeedsLock(long bytes)
    {
        var next = Math.Min(segmentBytes, _segments.Count == 0 ? FirstSegmentBytes : _segments[^1].Size * Growth);
        return bytes <= next ? next : Math.Max(segmentBytes, bytes);
    }

    /// <summary>
    /// Written zeros save each later fsync some 60 µs on the disks measured (docs/benchmarks.md, the two floors), in
    /// which such a disk writes 64 KiB: where sync batches are larger, the zeros cost more than they save.
    /// </summary>
    private bool AreBatchesSmall()
    {
        var active = Active;
        return active is null || active.WriteOffset <= LargeBatch * (active.LastSequence - active.FirstSequence + 1);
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
    /// Counts the oldest segments that hold nothing. In order only, because records of a later one may be what makes
    /// those of an earlier one void; and only when the state that the next one begins with is durable.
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
            // The writer may have taken the ready one meanwhile; it is in one of the two places.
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

            files.Recycle(segment, keep: segment.Size == segmentBytes && MayKeepSpare());
        }
    }
}
