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
/// A page competes with the callers for processors and disks, so the driver <b>yields</b>: the pacer limits its pages,
/// and lets it rest. But the longer a round takes, the more rows change meanwhile. So it yields less whenever a round is
/// not much smaller than the one before, and only a round that has not yielded leads to larger rounds or a longer pause.
/// </para>
/// </summary>
/// <param name="firstPageBytes">The size of pages at first.</param>
/// <param name="maxPageBytes">Their largest size.</param>
/// <param name="longestPause">The longest pause that is accepted.</param>
internal sealed class SplitPageSizer(int firstPageBytes, int maxPageBytes, TimeSpan longestPause)
{
    private static readonly TimeSpan QuickPage = TimeSpan.FromMilliseconds(400);
    private static readonly TimeSpan SlowPage = TimeSpan.FromSeconds(1);

    // Each round that shrinks too little takes the next.
    private static readonly double[] Weights = [1, 0.6, 0.4, 0.25, 0];

    // A round may also be endless, if new rows keep arriving ahead of its cursor. So the next is also taken after
    // yielding for so long.
    private static readonly TimeSpan MostYieldingInRound = TimeSpan.FromMinutes(10);

    private int _hurry;
    private TimeSpan _yielded;
    private bool _hasYielded;
    private int _limitBytes = int.MaxValue;
    private TimeSpan _pause = TimeSpan.FromMilliseconds(50);
    private long _lastBytes = long.MaxValue;
    private int _smallBytes = Math.Min(firstPageBytes, maxPageBytes);
    private int _fittingBytes;

    /// <summary>The size of a page, which has one row at least.</summary>
    public int PageBytes => Math.Min(_limitBytes, Math.Max(_smallBytes, _fittingBytes));

    /// <summary>Whether the pacer keeps pages smaller than they would be.</summary>
    public bool IsLimited => _limitBytes < Math.Max(_smallBytes, _fittingBytes);

    /// <summary>The weight of a copied page for the pacer; 0 once the copy no longer yields.</summary>
    public double Weight => Weights[Math.Min(_hurry, Weights.Length - 1)];

    /// <summary>Takes the time of a page that was as large as it could be, and the pacer's limit for the next.</summary>
    public void OnFullPage(TimeSpan took, int limitBytes)
    {
        if (took < QuickPage)
        {
            _fittingBytes = Doubled(PageBytes);
        }
        else if (took > SlowPage)
        {
            _fittingBytes = PageBytes / 2;
        }
        else
        {
            _fittingBytes = PageBytes;
        }

        _limitBytes = limitBytes;
    }

    /// <summary>Takes the time of a copied page that has yielded, with its rest.</summary>
    public void OnYielded(TimeSpan took)
    {
        _hasYielded = true;
        _yielded = _yielded + took;
        (_hurry, _yielded) = _yielded < MostYieldingInRound ? (_hurry, _yielded) : (_hurry + 1, TimeSpan.Zero);
    }

    /// <summary>Takes a round that has been copied. True if the next one is to be the last.</summary>
    /// <param name="pages">Its pages.</param>
    /// <param name="bytes">Their size.</param>
    /// <param name="took">Its time; null for the driver's first round, which may have begun long before.</param>
    public bool IsShort(int pages, long bytes, TimeSpan? took)
    {
        // One row may be larger than a page.
        var isSmall = pages == 1 && (bytes <= _smallBytes || PageBytes <= _smallBytes);
        if (_hasYielded)
        {
            _hurry = _hurry + (bytes > _lastBytes * 0.6 ? 1 : 0);
            _yielded = TimeSpan.Zero;
        }
        else if (took is not null && !isSmall && bytes > _lastBytes / 2)
        {
            _smallBytes = Doubled(_smallBytes);
            if (bytes > _lastBytes * 0.9 && _pause * 2 <= longestPause)
            {
                _pause = _pause * 2;
            }
        }

        if (took is not null || _hasYielded)
        {
            _lastBytes = bytes;
        }

        _hasYielded = false;
        return took is not null && (isSmall || took <= _pause);
    }

    private int Doubled(int bytes) => (int)Math.Min(2L * bytes, maxPageBytes);
}
