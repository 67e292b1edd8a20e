using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>Takes the frames of a channel in the order in which they are delivered.</summary>
internal interface IChannelSink
{
    /// <summary>One item. Its bytes are slices of the received batch and may be kept.</summary>
    void Deliver(string peer, in ChannelItem item);

    /// <summary>What is delivered from now on comes from this process of the peer.</summary>
    void ProcessChanged(string peer, PeerProcess source);

    /// <summary>The peer has begun a new session, and has dropped what it had queued in the last one.</summary>
    void SessionBegun(string peer);

    /// <summary>Something arrived that is not delivered; counted by reason.</summary>
    void Refused(string peer, DropReason reason, string detail);
}

/// <summary>The process that sends on a channel.</summary>
/// <param name="Process">Random number of the process.</param>
/// <param name="Registered">The last opening in which its directory registered before; null where it does not
/// know.</param>
internal readonly record struct PeerProcess(Guid Process, long? Registered)
{
    /// <summary>Its network address as text: answers can be sent to it before membership shows the silo.</summary>
    public string? Address { get; init; }
}

/// <summary>
/// The receiving half of a channel: puts the batches of one peer back into order. Orleans reorders calls freely; order
/// is an optimization here, never a wait longer than a tick (docs/safety/liveness.md#channels). Runs on the endpoint's
/// scheduler, one call at a time.
/// </summary>
internal sealed class ChannelReceiver(string peer, IChannelSink sink, IReplicaClock clock, ChannelSettings settings)
{
    /// <summary>Batches held back at most; a sender has fewer on their way.</summary>
    public const int MaxHeld = 16;

    private readonly SortedDictionary<long, ChannelItem[]> _held = [];

    // The latest batches before the next one that have not arrived.
    private readonly List<long> _skipped = [];
    private StoreIdentity _peerIncarnation;
    private long? _peerRegistered;
    private bool _isPeerCopy;
    private Guid _peerProcess;
    private long _session;
    private long _next = 1;
    private TimeSpan _gapSince;

    /// <summary>Whether batches wait for a missing one.</summary>
    public bool HasGap => _held.Count > 0;

    /// <summary>
    /// False for a batch of an earlier incarnation or session of the peer. One of a later session begins that.
    /// </summary>
    /// <param name="header">The batch's head.</param>
    /// <param name="isCopy">Its sender has started from a restored copy of its directory.</param>
    public bool Admits(in ChannelHeader header, bool isCopy = false)
    {
        var from = new StoreIdentity(header.FromStore, header.FromOpenCounter);
        if (from != _peerIncarnation || header.FromProcess != _peerProcess || header.Session > _session)
        {
            // A copied directory that the cluster refuses does not supersede the original, whatever its open counter.
            if (
                from.StoreId == _peerIncarnation.StoreId
                && from.OpenCounter < _peerIncarnation.OpenCounter
                && !_isPeerCopy
                && !settings.IsEarlierCopy(peer, _peerIncarnation, _peerRegistered)
            )
            {
                sink.Refused(peer, DropReason.EarlierLife, $"batch of {from}, {_peerIncarnation} has sent since");
                return false;
            }

            // Nothing held is lost for good: a break of the channel loses messages, and Raft repeats them.
            _held.Clear();
            _skipped.Clear();
            _peerIncarnation = from;
            _peerRegistered = header.FromRegistered;
            if (header.FromProcess != _peerProcess)
            {
                _peerProcess = header.FromProcess;
                sink.ProcessChanged(
                    peer,
                    new PeerProcess(header.FromProcess, header.FromRegistered) { Address = header.FromAddress }
                );
            }

            sink.SessionBegun(peer);
            _session = header.Session;
            _next = 1;
        }
        else if (header.Session < _session)
        {
            sink.Refused(peer, DropReason.OldSession, $"batch of session {header.Session}, {_session} has begun");
            return false;
        }

        _isPeerCopy = isCopy;
        return true;
    }

    /// <summary>Takes a batch that was admitted and is meant for this incarnation of this silo.</summary>
    public void Receive(ChannelBatch batch)
    {
        var header = batch.Header;
        if (header.Sequence == 0)
        {
            // A part of a snapshot, or only a receipt: no other batch waits for it.
            DeliverItems(batch.Items);
            return;
        }

        // A command that was refused must not be proposed when it arrives again (docs/safety/commands.md#refusals).
        if (header.Sequence < _next && !_skipped.Remove(header.Sequence))
        {
            sink.Refused(peer, DropReason.Repeated, $"batch {header.Sequence} has arrived before, or is far too late");
            return;
        }

        if (header.Sequence <= _next)
        {
            // A batch from before the gap that was given up is late, and Raft takes late messages.
            DeliverItems(batch.Items);
            _next = Math.Max(_next, header.Sequence + 1);
            DeliverHeld(skipGaps: false);
            return;
        }

        if (_held.Count == 0)
        {
            _gapSince = clock.Now;
        }

        _held[header.Sequence] = batch.Items;
        DeliverHeld(skipGaps: _held.Count > MaxHeld);
    }

    /// <summary>Gives a gap up that has lasted for a tick.</summary>
    public void OnTick()
    {
        if (_held.Count > 0 && clock.Now - _gapSince >= settings.BeatInterval)
        {
            DeliverHeld(skipGaps: true);
        }
    }

    private void DeliverHeld(bool skipGaps)
    {
        while (_held.Count > 0)
        {
            var (sequence, items) = _held.First();
            if (sequence > _next && !skipGaps)
            {
                return;
            }

            for (var missing = Math.Max(_next, sequence - MaxHeld); missing < sequence; missing++)
            {
                _skipped.Add(missing);
            }

            _skipped.RemoveRange(0, Math.Max(0, _skipped.Count - MaxHeld));
            _held.Remove(sequence);
            _next = sequence + 1;
            DeliverItems(items);
        }
    }

    private void DeliverItems(ChannelItem[] items)
    {
        foreach (ref readonly var item in items.AsSpan())
        {
            sink.Deliver(peer, item);
        }
    }
}
