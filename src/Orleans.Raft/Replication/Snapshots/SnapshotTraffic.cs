namespace Orleans.Raft.Replication;

/// <summary>
/// What a silo's snapshots share: a queue for each direction, and a rate. The rate applies only while the silo serves
/// writes, which shows in the syncs of its log, and falls while those are slow. Used from any thread.
/// </summary>
/// <param name="limit">Transfers at once in each direction.</param>
/// <param name="bytesPerSecond">Bytes that a busy silo sends and receives together.</param>
internal sealed class SnapshotTraffic(int limit, long bytesPerSecond)
{
    private const int BusySyncsPerSecond = 10;
    private const int SlowLogPart = 4;

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan SlowSync = TimeSpan.FromMilliseconds(250);

    // Transfers go on with their replica's ticks, so they may be ahead of the rate by more than a tick.
    private static readonly TimeSpan Burst = TimeSpan.FromMilliseconds(200);

    private readonly Lock _gate = new();
    private readonly SharedRateLimit _allowance = new();
    private (TimeSpan At, long Sequence)? _period;
    private bool _isLogSlow;

    // The present rate; 0 for no limit.
    private double _rate;

    /// <summary>Snapshots that this silo sends.</summary>
    public SnapshotQueue Outgoing { get; } = new(limit);

    /// <summary>Snapshots that it receives.</summary>
    public SnapshotQueue Incoming { get; } = new(limit);

    /// <summary>Bytes of rows up to which parts grow on a fast link.</summary>
    public int MaxPartBytes { get; init; } = SnapshotTransfer.PartBytes;

    /// <summary>Whether rows are read on a thread of their own, instead of within the replica's burst.</summary>
    public bool ReadsAhead { get; init; }

    /// <summary>Counts bytes against the rate, and returns the time from which their transfer may go on.</summary>
    public TimeSpan Reserve(long bytes, SnapshotUrgency urgency, TimeSpan now)
    {
        lock (_gate)
        {
            return IsLimited(urgency) ? _allowance.Take(TimeSpan.FromSeconds(bytes / _rate), now) - Burst : now;
        }
    }

    /// <summary>
    /// Bytes of rows that a transfer's next parts may have. Callers' messages wait behind a part, so parts shrink as
    /// the transfers get ahead of the rate, and are only as large as it takes to keep that rate.
    /// </summary>
    public int PartLimit(SnapshotUrgency urgency, TimeSpan now)
    {
        lock (_gate)
        {
            var ahead = IsLimited(urgency) ? _allowance.Take(TimeSpan.Zero, now) - now : TimeSpan.Zero;
            return MaxPartBytes - (int)((MaxPartBytes - SnapshotTransfer.PartBytes) * Math.Min(1, 2 * ahead / Burst));
        }
    }

    /// <summary>Follows the silo's load.</summary>
    /// <param name="status">Of its log.</param>
    /// <param name="now">The present time.</param>
    /// <param name="isLogTooLarge">Lifts the rate, since a transfer keeps its group's log from being cut.</param>
    public void OnTick(LogStoreStatus status, TimeSpan now, bool isLogTooLarge = false)
    {
        Outgoing.OnTick(now);
        Incoming.OnTick(now);
        lock (_gate)
        {
            _isLogSlow |= status.OldestPendingAge > SlowSync;
            var (at, sequence) = _period ??= (now, status.LastSequence);
            if (now - at >= Period)
            {
                var isBusy = status.LastSequence - sequence >= BusySyncsPerSecond * (now - at).TotalSeconds;
                if (isLogTooLarge)
                {
                    _rate = 0;
                }
                else if (_isLogSlow)
                {
                    _rate = (double)bytesPerSecond / SlowLogPart;
                }
                else
                {
                    _rate = isBusy ? bytesPerSecond : 0;
                }

                _period = (now, status.LastSequence);
                _isLogSlow = false;
            }
        }
    }

    private bool IsLimited(SnapshotUrgency urgency) => _rate != 0 && urgency is not SnapshotUrgency.Outage;
}
