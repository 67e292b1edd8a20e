using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <content>How a queue deletes behind undelivered entries (<see cref="HeldStream"/>, docs/safety.md#held-entries).</content>
internal sealed partial class QueueMachine
{
    // What a command holds at most. It has to read each such entry, and gains no room by it.
    private const int MaxHeldEntries = 4000;
    private const long MaxHeldBytes = 32 << 20;

    private sealed partial class Queue
    {
        private (int Entries, long Bytes) _held;

        // Deletes delivered entries, the oldest first, and holds the undelivered ones that are in the way.
        private void DeleteDelivered(Func<QueueEntry, bool> isDue, Func<QueueEntry, bool> isInTheWay)
        {
            if (_head.HeldEntries == 0)
            {
                DeleteOldest(_head.Undelivered, isDue);
                if (!limits.MayHold || _head.First < _head.Undelivered)
                {
                    return;
                }
            }

            var checkpoint = QueueCheckpoint.Decode(rows.Get(keys.Checkpoint));
            var needs = checkpoint.Needs();
            var held = DeleteHeld((stream, number) => !needs(stream, number), isDue);
            for (; ReadFront(checkpoint.Position) is { } stored; _head.First++)
            {
                var (entry, stream) = (stored.Decoded, stored.Decoded.StreamId);
                if (!entry.IsMark && needs(stream, stored.Number))
                {
                    if (!isInTheWay(entry) || _held.Entries >= MaxHeldEntries || _held.Bytes >= MaxHeldBytes)
                    {
                        break;
                    }

                    Hold(stored, isFirst: held.Add(stream));
                }
                else if (isDue(entry) && (entry.IsMark || !held.Contains(stream)))
                {
                    Delete(stored);
                }
                else
                {
                    break;
                }
            }
        }

        private void Hold(StoredEntry stored, bool isFirst)
        {
            var (number, row, entry) = stored;
            if (isFirst)
            {
                rows.Put(keys.Held(entry.Stream.Span), new HeldStream(entry.StreamId, number, entry.Time).Encode());
            }

            _head.HeldFrom = _head.HeldEntries++ == 0 ? number : _head.HeldFrom;
            _head.HeldBytes += row.Value.Length;
            _held = (_held.Entries + 1, _held.Bytes + row.Value.Length);
        }

        // Deletes held entries, the oldest first. Returns the streams that still have some.
        private HashSet<StreamId> DeleteHeld(Func<StreamId, long, bool> mayDelete, Func<QueueEntry, bool> isDue)
        {
            if (_head.HeldEntries == 0)
            {
                return [];
            }

            var held = rows.Scan(keys.AllHeld, int.MaxValue, long.MaxValue)
                .Select(static row => HeldStream.Decode(row.Value))
                .ToDictionary(static one => one.Stream, static one => one.Oldest);
            var next = new PriorityQueue<StreamId, long>(
                held.Where(one => mayDelete(one.Key, one.Value)).Select(static one => (one.Key, one.Value))
            );
            while (
                next.TryDequeue(out var stream, out var number) && Read(number) is var stored && isDue(stored.Decoded)
            )
            {
                Delete(stored);
                _head.HeldEntries--;
                _head.HeldBytes -= stored.Row.Value.Length;
                var name = stream.FullKey.Span;
                if (
                    rows.Scan(
                        new KeyRange(keys.Index(name, number + 1), keys.Index(name, _head.First)),
                        1,
                        long.MaxValue
                    )
                    is [var row, ..]
                )
                {
                    number = held[stream] = QueueKeys.NumberOf(row.Key);
                    rows.Put(keys.Held(name), new HeldStream(stream, number, Read(number).Decoded.Time).Encode());
                    if (mayDelete(stream, number))
                    {
                        next.Enqueue(stream, number);
                    }
                }
                else
                {
                    held.Remove(stream);
                    rows.Delete(keys.Held(name));
                }
            }

            _head.HeldFrom = held.Count > 0 ? held.Values.Min() : 0;
            return [.. held.Keys];
        }
    }
}
