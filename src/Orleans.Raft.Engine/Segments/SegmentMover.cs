namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Copies the live entries of a lagging group out of the oldest segment, so that it can be taken away: one idle group
/// must not keep the log of all the busy ones.
/// </summary>
internal sealed class SegmentMover(WalLog log, Func<MoveRequest, bool> commit)
{
    private readonly int _chunkBytes = log.Segments.ChunkBytes;

    private readonly List<long> _indexes = [];

    /// <summary>
    /// Empties the oldest segment if the directory is too large for what it holds. True if there may be more to do.
    /// </summary>
    public bool TryEmptyOldest() => log.Segments.FindToEmpty() is { } segment && TryEmpty(segment);

    /// <summary>
    /// Empties a segment that is no longer written. False if an entry can't be read, or the store stops.
    /// </summary>
    public bool TryEmpty(Segment segment)
    {
        var request = new MoveRequest(segment);
        foreach (var group in log.GetGroups())
        {
            _indexes.Clear();
            group.FindEntriesIn(segment, _indexes);
            foreach (var index in _indexes)
            {
                Add(request, group, index);
                if (request.Bytes >= _chunkBytes)
                {
                    if (!commit(request))
                    {
                        return false;
                    }

                    request = new MoveRequest(segment);
                }
            }
        }

        if (request.Entries.Count > 0 && !commit(request))
        {
            return false;
        }

        // An unreadable entry stays until its group compacts it away; emptying the segment again would not help.
        segment.IsStuck = segment.LiveBytes > 0;
        return !segment.IsStuck;
    }

    private void Add(MoveRequest request, WalGroup group, long index)
    {
        if (!group.TryGetSlot(index, out var slot) || slot.Segment != request.From || !request.From.TryPin())
        {
            // It was removed meanwhile.
            return;
        }

        try
        {
            request.Add(group, index, group.ReadRecord(in slot, index));
        }
        catch (IOException)
        {
            log.RecordUnreadable(group, index);
        }
        finally
        {
            request.From.Unpin();
        }
    }
}
