using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Orleans.Raft.Core;

namespace Orleans.Raft.Storage.Engine;

/// <summary>Limits the memory of the payloads that all groups cache: first in, first out. Writer thread only.</summary>
/// <remarks>
/// A payload is a slice of the message that delivered it, and keeps the whole message alive. Copying each payload would
/// cost more than everything else here, and most messages are full of entries that are cached and evicted together. So
/// each message is counted once, at full size, with its latest entry: it stays in memory until that entry is evicted.
/// </remarks>
internal sealed class PayloadCacheBudget(long limit)
{
    // What an entry costs beside its payload, so that empty ones are bounded too.
    private const int Overhead = 64;

    // Far more messages than arrive at the same time. A message that is forgotten too early is counted twice.
    private const int MaxMessages = 1024;

    private readonly RingDeque<(WalGroup Group, long UpTo, long Bytes)> _queue = new();

    // For each recent message, the queue item that is charged for it. Keyed by identity hash, because references would
    // keep the messages alive; if two hashes collide, one message goes uncounted.
    private readonly Dictionary<int, long> _messages = new(MaxMessages);

    // Number of the queue's first item.
    private long _first;
    private long _bytes;

    /// <summary>Counts new entries, and evicts the oldest ones while the limit is exceeded.</summary>
    public void Add(WalGroup group, IReadOnlyList<Entry> entries)
    {
        var bytes = (long)entries.Count * Overhead;
        for (var i = 0; i < entries.Count; i++)
        {
            bytes += Count(entries[i].Data);
        }

        _queue.PushBack((group, entries[^1].Index, bytes));
        _bytes += bytes;
        while (_bytes > limit && _queue.Count > 0)
        {
            var oldest = _queue[0];
            _queue.PopFront(1);
            _first++;
            _bytes -= oldest.Bytes;
            oldest.Group.Forget(oldest.UpTo);
        }
    }

    /// <summary>The bytes that a payload adds to the queue item being built.</summary>
    private int Count(ReadOnlyMemory<byte> payload)
    {
        if (!MemoryMarshal.TryGetArray(payload, out var slice) || slice.Count == slice.Array!.Length)
        {
            return payload.Length;
        }

        if (_messages.Count == MaxMessages)
        {
            _messages.Clear();
        }

        var size = slice.Array.Length;
        var next = _first + _queue.Count;
        var hash = RuntimeHelpers.GetHashCode(slice.Array);
        ref var item = ref CollectionsMarshal.GetValueRefOrAddDefault(_messages, hash, out var isKnown);
        if (isKnown && item == next)
        {
            return 0;
        }

        if (isKnown && item >= _first)
        {
            _queue[(int)(item - _first)].Bytes -= size;
            _bytes -= size;
        }

        item = next;
        return size;
    }
}
