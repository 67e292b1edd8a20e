namespace Orleans.Raft.Replication;

/// <summary>
/// Limits the load in flight: the limit rises while receipts come within the link's latency, and falls when they come
/// later. With its whole window on a slow link, a channel would miss its deadlines, break and deliver nothing, and
/// control frames would wait behind the load. Used under the channel's lock.
/// </summary>
internal sealed class ChannelFlowControl(ChannelSettings settings, ChannelDeadline deadline)
{
    private static readonly TimeSpan BatchGap = TimeSpan.FromMilliseconds(0.5);
    private static readonly TimeSpan NearestAge = TimeSpan.FromSeconds(10);

    private readonly ChannelSettings _settings = settings;
    private TimeSpan _shrunkAt = TimeSpan.MinValue;

    // Round trip of the last batch that travelled alone. It is subtracted, so that latency is not taken for congestion.
    private TimeSpan _distance;

    // The shortest recent round trip: the network's share, without the time that busy silos add.
    private TimeSpan _nearest = TimeSpan.MaxValue;
    private TimeSpan _nearestAt;

    /// <summary>Bytes of load that may be on their way; a single larger frame may be on its way by itself.</summary>
    public long Limit { get; private set; } = Least(settings);

    /// <summary>
    /// Batches that may be on their way at once. To a near silo one: what comes meanwhile shares the next, which costs
    /// both silos less than many small ones. To a far one more, so that little has to wait for an answer.
    /// </summary>
    public int Batches =>
        _nearest == TimeSpan.MaxValue ? 1 : 1 + (int)Math.Min(_nearest / BatchGap, _settings.MaxInFlight - 1);

    /// <summary>How far away the peer is.</summary>
    public NetworkDelay NetworkDelay => new(_nearest == TimeSpan.MaxValue ? TimeSpan.Zero : _nearest);

    /// <summary>Bytes of load for one batch: two on their way keep the link busy.</summary>
    public long BatchBytes => Limit / 2;

    /// <summary>A batch was answered.</summary>
    /// <param name="sentAt">When it was sent.</param>
    /// <param name="now">Now.</param>
    /// <param name="bytes">Load in it.</param>
    /// <param name="isAlone">It had no load, and nothing else was on its way.</param>
    public void OnAnswer(TimeSpan sentAt, TimeSpan now, long bytes, bool isAlone)
    {
        var time = now - sentAt;
        if (time <= _nearest)
        {
            _nearest = time;
            _nearestAt = now;
        }
        else if (isAlone && now - _nearestAt > NearestAge)
        {
            // In steps, because one late answer is more likely from a busy silo than from one that has moved away.
            var most = (1.5 * _nearest) + (BatchGap / 4);
            _nearest = time < most ? time : most;
            _nearestAt = now;
        }

        if (isAlone)
        {
            var farthest = deadline.Deadline * 0.7;
            _distance = time < farthest ? time : farthest;
        }

        if (time - _distance >= _settings.Deadline / 4 || time >= deadline.Deadline * 0.75)
        {
            // Batches sent before the last reduction don't reduce the limit again.
            if (sentAt > _shrunkAt)
            {
                Limit = Math.Max(Least(_settings), Limit / 2);
                _shrunkAt = now;
            }
        }
        else if (time - _distance <= _settings.Deadline / 8)
        {
            Limit = Math.Min((long)_settings.MaxBatchBytes * _settings.MaxInFlight, Limit + bytes);
        }
    }

    /// <summary>A batch was not answered in time.</summary>
    public void OnBreak(TimeSpan now)
    {
        Limit = Least(_settings);
        _shrunkAt = now;
    }

    private static long Least(ChannelSettings settings) => Math.Min(64 * 1024, settings.MaxBatchBytes);
}
