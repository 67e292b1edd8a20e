namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Replaces all files of the log, so that no byte of an entry that was cut is left
/// (docs/safety/data.md#rewritten-files). A spare file keeps its old bytes until they are overwritten, and so does a
/// segment that was made from one. During a rewrite there are therefore no spares, and only the segments that are made
/// from then on count as new.
/// </summary>
internal sealed partial class SegmentStore
{
    /// <summary>The oldest segment in use.</summary>
    public Segment Oldest
    {
        get
        {
            lock (_lock)
            {
                return _segments[0];
            }
        }
    }

    /// <summary>Whether a segment is no longer in use, and keeps its file for a reader.</summary>
    public bool HasRetired
    {
        get
        {
            lock (_lock)
            {
                return _retired.Count > 0;
            }
        }
    }

    /// <summary>Deletes the spare files, and returns the number of the first segment that will be new.</summary>
    public long BeginRewrite()
    {
        lock (_maintenance)
        {
            _isRewriting = true;
            files.DeleteSpares();
            lock (_lock)
            {
                return 1 + ((_ready ?? _unlisted)?.Id ?? _segments[^1].Id);
            }
        }
    }

    public void EndRewrite() => _isRewriting = false;
}
