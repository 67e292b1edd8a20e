using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// What has arrived from the peer of a channel, as the batches to it say. A receipt rides on the next batch; where none
/// goes soon it has one of its own: at once if the peer waits for it, else with a tick. Used under the channel's lock.
/// </summary>
internal sealed class ReceivedBatches
{
    private ChannelReceipt _receipt;
    private int _dueTicks;

    /// <summary>The peer's incarnation; default before its first batch.</summary>
    public StoreIdentity From { get; private set; }

    /// <summary>The durable sequence that this incarnation's log falls short of; 0 for none.</summary>
    public long ShortOf { get; set; }

    /// <summary>A batch has arrived since the last receipt left.</summary>
    public bool IsDue { get; private set; }

    /// <summary>The receipt must go now, in a batch of its own if nothing else is to be sent.</summary>
    public bool IsUrgent { get; set; }

    /// <summary>A batch has arrived.</summary>
    /// <param name="from">The incarnation that it comes from.</param>
    /// <param name="header">Its head.</param>
    /// <param name="isRefused">It was meant for another incarnation of this silo; the receipt names the present
    /// one.</param>
    public void Add(StoreIdentity from, in ChannelHeader header, bool isRefused)
    {
        if (from != From)
        {
            From = from;
            _receipt = default;
        }

        // A batch with neither number is only a receipt, and gets none itself.
        if (header.Sequence > 0 || header.Part > 0)
        {
            IsDue = true;
            IsUrgent |= header.WantsReceipt || isRefused;
            if (!isRefused)
            {
                _receipt = _receipt.With(header.Session, header.Sequence, header.Part);
            }
        }
    }

    /// <summary>The receipt for a batch that goes now.</summary>
    public ChannelReceipt Take()
    {
        IsDue = IsUrgent = false;
        _dueTicks = 0;
        return _receipt;
    }

    /// <summary>A tick: a receipt that has found no batch for so many ticks is urgent. True if there is one.</summary>
    public bool OnTick(int mostTicks)
    {
        if (IsDue && ++_dueTicks >= mostTicks)
        {
            IsUrgent = true;
        }

        return IsUrgent;
    }
}
