using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>Applies the commands of a stream provider's queues (docs/safety.md#streams).</summary>
/// <remarks>
/// <para>
/// A provider spreads its streams over a fixed number of <b>queues</b>, and each queue is one Raft group. A queue is a
/// sequence of <b>entries</b>, with rising numbers (<see cref="QueueGaps"/>). An entry holds the events of one call to publish. An event's
/// token is the entry's number and the event's place in it, so it never changes. An index finds a stream's entries.
/// </para>
/// <para>
/// Entries are deleted from the front, once the queue's checkpoint says that they are delivered. For each stream the queue
/// then remembers the last number that it deleted. That tells a subscriber with an old token whether it has missed
/// something, or whether its stream was merely silent.
/// </para>
/// </remarks>
/// <param name="maxDeletedStreams">For how many streams a queue remembers that number.</param>
/// <param name="maxRuns">How many runs of outboxes it remembers (<see cref="RelayedEvents"/>).</param>
internal sealed class QueueMachine(int maxDeletedStreams = 100_000, int maxRuns = 1 << 17) : IRowMachine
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
        var queue = new Queue(rows, new QueueKeys(RowKey.HashOf(command.Key.Span)), decoded.Limits, maxDeletedStreams)
        {
            AllowsGaps = decoded.AllowsGaps,
        };
        var isDone = decoded.Kind switch
        {
            QueueCommandKind.Append => queue.TryAppend(decoded.Content),
            QueueCommandKind.Checkpoint => queue.TryCheckpoint(decoded.Content),
            QueueCommandKind.Expire => queue.TryExpire((long)decoded.Argument),
            QueueCommandKind.Relay => new RelayedEvents(rows, RowKey.HashOf(command.Key.Span), maxRuns).TryTake(
                decoded.Content,
                queue.TryAppend
            ),
            _ => throw new NotSupportedException(
                $"A queue's command has the kind {command.Kind}, which only a later release knows. Upgrade this silo."
            ),
        };
        queue.Save();
        return RowAnswer.Of(isDone ? RowVerdict.Done : RowVerdict.NoMatch);
    }

    /// <summary>A queue during one command.</summary>
    private sealed class Queue(SlotRows rows, QueueKeys keys, QueueLimits limits, int maxDeletedStreams)
    {
        private QueueHead _head = QueueHead.Decode(rows.Get(keys.Head));

        public bool AllowsGaps { get; init; }

        private QueueGaps Gaps => new(rows, keys);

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
            // A mark is always taken: the subscriber that it announces may be the one that empties the queue.
            var entry = QueueEntry.Decode(bytes);
            if (!entry.IsMark && !TryMakeRoom(bytes.Length))
            {
                return false;
            }

            if (AllowsGaps || _head.Era != 0)
            {
                _head = Gaps.Begin(_head, entry.Time);
            }

            rows.Put(keys.Entry(_head.Next), bytes.ToArray());
            if (!entry.IsMark)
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
            if (_head.Next == 1 || checkpoint.Position > _head.Next)
            {
                return false;
            }

            rows.Put(keys.Checkpoint, content.ToArray());
            _head = Gaps.WithUndelivered(_head, Math.Max(checkpoint.Undelivered, _head.First));
            return true;
        }

        public bool TryExpire(long before)
        {
            var (entries, bytes) = (_head.Entries, _head.Bytes);
            DeleteOldest(_head.Undelivered, entry =>
                (entry.Time < before || _head.Bytes > limits.MaxBytes)
                && entries - _head.Entries < DeletedEntries
                && bytes - _head.Bytes < DeletedBytes
            );
            return _head.Entries < entries;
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

            // Some more is deleted where that costs no subscriber anything, so that not every command has to delete.
            var (entries, spare) = (_head.Entries, Math.Min(limits.MaxBytes / 64, DeletedBytes));
            DeleteOldest(limits.MayDrop ? _head.Next : _head.Undelivered, _ =>
                _head.Bytes > most
                || (
                    _head.Bytes > most - spare
                    && _head.First < _head.Undelivered
                    && entries - _head.Entries < DeletedEntries
                )
            );
            return _head.Bytes <= most;
        }

        // Deletes the oldest entries, up to a number that is left.
        private void DeleteOldest(long end, Func<QueueEntry, bool> isDue)
        {
            var last = new Dictionary<StreamId, (long Number, int Events)>();
            while (_head.First < end)
            {
                var key = keys.Entry(_head.First);
                var value = rows.Get(key);
                if (value is null && _head.Unused > 0)
                {
                    _head = Gaps.WithoutFirst(_head);
                    continue;
                }

                value ??= [];
                var entry = QueueEntry.Decode(value);
                if (!isDue(entry))
                {
                    break;
                }

                rows.Delete(new StateRow(key, value));
                _head.Bytes -= value.Length;
                if (!entry.IsMark)
                {
                    rows.Delete(keys.Index(entry.Stream.Span, _head.First));
                    last[entry.StreamId] = (_head.First, EventPayload.Decode(entry.Payload).Count);
                }

                _head.Dropped += _head.First >= _head.Undelivered ? 1 : 0;
                _head.First++;
            }

            if (_head.First > _head.Undelivered)
            {
                _head = Gaps.WithUndelivered(_head, _head.First);
            }

            foreach (var (stream, (number, events)) in last)
            {
                NoteDeleted(stream.FullKey.Span, number, events);
            }

            ForgetOldestStreams();
        }

        private void NoteDeleted(ReadOnlySpan<byte> stream, long number, int events)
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
