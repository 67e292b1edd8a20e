using Google.Protobuf;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Proposes the steps that <see cref="Tombstones"/> finds, in the groups of a provider that this silo leads. The
/// progress is in the groups, so the next leader continues.
/// </summary>
internal sealed partial class TombstonePurger(
    string provider,
    IOptionsMonitor<RaftGrainStorageOptions> monitor,
    IFeatureHost raft,
    IServiceProvider services,
    ILogger<TombstonePurger> logger
) : ILifecycleParticipant<ISiloLifecycle>
{
    private static readonly TimeSpan LongestInterval = TimeSpan.FromSeconds(150);
    private static readonly TimeSpan UrgentAge = TimeSpan.FromHours(1);

    private readonly BackgroundWork _work = new(raft.Time);

    private GroupRouter Router => field ??= services.GetRequiredKeyedService<GroupRouter>(provider);

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer) =>
        _work.RunFrom(observer, $"{nameof(TombstonePurger)} {provider}", ServiceLifecycleStage.Active, RunAsync);

    /// <summary>Takes a step in one group after the other, with rests, until none has further steps.</summary>
    public static async Task RunStepsAsync<TGroup>(
        IEnumerable<TGroup> groups,
        Func<TGroup, Task<bool>> tryStep,
        Pacer pacer,
        TimeProvider time,
        CancellationToken stopping
    )
    {
        var passBegan = time.GetTimestamp();
        var turns = new Queue<TGroup>(groups);
        while (turns.TryDequeue(out var next))
        {
            var began = time.GetTimestamp();
            if (await tryStep(next))
            {
                turns.Enqueue(next);
                await pacer.RestAsync(time.GetElapsedTime(began), weight: 1, IsLate, stopping);
            }
        }

        // Under a lasting load, states could otherwise be cleared faster than they are purged.
        bool IsLate() => time.GetElapsedTime(passBegan) > UrgentAge;
    }

    // While a move is declared, grains may have ETags of the other storage, and states may be fetched from there.
    private Task RunAsync() =>
        monitor.Get(provider) is { Move: null, ClearedStateRetention: var retention }
            ? RoundLoop.RunAsync(
                new TimeSpan(Math.Min(retention.Ticks / 4, LongestInterval.Ticks)),
                raft.Time,
                token => PurgeAsync(retention, token),
                exception => LogFailed(exception, provider),
                _work.Stopping
            )
            : Task.CompletedTask;

    private async Task PurgeAsync(TimeSpan retention, CancellationToken stopping)
    {
        if (!raft.IsOpen)
        {
            return;
        }

        Pacer.EnterBackground();
        await RunStepsAsync(
            raft.Leaders.Where(one => one.Group.Name == provider),
            async replica => replica.IsLeader && await TryStepAsync(replica, retention, stopping),
            raft.Pacer,
            raft.Time,
            stopping
        );
    }

    // True if the pass has further steps.
    private async Task<bool> TryStepAsync(Replica replica, TimeSpan retention, CancellationToken stopping)
    {
        try
        {
            var query = new PurgeQuery { Now = raft.Time.GetUtcNow().UtcTicks, Retention = retention.Ticks };
            var step = await replica.QueryAsync(Tombstones.Encode(query)).WaitAsync(stopping);
            var group = raft.Groups.GetGroup(provider, replica.Group.Index);
            return !step.IsEmpty && !(await group.ProposeAsync(await SpareHeldAsync(step, stopping), stopping)).IsEmpty;
        }
        catch (Exception exception)
            when (exception
                    is RaftException
                        or OutcomeUnknownException
                        or StateElsewhereException
                        or CorruptionException
            )
        {
            LogPostponed(replica.Group, exception.Message);
            return false;
        }
    }

    // The holds are read after the step was found, so they include each import that had begun before one of its clears.
    private async Task<ReadOnlyMemory<byte>> SpareHeldAsync(ReadOnlyMemory<byte> command, CancellationToken stopping)
    {
        var step = Tombstones.DecodeStep(command);
        if (step.Keys.Count == 0)
        {
            return command;
        }

        var holds = await new PurgeHolds(Router, raft.Time).ReadAsync(stopping);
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

        var location = await Router.LocateAsync(grain, stateName, stopping);
        if (await Router.ReadAsync(location, RaftReadOptions.Linearizable, stopping) is { Exists: false } found)
        {
            var operation = OperationId.RewriteOf(found.Version, default);
            await Router.ProposeAsync(
                location,
                GroupRouter.RewriteOf(location, found) with
                {
                    Operation = operation,
                },
                stopping
            );
        }
    }

    [LoggerMessage(1, LogLevel.Information, "The purge of cleared states in the group {Group} is postponed. {Reason}")]
    private partial void LogPostponed(RaftGroupId group, string reason);

    [LoggerMessage(2, LogLevel.Error, "The purge of cleared states of '{Name}' has failed and will be retried")]
    private partial void LogFailed(Exception exception, string name);
}
