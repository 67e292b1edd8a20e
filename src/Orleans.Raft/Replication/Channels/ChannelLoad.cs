namespace Orleans.Raft.Replication;

/// <summary>
/// Load frames that wait for a channel, by group. Groups take turns by bytes. A group may queue as many bytes as remain
/// free in the window, so it takes half of the window at most and leaves room for another group's first frame
/// (docs/safety/liveness.md#channels). Used under the channel's lock.
/// </summary>
internal sealed class ChannelLoad(long windowBytes)
{
    /// <summary>Bytes that a group may send before it is the next one's turn.</summary>
    private const int TurnBytes = 64 * 1024;

    /// <summary>Emptied groups that are kept; after a burst of all groups at once the rest is garbage.</summary>
    private const int MaxSpare = 16;

    private readonly Dictionary<(string Name, int Index), GroupLoad> _groups = [];

    // Groups with waiting frames, in the order of their turns.
    private readonly Queue<GroupLoad> _turns = new();

    // Emptied groups, to be used again: a group comes and goes with each of its messages.
    private readonly Stack<GroupLoad> _spare = new();
    private long _waitingBytes;

    /// <summary>Frames that wait.</summary>
    public int Count { get; private set; }

    /// <summary>Bytes that wait or are on their way. Never more than the window and one frame.</summary>
    public long Bytes => _waitingBytes + SentBytes;

    /// <summary>Bytes that are on their way.</summary>
    public long SentBytes { get; private set; }

    /// <summary>True when the last batch that could take load had no room for the frame whose turn it is.</summary>
    public bool WasPassedOver { get; set; }

    /// <summary>True while something of the frame's group waits.</summary>
    public bool Waits(in ChannelFrame frame) => _groups.ContainsKey((frame.Item.GroupName, frame.Item.GroupIndex));

    /// <summary>Takes a frame in. False when there is no room for this group.</summary>
    public bool TryAdd(in ChannelFrame frame)
    {
        var key = (frame.Item.GroupName, frame.Item.GroupIndex);
        if (!_groups.TryGetValue(key, out var group))
        {
            // A group's first frame is accepted whatever its size, or a large frame would never be.
            if (Bytes > windowBytes)
            {
                return false;
            }

            group = _spare.TryPop(out var spare) ? spare : new GroupLoad();
            group.Key = key;
            _groups.Add(key, group);
            _turns.Enqueue(group);
        }
        else if (group.Bytes + frame.Size > windowBytes - Bytes)
        {
            return false;
        }

        group.Frames.Enqueue(frame);
        group.Bytes += frame.Size;
        _waitingBytes += frame.Size;
        Count++;
        return true;
    }

    /// <summary>
    /// Takes the next frame out, which counts as being on its way from now on. False when it is larger than the room,
    /// or none is there.
    /// </summary>
    /// <param name="room">Bytes it may have.</param>
    /// <param name="frame">The frame.</param>
    public bool TryTake(long room, out ChannelFrame frame)
    {
        while (_turns.TryPeek(out var group))
        {
            frame = group.Frames.Peek();
            if (frame.Size > group.Credit)
            {
                group.Credit += TurnBytes;
                _turns.Enqueue(_turns.Dequeue());
                continue;
            }

            if (frame.Size > room)
            {
                return false;
            }

            group.Frames.Dequeue();
            group.Credit -= frame.Size;
            group.Bytes -= frame.Size;
            _waitingBytes -= frame.Size;
            SentBytes += frame.Size;
            Count--;
            if (group.Frames.Count == 0)
            {
                _turns.Dequeue();
                _groups.Remove(group.Key);
                group.Credit = 0;
                if (_spare.Count < MaxSpare)
                {
                    _spare.Push(group);
                }
            }

            return true;
        }

        frame = default;
        return false;
    }

    /// <summary>What was on its way has arrived, or counts as lost.</summary>
    public void Release(long bytes) => SentBytes -= bytes;

    /// <summary>Drops all items.</summary>
    public void Clear()
    {
        _groups.Clear();
        _turns.Clear();
        WasPassedOver = false;
        Count = 0;
        _waitingBytes = 0;
        SentBytes = 0;
    }

    private sealed class GroupLoad
    {
        public Queue<ChannelFrame> Frames { get; } = new();

        public (string Name, int Index) Key { get; set; }

        public long Bytes { get; set; }

        /// <summary>Bytes it may still send in this turn.</summary>
        public long Credit { get; set; }
    }
}
