using System.Buffers.Binary;
using System.IO.Hashing;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>
/// The outbox of one group: the events that writes have committed and that are not known to be in their streams yet
/// (docs/safety/events.md#outbox).
/// </summary>
/// <remarks>
/// <para>
/// The command that writes a state also adds a row for each of its events. A relay on the leader's silo copies these
/// rows to the streams' queues, and then removes them. The events for one queue form a <b>lane</b>, which has its own
/// numbers and its own limit, so a full queue blocks no events for other queues.
/// </para>
/// <para>
/// A relay may copy an event more than once, and the queue recognizes it by its number. Numbers alone would repeat: both
/// groups of a split continue from the same one, and a recovery or a restore goes back to an earlier one. So they count
/// only within a <b>run</b>, which has a unique id. A lane begins a new run in each term, and whenever the group's
/// slots change.
/// </para>
/// <para>
/// An event's key ends with the slot of its state, and a split moves it with that state. Both groups get the lane's head,
/// and count their own events again when they first use it.
/// </para>
/// </remarks>
/// <param name="storedConstants">The group's facts.</param>
/// <param name="writes">Decides the write that brings events.</param>
/// <param name="onAdded">Told on each replica that a lane has a new event. It must neither block nor throw.</param>
internal sealed class OutboxRows(StoredGroupConstants storedConstants, WriteDecider writes, Action<OutboxLane> onAdded)
    : IMessageHandler
{
    private const int CountedRows = 1024;
    private const int ScannedBytes = 1 << 20;

    public bool KeepsToItsRow => true;

    public ReadOnlyMemory<byte> WriteIn(ReadOnlyMemory<byte> command) => OutboxWrite.Unwrap(command);

    public byte[]? Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
    {
        if (!OutboxMessage.TryDecode(command, out var message))
        {
            return null;
        }

        if (
            message.IsWrite
            && OutboxWrite.TryDecode(message.Body) is { } events
            && GrainCommand.TryDecode(events.Command, out var write)
        )
        {
            var storesCounts = message.Kind is OutboxMessageKind.CountingWrite;
            return writes.Decide(rows, position, write, new NewEvents(events, storesCounts, onAdded)).Encode();
        }

        var result = message.Kind switch
        {
            OutboxMessageKind.Write or OutboxMessageKind.CountingWrite => GrainResult.Malformed,
            OutboxMessageKind.Remove => Remove(rows, message),
            OutboxMessageKind.Restore => Restore(rows, message),
            OutboxMessageKind.AcceptExcess => AcceptExcess(rows, message),
            _ => throw new NotSupportedException(
                $"The command at {position} is for the outbox, and only a later release knows it. Upgrade this silo."
            ),
        };
        return new GrainAnswer(result, storedConstants.First.Groups, null).Encode();
    }

    public byte[]? Query(GenerationRows rows, ReadOnlyMemory<byte> query) =>
        OutboxMessage.TryDecode(query, out var message) ? Query(rows, message)?.Encode() : null;

    private GrainResult Remove(IScannedRows rows, in OutboxMessage command)
    {
        var lane = OutboxLane.Decode(command.Key.Span);
        if (lane.Provider is null || command.Body.Length % OutboxId.Size != 0)
        {
            return GrainResult.Malformed;
        }

        if (storedConstants.Of(rows).Slots is not [var owned])
        {
            return GrainResult.NotOwned;
        }

        // Only the events that are named: after a recovery, others may have their numbers.
        var relayed = new HashSet<OutboxId>();
        for (var rest = command.Body.Span; !rest.IsEmpty; rest = rest[OutboxId.Size..])
        {
            relayed.Add(OutboxId.Decode(rest[..OutboxId.Size]));
        }

        var head = HeadOf(rows, lane, owned);
        var first = Scan(rows, OutboxKeys.EventsOf(lane, head.First), owned, relayed.Count + 1).Take(relayed.Count);
        foreach (var row in first.TakeWhile(row => relayed.Contains(OutboxId.Decode(row.Key))))
        {
            rows.Delete(row);
            head = head.Without(row);
        }

        rows.Put(OutboxKeys.HeadOf(lane), head.Encode());
        return GrainResult.Cleared;
    }

    // The event keeps its id, by which its queue may know it.
    private GrainResult Restore(IScannedRows rows, in OutboxMessage command)
    {
        if (!OutboxKeys.IsEvent(command.Key.Span))
        {
            return GrainResult.Malformed;
        }

        if (
            storedConstants.Of(rows).Slots is not [var owned]
            || !owned.Contains(OutboxId.Decode(command.Key.Span).Slot)
        )
        {
            return GrainResult.NotOwned;
        }

        var lane = OutboxKeys.LaneOf(command.Key.Span);
        var row = new StateRow(command.Key.ToArray(), command.Body.ToArray());
        if (rows.Get(row.Key) is null)
        {
            rows.Put(OutboxKeys.HeadOf(lane), HeadOf(rows, lane, owned).With(row).Encode());
            rows.Put(row.Key, row.Value);
        }

        return GrainResult.Written;
    }

    private GrainResult AcceptExcess(IScannedRows rows, in OutboxMessage command)
    {
        var lane = OutboxLane.Decode(command.Key.Span);
        if (lane.Provider is null || command.Body.Length != sizeof(long))
        {
            return GrainResult.Malformed;
        }

        if (storedConstants.Of(rows).Slots is not [var owned])
        {
            return GrainResult.NotOwned;
        }

        var head = HeadOf(rows, lane, owned);
        var isOversized = head.IsOversized(BinaryPrimitives.ReadInt64LittleEndian(command.Body.Span));
        rows.Put(OutboxKeys.HeadOf(lane), (isOversized ? head with { Excess = head.Bytes } : head).Encode());
        return GrainResult.Written;
    }

    private OutboxPage? Query(GenerationRows rows, OutboxMessage query) =>
        query.Kind switch
        {
            OutboxMessageKind.Lanes => rows.AtOneMoment(ReadLanes),
            OutboxMessageKind.Events when OutboxLane.Decode(query.Key.Span) is { Provider: not null } lane =>
                rows.AtOneMoment(now => ReadEvents(now, lane)),
            OutboxMessageKind.Export when query.Body.Length == 16 => Export(rows, query),
            _ => null,
        };

    private static ulong RunOf(OutboxLane lane, OperationId operation, RecordVersion version)
    {
        var name = lane.Encode();
        var writer = new ByteWriter();
        writer.Operation(operation);
        writer.Version(version);
        writer.Rest(name);
        return XxHash64.HashToUInt64(writer.Written);
    }

    // The head for a command. A split leaves it with the events of both groups counted. The target of a split
    // that a recovery has cut short may have events and no head.
    private static OutboxHead HeadOf(IScannedRows rows, OutboxLane lane, SlotRange owned)
    {
        var stored = rows.Get(OutboxKeys.HeadOf(lane));
        var head = OutboxHead.Decode(stored, owned);
        return stored is not null && head.Slots == owned
            ? head
            : Scan(rows, OutboxKeys.EventsOf(lane, 0), owned, CountedRows)
                .Aggregate(new OutboxHead(owned, head.Next, head.Next, 0, 0, 0, 0), static (sum, row) => sum.With(row));
    }

    // The source of a split keeps the events that it has given away until the target has copied them.
    private static IEnumerable<StateRow> Scan(IScannedRows rows, KeyRange range, SlotRange owned, int pageRows)
    {
        for (var from = range.From; rows.Scan(from, range.To, pageRows, ScannedBytes) is { Count: > 0 } page; )
        {
            foreach (var row in page.Where(row => owned.Contains(OutboxId.Decode(row.Key).Slot)))
            {
                yield return row;
            }

            from = (byte[])[.. page[^1].Key, 0];
        }
    }

    private OutboxPage ReadLanes(GenerationRows rows)
    {
        if (storedConstants.Of(rows).Slots is not [var owned])
        {
            return OutboxPage.Empty;
        }

        var heads =
            from row in rows.Scan(OutboxKeys.Heads.From, OutboxKeys.Heads.To)
            let head = OutboxHead.Decode(row.Value, owned)
            where head.Events > 0 || head.Slots != owned
            select new Row(row.Key, row.Value);
        return new OutboxPage(owned, [.. heads], IsLast: true);
    }

    private OutboxPage ReadEvents(GenerationRows rows, OutboxLane lane)
    {
        if (storedConstants.Of(rows).Slots is not [var owned])
        {
            return OutboxPage.Empty;
        }

        var head = OutboxHead.Decode(rows.Get(OutboxKeys.HeadOf(lane)), owned);
        var range = OutboxKeys.EventsOf(lane, head.Slots == owned ? head.First : 0);
        return OutboxPage.Read(OwnedSlotRows.ScanOf(rows), range, owned) with { IsUncounted = head.Slots != owned };
    }

    private OutboxPage Export(GenerationRows rows, in OutboxMessage query)
    {
        var view = rows.Views.Find(new Guid(query.Body.Span));
        using var scope = rows.Views.BeginPage(view);
        var range = query.Key.IsEmpty ? OutboxKeys.Events : new((byte[])[.. query.Key.Span, 0], OutboxKeys.Events.To);
        return scope.Complete(
            storedConstants.Of(view).Slots is [var owned] ? OutboxPage.Read(view.Scan, range, owned) : OutboxPage.Empty
        );
    }

    /// <summary>The events of one write, which is refused if one of their lanes is full.</summary>
    /// <param name="sent">The events.</param>
    /// <param name="storesCounts">Whether a refused write stores what it has counted, which spares the next one that work.</param>
    /// <param name="onAdded">Told of each lane that gets an event.</param>
    private sealed class NewEvents(OutboxWrite sent, bool storesCounts, Action<OutboxLane> onAdded) : IWriteExtension
    {
        private readonly Dictionary<OutboxLane, OutboxHead> _heads = [];
        private int _added;

        // The retry of a write must know which write has made the record.
        public bool NeedsRecord => sent.Lost.Count > 0;

        public WriteRefusal? Check(in StateWrite write)
        {
            // A lost write that has made the stored record has added its events already (docs/safety/events.md#outbox-retries).
            var writer = write.Stored?.Operation;
            _added = sent.Lost.FirstOrDefault(lost => lost.Operation == writer).Events;
            foreach (var lane in sent.Events.Skip(_added).Select(static one => one.Lane).Distinct())
            {
                _heads[lane] = HeadOf(write.Rows, lane, write.Constants.Slots[0]);
            }

            if (_heads.Values.All(head => head.CountedBytes < sent.MaxBytes))
            {
                return null;
            }

            foreach (var (lane, head) in _heads)
            {
                var key = OutboxKeys.HeadOf(lane);
                var row = head.Encode();
                if (storesCounts && !row.AsSpan().SequenceEqual(write.Rows.Get(key)))
                {
                    write.Rows.Put(key, row);
                }
            }

            return new(GrainResult.OutboxFull);
        }

        public void Commit(ref StateWrite write)
        {
            ref readonly var command = ref write.Command;
            var change = new ChangeFeedPayload(
                command.Kind,
                write.Version,
                command.Operation.Serializer,
                command.Key,
                command.Payload
            );
            foreach (var (lane, content) in sent.Events.Skip(_added))
            {
                var head = _heads[lane];
                if (head.Term != write.Position.Term)
                {
                    head = head with
                    {
                        Term = write.Position.Term,
                        Run = RunOf(lane, command.Operation, write.Version),
                    };
                }

                var row = new StateRow(
                    OutboxKeys.EventOf(lane, new OutboxId(head.Next, head.Run, command.Slot)),
                    PendingEvent.IsChangeIn(content.Span) ? change.EncodeAfter(content.Span) : content.ToArray()
                );
                write.Rows.Put(row.Key, row.Value);
                _heads[lane] = head.With(row);
            }

            foreach (var (lane, head) in _heads)
            {
                write.Rows.Put(OutboxKeys.HeadOf(lane), head.Encode());
                onAdded(lane);
            }
        }
    }
}
