namespace Orleans.Raft.Replication;

/// <summary>Tells a lasting overload from a burst, and limits the length of a <see cref="RequestQueue"/> in it.</summary>
/// <remarks>
/// <para>
/// The two look alike at first, so a line has no limit until it has been long for half of the callers' timeout. A burst
/// that can be done in time needs at most the other half from then on. So a line that would take two thirds of the
/// timeout, at the rate at which the group answers, is no such burst, and further requests are rejected. This does not
/// depend on what is scarce: processors, a disk or the network. Callers that wait for their answers keep a line too,
/// but it stays short.
/// </para>
/// <para>
/// In a lasting overload a long line only costs time and memory. So while requests are rejected, the time that the line
/// may take falls by 0.8 s each second. If it fell at once, no request would be admitted until the line is gone.
/// </para>
/// </remarks>
/// <param name="timeout">How long callers usually wait.</param>
internal sealed class Backlog(TimeSpan timeout)
{
    // Enough to keep a group busy, so that a low limit can't lower the rate from which the next limit is computed.
    private const int LeastLimit = 16;

    private const double Fall = 0.8;

    private static readonly TimeSpan LeastWait = TimeSpan.FromMilliseconds(500);

    // How long answers count for the rate, and how long an overload outlasts its last rejection.
    private static readonly TimeSpan Memory = TimeSpan.FromSeconds(4);

    // A longer time without an answer is an election or a pause, and says nothing about the rate.
    private static readonly TimeSpan LongestGap = TimeSpan.FromSeconds(1);

    private int _answers;
    private TimeSpan? _measuredAt;
    private TimeSpan? _standingSince;
    private (TimeSpan First, TimeSpan Last)? _rejections;

    // Answers, and the seconds in which they came. Both fade alike, so their ratio is the recent rate.
    private double _answered;
    private double _seconds;

    /// <summary>How many requests may wait in line, as of the last tick.</summary>
    public int Limit { get; private set; } = int.MaxValue;

    /// <summary>True while requests have been rejected lately.</summary>
    public bool IsShedding => _rejections is not null;

    /// <summary>A request was answered.</summary>
    public void OnAnswer() => _answers++;

    /// <summary>A request was rejected.</summary>
    public void OnRejected(TimeSpan now) => _rejections = (_rejections?.First ?? now, now);

    /// <summary>Computes <see cref="Limit"/>.</summary>
    /// <param name="now">The present time.</param>
    /// <param name="length">The requests in line.</param>
    public void OnTick(TimeSpan now, int length)
    {
        var elapsed = Math.Min((now - (_measuredAt ??= now)).TotalSeconds, LongestGap.TotalSeconds);
        if (_answers > 0 && elapsed > 0)
        {
            var kept = Math.Exp(-elapsed / Memory.TotalSeconds);
            _answered = (_answered * kept) + _answers;
            _seconds = (_seconds * kept) + elapsed;
            _answers = 0;
            _measuredAt = now;
        }

        if (now - _rejections?.Last >= Memory)
        {
            _rejections = null;
        }

        var isLong = length * _seconds > _answered * timeout.TotalSeconds / 10;
        _standingSince = isLong || IsShedding ? _standingSince ?? now : null;
        var wait = (timeout * 2 / 3) - (_rejections is var (first, last) ? (last - first) * Fall : TimeSpan.Zero);
        var seconds = Math.Max(wait.TotalSeconds, LeastWait.TotalSeconds);
        Limit =
            now - _standingSince >= timeout / 2 && _seconds > 0
                ? (int)Math.Clamp(_answered / _seconds * seconds, LeastLimit, int.MaxValue)
                : int.MaxValue;
    }
}
