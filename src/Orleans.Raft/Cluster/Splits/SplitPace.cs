namespace Orleans.Raft.Cluster;

/// <summary>
/// Decides the size of a split's pages, and when it has caught up with the writers.
/// <para>
/// Each page waits for a commit, so pages grow while they are quick. They shrink again if they take long, because the
/// writes of other groups wait behind them on a slow link or disk.
/// </para>
/// <para>
/// Callers wait while the last round is copied, which takes about as long as the round before it. So a round must be
/// small or quick before the next one is the last. If rounds shrink slowly, larger ones count as small, and pages are
/// at least that large. If they hardly shrink at all, a longer pause is accepted.
/// </para>
/// <para>
/// A page competes with the callers for processors and disks, so on a busy silo the driver <b>rests</b> after each. But
/// the longer a round takes, the more rows change meanwhile. So the rests get shorter whenever a round is not much
/// smaller than the one before, and only a split that has ceased to rest accepts larger rounds or a longer pause.
/// </para>
/// </summary>
/// <param name="firstPageBytes">The size of pages at first.</param>
/// <param name="maxPageBytes">Their largest size.</param>
/// <param name="longestPause">The longest pause that is accepted.</param>
internal sealed class SplitPace(int firstPageBytes, int maxPageBytes, TimeSpan longestPause)
{
    private static readonly TimeSpan QuickPage = TimeSpan.FromMilliseconds(400);
    private static readonly TimeSpan SlowPage = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan LongestRest = TimeSpan.FromSeconds(3);

    // Rests, in multiples of a page's time. Each round that shrinks too little takes the next.
    private static readonly double[] Rests = [4, 2, 1, 0.5, 0];

    // A round may also be endless, if new rows keep arriving ahead of its cursor. So the next is taken after this much
    // rest, too.
    private static readonly TimeSpan MostRestInRound = TimeSpan.FromMinutes(10);

    private int _hurry;
    private TimeSpan _rested;
    private bool _hasRested;
    private TimeSpan _pause = TimeSpan.FromMilliseconds(50);
    private long _lastBytes = long.MaxValue;
    private int _smallBytes = Math.Min(firstPageBytes, maxPageBytes);
    private int _fittingBytes;

    /// <summary>The size of a page, which has one row at least.</summary>
    public int PageBytes => Math.Max(_smallBytes, _fittingBytes);

    /// <summary>Takes the time of a page that was as large as it could be.</summary>
    public void OnFullPage(TimeSpan took) =>
        _fittingBytes =
            took < QuickPage ? Doubled(PageBytes)
            : took > SlowPage ? PageBytes / 2
            : PageBytes;

    /// <summary>How long to rest after a page, on a silo that has callers.</summary>
    /// <param name="took">The time of the page.</param>
    /// <param name="isCopy">False for a page of deletions, with which no writer competes.</param>
    public TimeSpan RestAfter(TimeSpan took, bool isCopy)
    {
        var rest = took * Rests[isCopy ? Math.Min(_hurry, Rests.Length - 1) : 0];
        rest = rest < LongestRest ? rest : LongestRest;
        if (isCopy && rest > TimeSpan.Zero)
        {
            (_hasRested, _rested) = (true, _rested + rest);
            (_hurry, _rested) = _rested < MostRestInRound ? (_hurry, _rested) : (_hurry + 1, TimeSpan.Zero);
        }

        return rest;
    }

    /// <summary>Takes a round that has been copied. True if the next one is to be the last.</summary>
    /// <param name="pages">Its pages.</param>
    /// <param name="bytes">Their size.</param>
    /// <param name="took">Its time; null for the driver's first round, which may have begun long before.</param>
    public bool IsShort(int pages, long bytes, TimeSpan? took)
    {
        // One row may be larger than a page.
        var isSmall = pages == 1 && (bytes <= _smallBytes || PageBytes == _smallBytes);
        if (_hasRested)
        {
            (_hurry, _rested) = (_hurry + (bytes > _lastBytes * 0.6 ? 1 : 0), TimeSpan.Zero);
        }
        else if (took is not null && !isSmall && bytes > _lastBytes / 2)
        {
            _smallBytes = Doubled(_smallBytes);
            _pause = bytes > _lastBytes * 0.9 && _pause * 2 <= longestPause ? _pause * 2 : _pause;
        }

        (_lastBytes, _hasRested) = (took is null && !_hasRested ? _lastBytes : bytes, false);
        return took is not null && (isSmall || took <= _pause);
    }

    private int Doubled(int bytes) => (int)Math.Min(2L * bytes, maxPageBytes);
}
