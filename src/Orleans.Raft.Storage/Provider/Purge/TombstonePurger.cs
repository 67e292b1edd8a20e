using Google.Protobuf;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Feed;
using Orleans.Raft.Storage.Import;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Proposes the steps that <see cref="Tombstones"/> finds, and the sweeps of the <see cref="FeedRows"/>, in the groups
/// of one provider.
/// </summary>
internal sealed class TombstonePurger(
    string provider,
    RaftGrainStorageOptions options,
    GroupRouter router,
    IFeatureHost host,
    ILogger<TombstonePurger> logger
) : WorkQueue(host, logger, RulesFor(ShorterRetention(options)))
{
    private static readonly TimeSpan LongestInterval = TimeSpan.FromSeconds(150);

    private readonly RaftGrainStorageOptions _options = options;

    /// <summary>How long a row outlives a retention at most: two passes, which each begin with a round.</summary>
    public static TimeSpan? LongestLifeOf(TimeSpan retention) =>
        retention.TotalDays > 3650 ? null : 2 * (retention + LongestInterval);

    public static WorkRules RulesFor(TimeSpan retention) =>
        new("purge", new TimeSpan(Math.Min(retention.Ticks / 4, LongestInterval.Ticks)))
        {
            Turns = 1,
            Yields = true,

            // Under a lasting load, states could otherwise be cleared faster than they are purged.
            UrgentAfter = TimeSpan.FromHours(1),
        };

    protected override bool Covers(RaftGroupId group) => group.Name == provider;

    // While a move is declared, grains may have ETags of the other storage, and states may be fetched from there.
    protected override GroupTask[] CreateTasks(LocalReplica replica) =>
        _options.Move is null
            ? [new Step(StepAsync, replica), new Step(SweepAsync, replica)]
            : [new Step(SweepAsync, replica)];

    private static TimeSpan ShorterRetention(RaftGrainStorageOptions options) =>
        new(Math.Min(options.ClearedStateRetention.Ticks, options.ChangeRetention.Ticks));

    private async Task<StepResult> SweepAsync(LocalReplica replica, CancellationToken stopping)
    {
        var sweep = FeedRows.SweepOf(Host.Time.GetUtcNow(), _options.ChangeRetention);
        var group = Host.Groups.GetGroup(provider, replica.Group.Index);
        var hasMore =
            !(await replica.QueryAsync(sweep, stopping)).IsEmpty
            && !(await group.ProposeAsync(sweep, stopping)).IsEmpty;
        return hasMore ? new(HasMore: true, Weight: 1) : default;
    }

    private async Task<StepResult> StepAsync(LocalReplica replica, CancellationToken stopping)
    {
        var query = new PurgeQuery
        {
            Now = Host.Time.GetUtcNow().UtcTicks,
            Retention = _options.ClearedStateRetention.Ticks,
        };
        var step = await replica.QueryAsync(Tombstones.Encode(query), stopping);
        var group = Host.Groups.GetGroup(provider, replica.Group.Index);
        var hasMore =
            !step.IsEmpty && !(await group.ProposeAsync(await SpareHeldAsync(step, stopping), stopping)).IsEmpty;
        return hasMore ? new(HasMore: true, Weight: 1) : default;
    }

    // The holds are read after the step was found, so they include each import that had begun before one of its clears.
    private async Task<ReadOnlyMemory<byte>> SpareHeldAsync(ReadOnlyMemory<byte> command, CancellationToken stopping)
    {
        var step = Tombstones.DecodeStep(command);
        if (step.Keys.Count == 0)
        {
            return command;
        }

        var holds = await new PurgeHolds(router, Host.Time).ReadAsync(stopping);
        var kinds = holds.Select(static one => one.Kind).ToHashSet();
        var isHeld = step.Keys.ToLookup(key => kinds.Contains(RecordKey.KindOf(key.Span)));
        if (Tombstones.IsOfFirstPass(step))
        {
            await Task.WhenAll(isHeld[true].Select(key => ClearAgainAsync(key, stopping)));
        }

        step.Keys.Clear();
        step.Keys.Add(isHeld[false]);
        return Tombstones.Encode(step);
    }

    // Gives a tombstone the purge row by which later passes find it. A grain's ETag of the tombstone stays valid
    // (docs/safety/states.md#rewritten-states).
    private async Task ClearAgainAsync(ByteString key, CancellationToken stopping)
    {
        if (!RecordKey.TryParse(key.Span, out var grain, out var stateName))
        {
            return;
        }

        var location = await router.LocateAsync(grain, stateName, stopping);
        if (await router.ReadAsync(location, RaftReadOptions.Linearizable, stopping) is { Exists: false } found)
        {
            var operation = OperationId.RewriteOf(found.Version, found.Operation.Serializer);
            await router.ProposeAsync(
                location,
                GroupRouter.RewriteOf(location, found) with
                {
                    Operation = operation,
                },
                stopping
            );
        }
    }

    private sealed class Step(Func<LocalReplica, CancellationToken, Task<StepResult>> step, LocalReplica replica)
        : GroupTask(replica)
    {
        public override Task<StepResult> StepAsync(CancellationToken cancellationToken) =>
            step(Replica, cancellationToken);
    }
}
