namespace Orleans.Raft.Cluster;

/// <summary>
/// Decides when a split has caught up with the writers. Callers wait while the last round is copied, which takes about as
/// long as the round before it. If rounds shrink slowly, pages get larger, so that the copy gets more of the groups' time.
/// If they hardly shrink at all, a longer pause is accepted.
/// </summary>
/// <param name="firstPageBytes">The size of pages at first.</param>
/// <param name="maxPageBytes">Their largest size.</param>
/// <param name="longestPause">The longest pause that is accepted.</param>
internal sealed class SplitPace(int firstPageBytes, int maxPageBytes, TimeSpan longestPause)
{
    private TimeSpan _pause = TimeSpan.FromMilliseconds(50);
    private long _lastBytes = long.MaxValue;

    /// <summary>The size of a page, which has one row at least.</summary>
    public int PageBytes { get; private set; } = Math.Min(firstPageBytes, maxPageBytes);

    /// <summary>Takes a round that has been copied. True if the next one is to be the last.</summary>
    public bool IsShort(int pages, long bytes, TimeSpan took)
    {
        if (pages > 1 && bytes > _lastBytes / 2)
        {
            PageBytes = (int)Math.Min(2L * PageBytes, maxPageBytes);
            _pause = bytes > _lastBytes * 0.9 && _pause * 2 <= longestPause ? _pause * 2 : _pause;
        }

        _lastBytes = bytes;
        return pages == 1 || took <= _pause;
    }
}
