using System.Collections.Frozen;
using Orleans.Raft.Storage.Feed;
using Orleans.Raft.Storage.Import;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Unique;
using Tags = Orleans.Raft.StoredTags.StateMessageTags;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Attaches the features to a <see cref="GrainStateMachine"/>: their rows, checks, effects and messages.
/// </summary>
internal static class StateMachineFactory
{
    private static readonly FrozenDictionary<byte, RowKind> RowKinds = new[]
    {
        GrainRowLayout.RowKinds,
        IndexRowKeys.RowKinds,
        OutboxKeys.RowKinds,
        MoveRows.RowKinds,
        Tombstones.RowKinds,
        FeedRows.RowKinds,
        ErasureFence.RowKinds,
    }
        .SelectMany(static kinds => kinds)
        .ToDictionary(static kind => kind.Tag)
        .ToFrozenDictionary();

    /// <summary>Creates the state machine of one replica.</summary>
    /// <param name="origin">The group.</param>
    /// <param name="serviceId">Part of the hash that gives a state's slot.</param>
    /// <param name="signal">Told of new events in the group's outbox.</param>
    public static GrainStateMachine Create(GroupOrigin origin, string serviceId = "", OutboxSignal? signal = null)
    {
        var storedConstants = new StoredGroupConstants(origin);
        var layout = LayoutOf(origin, serviceId);
        var indexes = new IndexRows();
        var move = new MoveRows(storedConstants, layout, indexes);
        var tombstones = new Tombstones(storedConstants, layout);
        var unique = new UniqueCheck(indexes);
        var feed = new FeedRows(storedConstants, origin.Id.Index);
        var erasures = new ErasureFence(storedConstants);
        var writes = new WriteDecider(
            storedConstants,
            gate: move,
            checks: [tombstones, erasures, unique],
            effects: [indexes, move, tombstones, unique, feed]
        );
        var states = new StateHandler(storedConstants, layout, gate: move, writes);
        return new GrainStateMachine(
            states,
            new()
            {
                // Every release has answered this tag as a malformed write, and has not stopped.
                [0] = states,
                [Tags.State] = states,
                [Tags.StateWithParts] = states,
                [Tags.Outbox] = new OutboxRows(storedConstants, writes, lane =>
                    signal?.OnAdded?.Invoke(origin.Id, lane)
                ),
                [Tags.IndexCommand] = new IndexBuild(storedConstants, layout, indexes),
                [Tags.IndexRead] = new IndexReadHandler(storedConstants, layout),
                [Tags.Unique] = new UniqueRows(storedConstants, indexes),
                [Tags.Move] = move,
                [Tags.Purge] = tombstones,
                [Tags.Feed] = feed,
                [Tags.ErasureFence] = erasures,
                [Tags.Batch] = new StateBatchCommand(writes),
                [Tags.ImportBatch] = new StateBatchCommand(writes),
            }
        );
    }

    /// <summary>Where the rows of a group belong.</summary>
    public static GrainRowLayout LayoutOf(GroupOrigin origin, string serviceId) => new(serviceId, origin, RowKinds);
}
