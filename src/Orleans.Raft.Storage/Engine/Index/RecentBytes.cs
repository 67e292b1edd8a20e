using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Orleans.Raft.Core;

namespace Orleans.Raft.Storage.Engine;

/// <summary>Bounds the payloads that all groups keep at hand: first in, first out. Writer thread only.</summary>
/// <remarks>
/// A payload is a slice of the message that brought it, and keeps all of it in memory. Copying each would cost more than
/// all else here, and most messages are full of entries, which come together and go together. So a message is counted,
/// whole and once: with the latest of its entries, as it stays until that one goes.
/// </remarks>
internal sealed class RecentBytes(long limit)
{
    // What an entry costs beside its payload, so that empty ones are bounded too.
    private const int Overhead = 64;

    // Far more than arrive at the same time. Of a message that is dropped too early the rest counts as another one.
    private const int MaxMessages = 1024;

    private readonly RingDeque<(WalGroup Group, long UpTo, long Bytes)> _queue = new();

    // Which item of the queue each of the latest messages is counted with. By their identity hashes: references would
    // keep them, and should two ever be equal, one message is not counted.
    private readonly Dictionary<int, long> _messages = new(MaxMessages);

    // Number of the queue's first item.
    private long _first;
    private long _bytes;

    /// <summary>Counts entries in and lets go of the oldest ones beyond the limit.</summary>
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

    /// <summary>What a payload of the next item adds to it.</summary>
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
