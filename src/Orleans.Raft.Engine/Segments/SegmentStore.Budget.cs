namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// The directory's size budget: twice the live bytes plus four segments. At the budget, the live entries of the oldest
/// segments are moved so that a segment can be reused instead of added. If the live bytes fall so fast that the budget
/// is exceeded, the directory must shrink before it takes a new segment.
/// </summary>
internal sealed partial class SegmentStore
{
    private const int SegmentsBesideLive = 4;

    // Allowance for headers and padding when the oldest segment's entries are moved, on top of an eighth of their size.
    private const int MoveSlack = 4 << 10;

    // While the directory shrinks, segments are emptied if that frees this part of their size.
    private const double WorthEmptying = 0.75;

    /// <summary>Bytes that are moved in one sync batch: small, because all writes wait for it.</summary>
    public int ChunkBytes => (int)Math.Clamp(segmentBytes / 8, 4 << 10, 256 << 10);

    /// <summary>
    /// Writer: whether a write may proceed although the directory exceeds its budget. Compacting many groups at once
    /// lowers the budget abruptly, and writes should not wait until much of the log has been moved. A write that fits
    /// the active segment adds no space; the next segment may be taken once at least its size was freed since the last
    /// was taken.
    /// </summary>
    public bool MayStayTooLarge(bool needsSegment)
    {
        lock (_lock)
        {
            var used = Used_NeedsLock(pendingIndexes: true);
            if (used <= Budget_NeedsLock())
            {
                _largest = 0;
                return false;
            }

            // _largest is the size when the budget was first exceeded, and later the size when a segment was last
            // taken. So the directory shrinks from segment to segment, whichever thread frees the space.
            if (_largest == 0)
            {
                _largest = used;
            }

            if (needsSegment && used + segmentBytes > _largest)
            {
                return false;
            }

            if (needsSegment)
            {
                _largest = used;
            }

            return true;
        }
    }

    /// <summary>
    /// The oldest segment, if emptying it is necessary and useful to keep the next roll within the budget; else null.
    /// </summary>
    public Segment? FindToEmpty()
    {
        lock (_lock)
        {
            return ShouldEmptyOldest_NeedsLock() || (IsShrinking && Cleaning_NeedsLock(isCheapOnly: true).ToMove >= 0)
                ? _segments[0]
                : null;
        }
    }

    /// <summary>
    /// Writer: true if, after a batch of the given size, the oldest segment could no longer be emptied within the
    /// budget. One more segment is needed if its live entries fit into the active segment after the batch, otherwise
    /// two.
    /// </summary>
    public bool IsShortOfRoom(long batchBytes)
    {
        lock (_lock)
        {
            var live = _segments[0].LiveBytes;
            var fits = live + (live / 8) + MoveSlack <= Active.Size - Active.WriteOffset - batchBytes;
            var (toMove, deficit) = Cleaning_NeedsLock();
            return toMove >= 0
                && Used_NeedsLock(pendingIndexes: true) + ((fits ? 1 : 2) * segmentBytes) + deficit
                    > Budget_NeedsLock();
        }
    }

    /// <summary>The budget in bytes, less an eighth of a segment for the manifest and identity files.</summary>
    private long Budget_NeedsLock() =>
        (2 * Live_NeedsLock()) + (SegmentsBesideLive * segmentBytes) - (segmentBytes / 8);

    private long Live_NeedsLock()
    {
        var live = 0L;
        foreach (var segment in _segments)
        {
            live += segment.LiveBytes;
        }

        return live;
    }

    /// <summary>Bytes of segments in use and of their indexes.</summary>
    /// <param name="pendingIndexes">True to count indexes that are still to be written, the active segment's among
    /// them.</param>
    private long Used_NeedsLock(bool pendingIndexes)
    {
        var bytes = 0L;
        foreach (var segment in _segments)
        {
            bytes += segment.Size + segment.IndexBytes;
        }

        if (pendingIndexes)
        {
            bytes += (long)_items.Count * IndexItem.Size;
            foreach (var (_, items) in _toIndex)
            {
                bytes += (long)items.Count * IndexItem.Size;
            }
        }

        return bytes;
    }

    /// <summary>True if there is a spare file to make a segment of, or room for a new one.</summary>
    private bool MayAddSegment_NeedsLock() =>
        files.SpareBytes > 0 || Used_NeedsLock(pendingIndexes: true) + segmentBytes <= Budget_NeedsLock();

    private bool MayKeepSpare()
    {
        lock (_lock)
        {
            // A spare saves zero-filling a file. One is always kept for the next segment, and a second if the budget
            // allows.
            var ahead = (_ready?.Size ?? 0) + files.SpareBytes;
            return ahead == 0
                || (
                    ahead <= segmentBytes
                    && Used_NeedsLock(pendingIndexes: true) + ahead + segmentBytes <= Budget_NeedsLock()
                );
        }
    }

    private bool IsReadyFromSpare()
    {
        lock (_lock)
        {
            return _ready is null && files.SpareBytes > 0;
        }
    }

    private bool IsUnused_NeedsLock(int i) =>
        i + 1 < _segments.Count && _segments[i].LiveBytes == 0 && _segments[i + 1].FirstSequence != 0;

    /// <summary>
    /// True if the next roll would exceed the budget. This counts the writes that arrive until a whole segment is
    /// freed, estimated as equal to the bytes moved.
    /// </summary>
    private bool ShouldEmptyOldest_NeedsLock()
    {
        var (toMove, deficit) = Cleaning_NeedsLock();
        return toMove >= 0
            && Used_NeedsLock(pendingIndexes: true) + (2 * segmentBytes) + toMove + deficit > Budget_NeedsLock();
    }

    /// <summary>
    /// The cost of freeing one whole segment. The oldest segments may be full of live entries, with only later ones
    /// worth emptying. Moving a full segment takes slightly more room than it frees, because each new segment begins
    /// with the state of all groups.
    /// </summary>
    /// <param name="isCheapOnly">True to look for segments of any size that are mostly dead instead.</param>
    /// <returns>Bytes to move, or -1 if no moving gains a segment; and the bytes that the directory grows by before it
    /// gets smaller.</returns>
    private (long ToMove, long Deficit) Cleaning_NeedsLock(bool isCheapOnly = false)
    {
        var room = Math.Max(1, segmentBytes - SegmentHeader.Size - Volatile.Read(ref _carryBytes));
        double moved = 0,
            emptied = 0,
            gained = 0,
            deficit = 0;
        for (var i = 0; i + 1 < _segments.Count && _segments[i + 1].FirstSequence != 0 && !_segments[i].IsStuck; i++)
        {
            var segment = _segments[i];
            double live = segment.LiveBytes;
            moved += live;
            double size = segment.Size + segment.IndexBytes;
            emptied += size;
            // The first bound is an estimate that ignores unused space at the ends of segments. Without the second
            // bound, the same entries would be moved for ever.
            var packed = Math.Clamp(
                (double)segment.PackedBytes / Math.Max(1, segment.WriteOffset - SegmentHeader.Size),
                0,
                1
            );
            gained += Math.Min(
                size - (live * segmentBytes / room) - (segment.IndexBytes * live / segment.WriteOffset),
                size * (1 - packed)
            );
            if (gained >= (isCheapOnly ? emptied * WorthEmptying : segmentBytes))
            {
                return ((long)moved, (long)deficit);
            }

            deficit = Math.Max(deficit, -gained);
        }

        return (-1, 0);
    }
}
