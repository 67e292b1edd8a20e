using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Streams;
using Orleans.Serialization;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>A stream provider's queues, as a relay uses them.</summary>
internal interface IRelayQueues : IEventQueues
{
    /// <summary>The same queues, which are full only when their reserve is used up too (docs/safety/events.md#cycles).</summary>
    IRelayQueues WithReserve { get; }

    /// <summary>Proposes a <see cref="QueueCommandKind.Relay"/>; false if the queue is full.</summary>
    ValueTask<bool> TryRelayAsync(int queue, byte[] content, CancellationToken cancellationToken);
}

/// <summary>How an attempt to carry events has ended.</summary>
internal enum ForwardOutcome
{
    /// <summary>All that the lane had are in their streams.</summary>
    All,

    /// <summary>The lane has more.</summary>
    Some,

    /// <summary>The queue is full.</summary>
    Blocked,
}

/// <summary>
/// Carries the first events of a lane to their queue, and then removes them (docs/safety/events.md#outbox). It keeps
/// no state, so carriers may stop anywhere and overlap.
/// </summary>
internal sealed class LaneForwarder(Serializer serializer, TimeProvider time)
{
    /// <summary>Tells subscribers of the change feed which states are wrapped; null outside a silo.</summary>
    public StateWrappers? Wrappers { get; init; }

    /// <summary>Carries one page.</summary>
    /// <param name="group">The group that has the lane.</param>
    /// <param name="lane">The lane.</param>
    /// <param name="queues">The queues of the lane's provider.</param>
    /// <param name="maxEvents">How many events of the page it carries at most.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task<ForwardOutcome> CarryAsync(
        IRaftGroup group,
        OutboxLane lane,
        IRelayQueues queues,
        int maxEvents,
        CancellationToken cancellationToken
    )
    {
        // Not a local read: a restore adds events out of order, and a replica that is behind would show gaps.
        var query = new OutboxMessage(OutboxMessageKind.Events, lane.Encode());
        var answer = await group.ReadAsync(query.Encode(), RaftReadOptions.Linearizable, cancellationToken);
        var page = OutboxPage.Decode(group.Id, answer).Take(maxEvents);

        // They are all for the lane's queue, unless they were restored into a cluster with another number of queues.
        var events = new List<(int Queue, RelayedEvent Event)>();
        foreach (var row in page.Rows)
        {
            var id = OutboxId.Decode(row.Key.Span);
            var pending = PendingEvent.Decode(row.Value);
            var entry = new QueueEntry(time.GetUtcNow(), pending.Stream, PayloadOf(group.Id.Name, pending)).Encode();
            var queue = await queues.QueueOfAsync(pending.Stream, cancellationToken);
            events.Add((queue, new RelayedEvent(id.Run, id.Number, id.Slot, entry)));
        }

        foreach (var part in events.GroupBy(static one => one.Queue, static one => one.Event))
        {
            if (!await queues.TryRelayAsync(part.Key, RelayedEvents.Encode(page.Slots, [.. part]), cancellationToken))
            {
                return ForwardOutcome.Blocked;
            }
        }

        if (page.Rows.Count > 0 || page.IsUncounted)
        {
            byte[] ids = [.. page.Rows.SelectMany(static row => row.Key[^OutboxId.Size..].ToArray())];
            await group.ProposeAsync(
                new OutboxMessage(OutboxMessageKind.Remove, query.Key, ids).Encode(),
                cancellationToken
            );
        }

        return page.IsLast ? ForwardOutcome.All : ForwardOutcome.Some;
    }

    private ReadOnlyMemory<byte> PayloadOf(string storage, in PendingEvent pending)
    {
        if (!pending.IsChange)
        {
            return pending.Content;
        }

        var (kind, version, serializerId, key, state) = ChangeFeedPayload.Decode(pending.Content);
        RecordKey.TryParse(key.Span, out var grain, out var stateName);
        var change = new RaftStateChange(
            storage,
            grain,
            stateName,
            kind is GrainCommandKind.Write ? RaftStateChangeKind.Written : RaftStateChangeKind.Cleared,
            kind is GrainCommandKind.Delete
                ? null
                : new WritePrecondition(kind is GrainCommandKind.Clear, version, []).ToETag(),
            state,
            serializerId.Value
        )
        {
            Wrapper = Wrappers?.Find(storage, grain.Type, stateName),
        };
        return EventPayload.Encode(serializer, [change], requestContext: null);
    }
}
