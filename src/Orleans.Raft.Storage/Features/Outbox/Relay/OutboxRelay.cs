using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Metadata;
using Orleans.Serialization;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>Decides when a <see cref="LaneForwarder"/> runs: for each lane with events, in the groups that this silo leads.</summary>
/// <remarks>
/// A replica signals each new event, and that starts a <b>pump</b>, which carries the lane's events until it has none.
/// A survey finds the events that come without a signal: with the leadership, a split or a restore. It reads only local
/// rows, and only those of groups that have changed or have events, so idle groups keep sleeping.
/// </remarks>
internal sealed partial class OutboxRelay : ILifecycleParticipant<ISiloLifecycle>
{
    // How many pages this silo has under way to one queue. That bounds its memory, and no queue can block another.
    private const int MaxPages = 16;

    // A full queue may only lack the checkpoint of what has been delivered. So the first failures are not logged.
    private const int QuietFailures = 6;

    private static readonly TimeSpan SurveyInterval = TimeSpan.FromMilliseconds(500);
    private static readonly Backoff Pauses = Backoff.Doubling(TimeSpan.FromMilliseconds(25), QuietFailures);

    private readonly IServiceProvider _services;
    private readonly IFeatureHost _raft;
    private readonly ClusterMetadataStore _metadataStore;
    private readonly LaneForwarder _carrier;
    private readonly ILogger _logger;
    private readonly BackgroundWork _work;
    private readonly ConcurrentDictionary<OutboxLane, SemaphoreSlim> _pages = new();

    // The running pumps. The value is true if the lane may have got events since the pump's last read began.
    private readonly Dictionary<(RaftGroupId Group, OutboxLane Lane), bool> _pumps = [];
    private readonly Lock _gate = new();

    private volatile Dictionary<Replica, Survey> _surveys = [];

    public OutboxRelay(
        IServiceProvider services,
        IFeatureHost raft,
        ClusterMetadataStore metadataStore,
        IMeterFactory meters
    )
    {
        _services = services;
        _raft = raft;
        _metadataStore = metadataStore;
        _work = new BackgroundWork(raft.Time);
        _carrier = new LaneForwarder(services.GetRequiredService<Serializer>(), raft.Time) { Wrappers = new(services) };
        _logger = services.GetSummarizedLog<OutboxRelay>();
        meters
            .Create(RaftMetrics.Name)
            .CreateObservableGauge(
                "orleans-raft-outbox-pending",
                ObservePending,
                "{event}",
                "Events that are committed with their states and wait to enter their streams."
            );
    }

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer) =>
        _work.RunFrom(observer, nameof(OutboxRelay), ServiceLifecycleStage.ApplicationServices, RunAsync);

    private Task RunAsync()
    {
        _services.GetRequiredService<OutboxSignal>().OnAdded = Wake;
        return RoundLoop.RunAsync(SurveyInterval, _raft.Time, SurveyAsync, LogNotSurveyed, _work.Stopping);
    }

    private bool IsDriving(RaftGroupId group) =>
        !_work.Stopping.IsCancellationRequested
        && _raft.TryFind(group, out var runtime)
        && runtime.Replica is { IsLeader: true };

    private Task SurveyAsync(CancellationToken cancellationToken)
    {
        var keyed = _services.GetRequiredService<IServiceProviderIsKeyedService>();
        var surveys = new Dictionary<Replica, Survey>();
        var led = _raft.Leaders.Where(one => keyed.IsKeyedService(typeof(IOutboxOptions), one.Group.Name));
        foreach (var replica in led)
        {
            var survey = _surveys.GetValueOrDefault(replica);
            surveys[replica] = survey is { IsDue: false }
                ? survey
                : new Survey(replica.NextChange, ReadLanesAsync(replica), survey?.Pending ?? 0);
        }

        // Nothing waits for the reads, because a replica may hang.
        _surveys = surveys;
        return Task.CompletedTask;
    }

    private async Task<(OutboxLane Lane, long Events)[]?> ReadLanesAsync(Replica replica)
    {
        OutboxPage page;
        try
        {
            page = OutboxPage.Decode(
                replica.Group,
                await replica.QueryAsync(new OutboxMessage(OutboxMessageKind.Lanes).Encode())
            );
        }
        catch (Exception exception) when (exception is RaftException or StateElsewhereException or CorruptionException)
        {
            // The replica is leaving or damaged. The next survey, or the next leader, finds the events.
            return null;
        }

        (OutboxLane Lane, long Events)[] lanes =
        [
            .. page.Rows.Select(row =>
                (OutboxKeys.LaneOf(row.Key.Span), OutboxHead.Decode(row.Value.ToArray(), page.Slots).Events)
            ),
        ];
        Array.ForEach(lanes, one => Wake(replica.Group, one.Lane));
        return lanes;
    }

    private void Wake(RaftGroupId group, OutboxLane lane)
    {
        if (!IsDriving(group))
        {
            return;
        }

        lock (_gate)
        {
            if (_pumps.TryAdd((group, lane), true))
            {
                ThreadPool.UnsafeQueueUserWorkItem(_ => PumpAsync(group, lane).Ignore(), null);
            }

            _pumps[(group, lane)] = true;
        }
    }

    // False, and the pump is gone, if there is nothing more for it to do.
    private bool TryGoOn(RaftGroupId group, OutboxLane lane, bool hasMore)
    {
        var isDriving = IsDriving(group);
        lock (_gate)
        {
            if (isDriving && (hasMore || _pumps[(group, lane)]))
            {
                _pumps[(group, lane)] = false;
                return true;
            }

            _pumps.Remove((group, lane));
            return false;
        }
    }

    private async Task PumpAsync(RaftGroupId group, OutboxLane lane)
    {
        var maxEvents = OutboxPage.MaxRows;
        for (var (hasMore, failures) = (true, 0); TryGoOn(group, lane, hasMore); )
        {
            var carried = ForwardOutcome.Blocked;
            var reason = "the queue is full";
            try
            {
                carried = await CarryAsync(group, lane, maxEvents, _work.Stopping);
            }
            catch (Exception exception)
            {
                reason = exception.Message.TrimEnd('.');
            }

            hasMore = carried is not ForwardOutcome.All;
            failures = carried is ForwardOutcome.Blocked ? failures + 1 : 0;

            // A full queue writes to its log what it rejects, so it gets single events until it takes them again.
            maxEvents = failures > 0 ? 1 : Math.Min(4 * maxEvents, OutboxPage.MaxRows);
            if (failures > QuietFailures)
            {
                LogBlocked(group.Name, lane, group, reason);
            }

            if (failures > 0)
            {
                await Task.Delay(Pauses.After(failures - 1), _raft.Time, _work.Stopping)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task<ForwardOutcome> CarryAsync(
        RaftGroupId group,
        OutboxLane lane,
        int maxEvents,
        CancellationToken cancellationToken
    )
    {
        var queues = _services.GetKeyedService<IRelayQueues>(lane.Provider)
            ?? throw new RaftException(
                $"this silo has no such provider. Call AddRaftStreams(\"{lane.Provider}\") on every silo"
            );
        var pages = _pages.GetOrAdd(lane, static _ => new SemaphoreSlim(MaxPages));
        await pages.WaitAsync(cancellationToken);
        try
        {
            // During a restore a lane has gaps, and the queue would take the missing events for repeats.
            _metadataStore.RequireOpen();
            var source = _raft.Groups.GetGroup(group.Name, group.Index);
            var carried = await _carrier.CarryAsync(source, lane, queues, maxEvents, cancellationToken);

            // One event is enough to let a subscriber go on, and leaves the reserve to other lanes.
            return carried is ForwardOutcome.Blocked && await NeedsReserveAsync(source, lane, cancellationToken)
                ? await _carrier.CarryAsync(source, lane, queues.WithReserve, 1, cancellationToken)
                : carried;
        }
        finally
        {
            pages.Release();
        }
    }

    // Whether the lane is so full that it holds up subscribers, which may be those that have to empty its queue.
    // An oversized lane could use up the queue's reserve and still be full, so it gets more room of its own.
    private async Task<bool> NeedsReserveAsync(IRaftGroup source, OutboxLane lane, CancellationToken cancellationToken)
    {
        var options = _services.GetRequiredKeyedService<IOutboxOptions>(source.Id.Name);
        var head = await ReadHeadAsync(source.Id, lane);
        var limit = EventOperation.LimitOf(options, WriteOrigin.Delivery);
        if (head.IsOversized(limit))
        {
            await source.ProposeAsync(OutboxMessage.AcceptExcess(lane, limit).Encode(), cancellationToken);
            return false;
        }

        return head.CountedBytes >= limit;
    }

    // Empty if the lane is, or if the replica has left.
    private async Task<OutboxHead> ReadHeadAsync(RaftGroupId group, OutboxLane lane)
    {
        if (!_raft.TryFind(group, out var runtime) || runtime.Replica is not { } replica)
        {
            return default;
        }

        var page = OutboxPage.Decode(
            group,
            await replica.QueryAsync(new OutboxMessage(OutboxMessageKind.Lanes).Encode())
        );
        return page
            .Rows.Where(row => OutboxKeys.LaneOf(row.Key.Span) == lane)
            .Select(row => OutboxHead.Decode(row.Value.ToArray(), page.Slots))
            .FirstOrDefault();
    }

    private IEnumerable<Measurement<long>> ObservePending() =>
        from survey in _surveys
        group survey.Value.Pending by survey.Key.Group.Name into storage
        select new Measurement<long>(storage.Sum(), new KeyValuePair<string, object?>("provider", storage.Key));

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "Events of the Raft grain storage '{Name}' for {Lane} wait in the outbox of group {Group}: {Reason}. Writes with "
            + "events for that queue are rejected once RaftGrainStorageOptions.MaxOutboxBytes is reached"
    )]
    private partial void LogBlocked(string name, OutboxLane lane, RaftGroupId group, string reason);

    [LoggerMessage(2, LogLevel.Error, "The search for pending events has failed and will be retried")]
    private partial void LogNotSurveyed(Exception exception);

    /// <summary>A look at a group's lanes.</summary>
    /// <param name="Change">Completes when the group has applied more since the look began.</param>
    /// <param name="Lanes">The lanes that need a pump; null if they could not be read.</param>
    /// <param name="Before">The pending events that the look before has found.</param>
    private sealed record Survey(Task? Change, Task<(OutboxLane Lane, long Events)[]?> Lanes, long Before)
    {
        public bool IsDue => Lanes.IsCompleted && !(Found is [] && Change is { IsCompleted: false });

        public long Pending => Found?.Sum(static one => one.Events) ?? Before;

        private (OutboxLane Lane, long Events)[]? Found => Lanes.IsCompletedSuccessfully ? Lanes.Result : null;
    }
}
