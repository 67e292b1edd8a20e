using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>Applies the commands of a stream provider's queues (docs/safety/events.md#streams).</summary>
/// <remarks>
/// <para>
/// A provider spreads its streams over a fixed number of <b>queues</b>, and each queue is one Raft group. A queue is a
/// sequence of <b>entries</b>, with rising numbers (<see cref="QueueSequenceGaps"/>). An entry holds the events of one
/// call to publish. An event's token is the entry's number and the event's place in it, so it never changes. An index
/// finds a stream's entries.
/// </para>
/// <para>
/// Entries are deleted from the front, once the queue's checkpoint says that they are delivered. The front passes
/// undelivered ones, and leaves them behind (<see cref="LaggingStreamRow"/>). Each stream loses its entries in order,
/// and the queue remembers the last number that it deleted. That tells a subscriber with an old token whether it has
/// missed something, or whether its stream was merely silent.
/// </para>
/// </remarks>
/// <param name="maxDeletedStreams">For how many streams a queue remembers that number.</param>
/// <param name="maxRuns">How many runs of outboxes it remembers (<see cref="RelayedEvents"/>).</param>
internal sealed partial class QueueMachine(int maxDeletedStreams = 100_000, int maxRuns = 1 << 17) : IRowMachine
{
    // What a command deletes beyond its own need at most.
    private const int DeletedEntries = 1000;
    private const long DeletedBytes = 4 << 20;

    /// <inheritdoc/>
    public string WhyNeverSplit => "its groups are the queues of a stream provider, whose number is fixed";

    /// <inheritdoc/>
    public RowAnswer Apply(in SlotRows rows, in RowCommand command)
    {
        var decoded = QueueCommand.Decode(command);
        var keys = new QueueKeys(RowKey.HashOf(command.Key.Span));
        var queue = new Queue(rows, keys, decoded.Limits, maxDeletedStreams) { AllowsGaps = decoded.AllowsGaps };
        var letters = new DeadLetters(rows, keys, decoded.Limits.MaxBytes);
        var isDone = decoded.Kind switch
        {
            QueueCommandKind.Append => queue.TryAppend(decoded.Content),
            QueueCommandKind.Checkpoint => queue.TryCheckpoint(decoded.Content),
            QueueCommandKind.ChangeCheckpoint => queue.TryChangeCheckpoint(decoded.Content),
            QueueCommandKind.Expire => queue.TryExpire((long)decoded.Argument),
            QueueCommandKind.Erase => queue.TryErase((long)decoded.Argument, decoded.Content),
            QueueCommandKind.Failures => queue.TryRecordFailures(decoded.Content),
            QueueCommandKind.Skip => letters.TrySkip(decoded.Content),
            QueueCommandKind.Republish => letters.TryRemove(decoded.Content, entry =>
                queue.TryAppend((entry with { Time = (long)decoded.Argument }).Encode())
            ),
            QueueCommandKind.DeleteLetter => letters.TryRemove(decoded.Content, static _ => true),
            QueueCommandKind.Relay => new RelayedEvents(rows, RowKey.HashOf(command.Key.Span), maxRuns).TryTake(
                decoded.Content,
                queue.TryAppend
            ),
            _ => throw new NotSupportedException(
                $"A queue's command has the kind {command.Kind}, which only a later release knows. Upgrade this silo."
            ),
        };
        queue.Save();
        return RowAnswer.Of(isDone ? RowResult.Done : RowResult.NoMatch);
    }

    private readonly record struct StoredEntry(long Number, StateRow Row, QueueEntry Decoded);

    /// <summary>A queue during one command.</summary>
    private sealed partial class Queue(SlotRows rows, QueueKeys keys, QueueLimits limits, int maxDeletedStreams)
    {
        private readonly Dictionary<StreamId, (long Number, int Events)> _lastDeleted = [];
        private QueueHead _head = QueueHead.Decode(rows.Get(keys.Head));
        private int _deleted;

        public bool AllowsGaps { get; init; }

        private QueueSequenceGaps Gaps => new(rows, keys);

        private CheckpointRows Checkpoint => new(rows, keys);

        public void Save()
        {
            // A queue that has never had an entry has no rows, so that a backup can be restored into it.
            if (_head.Next > 1)
            {
                rows.Put(keys.Head, (_head with { Queues = limits.Queues }).Encode());
            }
        }

        public bool TryAppend(ReadOnlyMemory<byte> bytes)
        {
            // An announcement is always taken: the subscriber that it announces may be the one that empties the queue.
            var entry = QueueEntry.Decode(bytes);
            if (!entry.IsAnnouncement && !TryMakeRoom(bytes.Length))
            {
                return false;
            }

            if (AllowsGaps || _head.Era != 0)
            {
                _head = Gaps.Begin(_head, entry.Time);
            }

            rows.Put(keys.Entry(_head.Next), bytes.ToArray());
            if (!entry.IsAnnouncement)
            {
                rows.Put(keys.Index(entry.Stream.Span, _head.Next), []);
            }

            _head.Next++;
            _head.Bytes += bytes.Length;
            return true;
        }

        public bool TryCheckpoint(ReadOnlyMemory<byte> content)
        {
            var checkpoint = QueueCheckpoint.Decode(content);
            if (_head.Next == 1 || checkpoint.Position > _head.Next || rows.Get(keys.CheckpointHead) is not null)
            {
                return false;
            }

            rows.Put(keys.Checkpoint, content.ToArray());
            _head = Gaps.WithUndelivered(_head, Math.Max(checkpoint.Undelivered, _head.Oldest));
            return true;
        }

        public bool TryChangeCheckpoint(ReadOnlyMemory<byte> content)
        {
            if (_head.Next == 1 || Checkpoint.Change(content, _head.Next) is not { } undelivered)
            {
                return false;
            }

            _head = Gaps.WithUndelivered(_head, Math.Max(undelivered, _head.Oldest));
            return true;
        }

        public bool TryRecordFailures(ReadOnlyMemory<byte> content)
        {
            if (content.IsEmpty)
            {
                rows.Delete(keys.Failures);
            }
            else
            {
                rows.Put(keys.Failures, content.ToArray());
            }

            return true;
        }

        public bool TryErase(long number, ReadOnlyMemory<byte> content)
        {
            var (_, row, entry) = Read(number);
            if (entry.IsAnnouncement || !entry.Stream.Span.SequenceEqual(QueueEntry.Decode(content).Stream.Span))
            {
                return false;
            }

            rows.Put(row.Key, content.ToArray());
            _head.Bytes -= row.Value.Length - content.Length;
            _head.HeldBytes -= number < _head.First ? row.Value.Length - content.Length : 0;
            return true;
        }

        public bool TryExpire(long before)
        {
            var bytes = _head.Bytes;
            DeleteDelivered(
                entry =>
                    (entry.Time < before || _head.Bytes > limits.MaxBytes)
                    && _deleted < DeletedEntries
                    && bytes - _head.Bytes < DeletedBytes,
                entry => LaggingStreamRow.IsHeldEarly(entry.Time, before, _head.Bytes, limits.MaxBytes)
            );
            RecordDeleted();
            return _deleted + _held.Entries > 0;
        }

        private bool TryMakeRoom(int size)
        {
            // A queue that is far above a lowered limit need only stop growing. An outbox may still have an event
            // that exceeds that limit by itself, which an empty queue takes.
            var most = Math.Max(0, Math.Max(limits.MaxBytes, _head.Bytes) - size);
            if (_head.Bytes <= most)
            {
                return true;
            }

            // But it must shrink as far as it can, or producers would take the room that subscribers need for their own
            // events.
            var goal = limits is { MayHold: true, MayDrop: false } ? Math.Max(0, limits.MaxBytes - size) : most;

            // Some more is deleted where that costs no subscriber anything, so that not every command has to delete.
            var deleted = _deleted;
            var spare = Math.Min(limits.MaxBytes / 64, DeletedBytes);
            DeleteDelivered(
                _ => _head.Bytes > most || (_head.Bytes > goal - spare && !IsEnough()),
                _ => _head.Bytes > goal - spare
            );
            if (limits.MayDrop && _head.Bytes > most)
            {
                deleted = _deleted;
                DeleteHeld(ReadHeldNumbers(), static (_, _) => false, _ => _head.Bytes > most);
                DeleteOldest(_head.Next, _ => _head.Bytes > most);
                _head.Dropped += _deleted - deleted;
            }

            RecordDeleted();
            return _head.Bytes <= goal || (_head.Bytes <= most && IsEnough());

            bool IsEnough() => _deleted - deleted >= DeletedEntries || _head.Bytes <= most - DeletedBytes;
        }

        // Deletes the entries at the front, up to a number that is left.
        private void DeleteOldest(long end, Func<QueueEntry, bool> isDue)
        {
            for (; ReadFront(end) is { } entry && isDue(entry.Decoded); _head.First++)
            {
                Delete(entry);
            }
        }

        // The entry at the front, if that is before a number. The front leaves a gap in any case.
        private StoredEntry? ReadFront(long end)
        {
            if (_head.First >= (_head.Unused > 0 ? _head.Next : end))
            {
                return null;
            }

            var front = Read(_head.First);
            if (front.Row.Value.Length == 0 && _head.Unused > 0)
            {
                _head = Gaps.WithoutFirst(_head);
                return ReadFront(end);
            }

            return _head.First < end ? front : null;
        }

        private StoredEntry Read(long number)
        {
            var key = keys.Entry(number);
            var value = rows.Get(key) ?? [];
            return new StoredEntry(number, new StateRow(key, value), QueueEntry.Decode(value));
        }

        private void Delete(StoredEntry stored)
        {
            CountDeleted(stored);
            DeleteRows(stored);
        }

        private void CountDeleted(StoredEntry stored)
        {
            _head.Bytes -= stored.Row.Value.Length;
            _deleted++;
        }

        private void DeleteRows(StoredEntry stored)
        {
            var (number, row, entry) = stored;
            rows.Delete(row);
            if (!entry.IsAnnouncement)
            {
                rows.Delete(keys.Index(entry.Stream.Span, number));
                _lastDeleted[entry.StreamId] = (number, EventPayload.Decode(entry.Payload).Count);
                if (rows.Get(keys.Skips(number)) is { } skips)
                {
                    rows.Delete(new StateRow(keys.Skips(number), skips));
                }
            }
        }

        private void RecordDeleted()
        {
            if (_head.Undelivered < _head.Oldest)
            {
                _head = Gaps.WithUndelivered(_head, _head.Oldest);
            }

            foreach (var (stream, (number, events)) in _lastDeleted)
            {
                // A held entry can be so old that the queue assumes its loss anyway.
                if (number > _head.Forgotten)
                {
                    RecordDeleted(stream.FullKey.Span, number, events);
                }
            }

            _lastDeleted.Clear();
            ForgetOldestStreams();
        }

        private void RecordDeleted(ReadOnlySpan<byte> stream, long number, int events)
        {
            var key = keys.Deleted(stream);
            if (rows.Get(key) is { } former)
            {
                rows.Delete(keys.DeletedOrder(QueueKeys.NumberOf(former)));
            }
            else
            {
                _head.DeletedStreams++;
            }

            rows.Put(key, [.. QueueKeys.BytesOf(events), .. QueueKeys.BytesOf(number)]);
            rows.Put(keys.DeletedOrder(number), stream.ToArray());
        }

        private void ForgetOldestStreams()
        {
            if (_head.DeletedStreams <= maxDeletedStreams)
            {
                return;
            }

            var range = new KeyRange(keys.DeletedOrder(_head.Forgotten), keys.DeletedOrder(_head.First));
            var count = (int)(_head.DeletedStreams - maxDeletedStreams) + (maxDeletedStreams / 100);
            foreach (var row in rows.Scan(range, count, long.MaxValue))
            {
                rows.Delete(row);
                rows.Delete(keys.Deleted(row.Value));
                _head.Forgotten = QueueKeys.NumberOf(row.Key);
                _head.DeletedStreams--;
            }
        }
    }
}
