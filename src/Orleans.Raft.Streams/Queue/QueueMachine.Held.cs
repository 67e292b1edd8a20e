using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <content>How a queue deletes behind undelivered entries (<see cref="LaggingStreamRow"/>, docs/safety/events.md#held-entries).</content>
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

            var checkpoint = Checkpoint.Read();
            DeleteHeld(checkpoint.ReadReleased().Select(static one => one.Oldest), checkpoint.Needs, isDue);
            var added = new Dictionary<StreamId, LaggingStreamRow?>();
            for (; ReadFront(checkpoint.Position) is { } stored; _head.First++)
            {
                var entry = stored.Decoded;
                var stream = stored.Decoded.StreamId;
                if (!entry.IsAnnouncement && checkpoint.Needs(stream, stored.Number))
                {
                    if (!isInTheWay(entry) || _held.Entries >= MaxHeldEntries || _held.Bytes >= MaxHeldBytes)
                    {
                        break;
                    }

                    if (!IsHeld(stream))
                    {
                        added[stream] = new LaggingStreamRow(stream, stored.Number, entry.Time);
                    }

                    Hold(stored);
                }
                else if (isDue(entry) && (entry.IsAnnouncement || !IsHeld(stream)))
                {
                    Delete(stored);
                }
                else
                {
                    break;
                }
            }

            Checkpoint.SetHeld(added);

            bool IsHeld(StreamId stream) =>
                added.ContainsKey(stream) || rows.Get(keys.Held(stream.FullKey.Span)) is not null;
        }

        private void Hold(StoredEntry stored)
        {
            var (number, row, _) = stored;
            if (_head.HeldEntries++ == 0)
            {
                _head.HeldFrom = number;
            }

            _head.HeldBytes += row.Value.Length;
            _held = (_held.Entries + 1, _held.Bytes + row.Value.Length);
        }

        // Deletes held entries, the oldest first: those with some ascending numbers, and the later ones of their streams
        // as far as they are not needed.
        private void DeleteHeld(
            IEnumerable<long> numbers,
            Func<StreamId, long, bool> needs,
            Func<QueueEntry, bool> isDue
        )
        {
            using var given = numbers.GetEnumerator();
            if (_head.HeldEntries == 0 || !given.MoveNext())
            {
                return;
            }

            var deleted = new List<StoredEntry>();
            var moved = new Dictionary<StreamId, LaggingStreamRow?>();
            var next = new SortedSet<long> { given.Current };
            var lastGiven = given.Current;
            while (next.Count > 0)
            {
                var stored = Read(next.Min);
                if (!isDue(stored.Decoded))
                {
                    break;
                }

                CountDeleted(stored);
                deleted.Add(stored);
                next.Remove(stored.Number);
                var stream = stored.Decoded.StreamId;
                moved[stream] = FindHeld(stream, stored.Number + 1);
                if (moved[stream] is { } following && !needs(stream, following.Oldest))
                {
                    next.Add(following.Oldest);
                }

                if (stored.Number == lastGiven && given.MoveNext())
                {
                    lastGiven = given.Current;
                    next.Add(lastGiven);
                }
            }

            // The rows change only now, because each scan takes time for all earlier changes of its batch.
            deleted.ForEach(DeleteRows);
            Checkpoint.SetHeld(moved);
            _head.HeldEntries -= deleted.Count;
            _head.HeldBytes -= deleted.Sum(static one => (long)one.Row.Value.Length);
            if (deleted is [var first, ..] && first.Number == _head.HeldFrom)
            {
                _head.HeldFrom = _head.HeldEntries > 0 ? ReadHeldNumbers().First() : 0;
            }
        }

        // A stream's first held entry from a number on.
        private LaggingStreamRow? FindHeld(StreamId stream, long from) =>
            FindNumber(keys.Index(stream.FullKey.Span, from), keys.Index(stream.FullKey.Span, _head.First))
                is { } number
                ? new LaggingStreamRow(stream, number, Read(number).Decoded.Time)
                : null;

        private IEnumerable<long> ReadHeldNumbers()
        {
            for (
                var from = _head.HeldFrom;
                FindNumber(keys.Entry(from), keys.Entry(_head.First)) is { } number;
                from = number + 1
            )
            {
                yield return number;
            }
        }

        private long? FindNumber(byte[] from, byte[] to) =>
            rows.Scan(new KeyRange(from, to), 1, long.MaxValue) is [var row] ? QueueKeys.NumberOf(row.Key) : null;
    }
}
