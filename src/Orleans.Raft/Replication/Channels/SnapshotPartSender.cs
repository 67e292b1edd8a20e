using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Parts of snapshots on a channel: one on its way at a time, beside the numbered batches. No batch waits for one, and
/// one that is late breaks no session; its transfer sends it again. Used under the channel's lock.
/// </summary>
internal sealed class SnapshotPartSender(long windowBytes)
{
    private readonly Queue<ChannelFrame> _waiting = new();

    // Those that wait, and the one that is on its way.
    private readonly HashSet<ChannelItem> _held = [];
    private long _waitingBytes;
    private long _lastNumber;

    /// <summary>Parts that wait.</summary>
    public int Count => _waiting.Count;

    /// <summary>The one that is on its way.</summary>
    public SentSnapshotPart? Sent { get; private set; }

    /// <summary>Bytes of all.</summary>
    public long Bytes => _waitingBytes + (Sent?.Frame.Size ?? 0);

    /// <summary>Takes a part in. False when there is no room for it.</summary>
    public bool TryAdd(in ChannelFrame frame)
    {
        if (_held.Contains(frame.Item))
        {
            // A repeat of a part that is still here. On a slow link the next part would wait behind the copies.
            return true;
        }

        if (_waitingBytes > 0 && _waitingBytes + frame.Size > windowBytes)
        {
            return false;
        }

        _held.Add(frame.Item);
        _waitingBytes += frame.Size;
        _waiting.Enqueue(frame);
        return true;
    }

    /// <summary>Takes the next part out, which is on its way from now on. False while another one is.</summary>
    public bool TryTake(TimeSpan now, out SentSnapshotPart part)
    {
        part = null!;
        if (Sent is not null || !_waiting.TryDequeue(out var frame))
        {
            return false;
        }

        _waitingBytes -= frame.Size;
        Sent = part = new SentSnapshotPart(++_lastNumber, frame, now);
        return true;
    }

    /// <summary>The part that was on its way has arrived, or counts as lost.</summary>
    public void Forget()
    {
        if (Sent is { } part)
        {
            _held.Remove(part.Frame.Item);
            Sent = null;
        }
    }

    /// <summary>Drops all items.</summary>
    public void Clear()
    {
        _waiting.Clear();
        _held.Clear();
        _waitingBytes = 0;
        Sent = null;
    }
}

/// <summary>A part of a snapshot that is on its way.</summary>
/// <param name="Number">Its number.</param>
/// <param name="Frame">What was sent.</param>
/// <param name="SentAt">When.</param>
internal sealed record SentSnapshotPart(long Number, ChannelFrame Frame, TimeSpan SentAt);
