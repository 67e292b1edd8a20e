using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>A numbered batch whose receipt has not come yet.</summary>
/// <param name="Sequence">Its number.</param>
/// <param name="SentAt">When it was sent.</param>
/// <param name="LoadBytes">Load in it.</param>
/// <param name="WantsReceipt">The batch requests its receipt at once.</param>
/// <param name="IsAlone">It had no load, and nothing else was on its way.</param>
/// <param name="IsHeartbeat">It had no frames, so the peer answers it at once in any case.</param>
internal readonly record struct InFlightBatch(
    long Sequence,
    TimeSpan SentAt,
    long LoadBytes,
    bool WantsReceipt,
    bool IsAlone,
    bool IsHeartbeat
);

/// <summary>The batches of a channel that are on their way. Used under the channel's lock.</summary>
internal sealed class InFlightBatches(long firstSession = 1)
{
    // A receipt of the slowest tolerated peer may arrive this many sessions late.
    private const int MaxLate = 5;

    // A handful at most.
    private readonly List<InFlightBatch> _batches = [];
    private long _sequence;

    // The first batch of each of the sessions that were given up last.
    private readonly List<(long Session, InFlightBatch Batch)> _late = [];

    /// <summary>Grows when batches were lost.</summary>
    public long Session { get; private set; } = firstSession;

    /// <summary>All that are on their way.</summary>
    public int Count => _batches.Count;

    /// <summary>Batches that requested a receipt at once.</summary>
    public int AwaitedCount { get; private set; }

    /// <summary>Bytes of load in those.</summary>
    public long AwaitedBytes { get; private set; }

    /// <summary>Numbers a batch that is sent now.</summary>
    public InFlightBatch Add(TimeSpan now, long loadBytes, bool wantsReceipt, bool isHeartbeat = false)
    {
        var isAlone = loadBytes == 0 && _batches.Count == 0;
        var batch = new InFlightBatch(++_sequence, now, loadBytes, wantsReceipt, isAlone, isHeartbeat);
        _batches.Add(batch);
        AwaitedCount += wantsReceipt ? 1 : 0;
        AwaitedBytes += wantsReceipt ? loadBytes : 0;
        return batch;
    }

    /// <summary>Takes out one that has arrived; false if the receipt names no further one.</summary>
    public bool TryTake(in ChannelReceipt receipt, out InFlightBatch batch)
    {
        for (var i = 0; i < _batches.Count && receipt.Session == Session; i++)
        {
            batch = _batches[i];

            // A batch beyond a receipt's reach can never be confirmed. It is released: the channel works, and Raft
            // repeats what was lost.
            if (receipt.Covers(batch.Sequence) || receipt.Sequence - batch.Sequence > ChannelReceipt.Reach)
            {
                _batches.RemoveAt(i);
                AwaitedCount -= batch.WantsReceipt ? 1 : 0;
                AwaitedBytes -= batch.WantsReceipt ? batch.LoadBytes : 0;
                return true;
            }
        }

        batch = default;
        return false;
    }

    /// <summary>Stops waiting for the batches before a number. They must have no frames.</summary>
    public void ForgetBefore(long sequence)
    {
        AwaitedCount -= _batches.Count(batch => batch.Sequence < sequence && batch.WantsReceipt);
        _batches.RemoveAll(batch => batch.Sequence < sequence);
    }

    /// <summary>Takes out one that was given up and has arrived after all.</summary>
    public bool TryTakeLate(in ChannelReceipt receipt, out InFlightBatch batch)
    {
        for (var i = 0; i < _late.Count; i++)
        {
            batch = _late[i].Batch;
            if (receipt.Session == _late[i].Session && receipt.Covers(batch.Sequence))
            {
                _late.RemoveRange(0, i + 1);
                return true;
            }
        }

        batch = default;
        return false;
    }

    /// <summary>True if one of them is overdue.</summary>
    public bool IsAny(Predicate<InFlightBatch> isOverdue) => _batches.Exists(isOverdue);

    /// <summary>Gives all of them up and begins a session.</summary>
    public void GiveUp()
    {
        if (_batches.Count > 0)
        {
            _late.Add((Session, _batches[0]));
            _late.RemoveRange(0, Math.Max(0, _late.Count - MaxLate));
        }

        _batches.Clear();
        AwaitedCount = 0;
        AwaitedBytes = 0;
        Session++;
        _sequence = 0;
    }
}
