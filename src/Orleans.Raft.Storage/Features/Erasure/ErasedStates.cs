using System.Runtime.CompilerServices;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Unique;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Erasure;

/// <summary>One grain storage provider's part in an erasure.</summary>
internal sealed class ErasedStates(
    string provider,
    GroupRouter router,
    StateAccess states,
    LocalIndexes indexes,
    ReservationGroups reservations,
    TimeProvider time
)
{
    private const int PageBytes = 64 << 10;
    private const RaftReadOptions Current = RaftReadOptions.Linearizable;

    // An attempt of the erasure ends after so long, and reports what it waits for.
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    public string Name => provider;

    /// <summary>For how long its groups keep the key of a cleared state at most; null if that has no limit.</summary>
    public TimeSpan? KeyRetention { get; init; }

    /// <summary>The same for the feed that consumers pull.</summary>
    public TimeSpan? FeedRetention { get; init; }

    /// <summary>Throws while a move leaves states in another grain storage.</summary>
    public required Action RequireWhole { get; init; }

    /// <summary>The groups that have its <see cref="ErasureRecords"/>.</summary>
    public GroupRouter Router => router;

    /// <summary>False while a move leaves states in another grain storage.</summary>
    public required Func<bool> IsWhole { get; init; }

    /// <summary>What a restore writes in place of a record of its backup; null for nothing.</summary>
    public RaftStateRecord? Filter(RaftStateRecord record, ErasedKeys erased)
    {
        if (OutboxBackup.IsEvent(record))
        {
            return IsErasedEvent(record, erased) ? null : record;
        }

        // The other grains of a transaction may still have to learn that it has committed.
        return IsOfApplication(record.GrainId) && erased.Contains(record.GrainId)
            ? states.KeepOnlyCommits(record)
            : record;
    }

    /// <summary>Whether it has a state of a grain type.</summary>
    public async Task<bool> HasStatesAsync(GrainType type, CancellationToken cancellationToken) =>
        await new StateRange(type, default)
            .ReadAsync(await router.OwnersAsync(cancellationToken), pageBytes: 1, Current, cancellationToken)
            .AnyAsync(cancellationToken);

    /// <summary>The grains' states. Those of Orleans' own grains for subscriptions are left to the streams.</summary>
    public async IAsyncEnumerable<GrainItem> ReadAsync(
        ErasureTarget target,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        RequireWhole();
        var owners = await router.OwnersAsync(cancellationToken);
        var range = new StateRange(target.GrainType, target.Key);
        await foreach (var (_, item) in range.ReadAsync(owners, PageBytes, Current, cancellationToken))
        {
            if (
                RecordKey.TryParse(item.Key.Span, out var grain, out var name)
                && target.Covers(grain)
                && IsOfApplication(grain)
            )
            {
                yield return new(grain, token => states.TryClearAsync(new(grain, name), item.Record, token));
            }
        }
    }

    /// <summary>
    /// Returns when the events that were in the outboxes have reached their queues, where they can be erased, and when
    /// the unique indexes have given up the grains' values.
    /// </summary>
    /// <exception cref="RaftException">That has not happened in time.</exception>
    public async Task AwaitLeftoversAsync(CancellationToken cancellationToken)
    {
        var owners = await router.OwnersAsync(cancellationToken);
        var limit = Deadline.After(WaitLimit, time);
        foreach (var (group, _) in owners.PartsOf(SlotMap.All))
        {
            var pending = await ReadLanesAsync(group, cancellationToken);
            await ReleaseValuesAsync(group, cancellationToken);
            while (await FindWaitingAsync(group, pending, cancellationToken) is { } lane)
            {
                if (!await limit.TryPauseAsync(Pause, cancellationToken))
                {
                    throw new RaftUnavailableException($"The group {group.Id} has events that wait for {lane}.");
                }
            }
        }
    }

    private static bool IsOfApplication(GrainId grain) =>
        !FamilyMetadata.IsMetadata(grain) && grain.Type != ProviderOutbox.Subscriptions;

    private static bool IsErasedEvent(RaftStateRecord record, ErasedKeys erased)
    {
        var pending = PendingEvent.Decode(record.Payload);
        if (erased.Contains(OutboxKeys.LaneOf(record.GrainId.Key.AsSpan()).Provider, pending.Stream))
        {
            return true;
        }

        return pending.IsChange
            && RecordKey.TryParse(ChangeFeedPayload.Decode(pending.Content).Key.Span, out var grain, out _)
            && erased.Contains(grain);
    }

    private static async Task<Dictionary<OutboxLane, (long First, long Next)>> ReadLanesAsync(
        IRaftGroup group,
        CancellationToken cancellationToken
    )
    {
        var query = new OutboxMessage(OutboxMessageKind.Lanes, default).Encode();
        var page = OutboxPage.Decode(group.Id, await group.ReadAsync(query, Current, cancellationToken));

        // A head from before a split does not tell which events are pending.
        return page.Rows.ToDictionary(
            static row => OutboxKeys.LaneOf(row.Key.Span),
            row =>
            {
                var head = OutboxHead.Decode(row.Value.ToArray(), page.Slots);
                return (head.Slots == page.Slots ? head.First : -1, head.Next);
            }
        );
    }

    private static async Task<OutboxLane?> FindWaitingAsync(
        IRaftGroup group,
        Dictionary<OutboxLane, (long First, long Next)> pending,
        CancellationToken cancellationToken
    ) =>
        (pending.Count == 0 ? [] : await ReadLanesAsync(group, cancellationToken))
            .Where(lane => pending.TryGetValue(lane.Key, out var before) && lane.Value.First < before.Next)
            .Select(static lane => (OutboxLane?)lane.Key)
            .FirstOrDefault();

    // The reservation of a unique value has the value and the grain's key.
    private async Task ReleaseValuesAsync(IRaftGroup group, CancellationToken cancellationToken)
    {
        foreach (var index in indexes.All.Where(static one => one.Stored.IsUnique))
        {
            var sweep = new ReservationSweep(reservations, index.Stored);
            for (var hasMore = true; hasMore; )
            {
                var page = await group.ReadAsync(sweep.Query, Current, cancellationToken);
                hasMore = await sweep.StepAsync(UniqueRows.DecodeAnswer(group.Id, page), cancellationToken);
            }
        }
    }
}
