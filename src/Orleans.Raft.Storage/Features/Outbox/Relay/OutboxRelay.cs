using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>Decides when a <see cref="LaneForwarder"/> runs: for each lane with events, in the groups that this silo leads.</summary>
/// <remarks>
/// A replica signals each new event, and that starts a <b>pump</b>, which carries the lane's events until it has none.
/// A survey finds the events that come without a signal: with the leadership, a split or a restore. It reads only the
/// groups that have changed or have events.
/// </remarks>
internal sealed partial class OutboxRelay : WorkQueue
{
    // How many pages this silo has under way to one queue. That bounds its memory, and no queue can block another.
    private const int MaxPages = 16;

    // A full queue may only lack the checkpoint of what has been delivered. So the first failures are not logged.
    private const int QuietFailures = 6;

    private static readonly WorkRules Rules = new("outbox-relay", TimeSpan.FromMilliseconds(500))
    {
        Stage = ServiceLifecycleStage.ApplicationServices,
        Turns = int.MaxValue,
        Retries = Backoff.Doubling(TimeSpan.FromMilliseconds(25), QuietFailures),
        PostponedLevel = LogLevel.Debug,
    };

    private readonly OutboxSignal _signal;
    private readonly PerProvider<IOutboxOptions> _options;
    private readonly PerProvider<IRelayQueues> _queues;
    private readonly ClusterMetadataStore _metadataStore;
    private readonly LaneForwarder _carrier;
    private readonly ConcurrentDictionary<OutboxLane, SemaphoreSlim> _pages = new();

    public OutboxRelay(
        IFeatureHost host,
        OutboxSignal signal,
        PerProvider<IOutboxOptions> options,
        PerProvider<IRelayQueues> queues,
        Serializer serializer,
        StateWrappers wrappers,
        ClusterMetadataStore metadataStore,
        IMeterFactory meters,
        [FromKeyedServices(typeof(OutboxRelay))] SummarizingLogger logger
    )
        : base(host, logger, Rules)
    {
        _signal = signal;
        _options = options;
        _queues = queues;
        _metadataStore = metadataStore;
        _carrier = new LaneForwarder(serializer, host.Time) { Wrappers = wrappers };
        meters
            .Create(RaftMetrics.Name)
            .CreateObservableGauge(
                "orleans-raft-outbox-pending",
                ObservePending,
                "{event}",
                "Events that are committed with their states and wait to enter their streams."
            );
    }

    protected override bool OnStart()
    {
        _signal.OnAdded = (group, lane) =>
        {
            if (TasksOf(group) is [Survey survey])
            {
                survey.Wake(lane);
            }
        };
        return true;
    }

    protected override bool Covers(RaftGroupId group) => _options.Has(group.Name);

    protected override GroupTask[] CreateTasks(LocalReplica replica) => [new Survey(this, replica)];

    // The lanes that need a pump.
    private static async Task<Dictionary<OutboxLane, OutboxHead>> ReadHeadsAsync(
        LocalReplica replica,
        CancellationToken cancellationToken
    )
    {
        var query = new OutboxMessage(OutboxMessageKind.Lanes).Encode();
        var page = OutboxPage.Decode(replica.Group, await replica.QueryAsync(query, cancellationToken));
        return page.Rows.ToDictionary(
            static row => OutboxKeys.LaneOf(row.Key.Span),
            row => OutboxHead.Decode(row.Value.ToArray(), page.Slots)
        );
    }

    private async Task<ForwardOutcome> CarryAsync(
        RaftGroupId group,
        OutboxLane lane,
        int maxEvents,
        CancellationToken cancellationToken
    )
    {
        var queues = _queues.Find(lane.Provider)
            ?? throw new RaftException(
                $"this silo has no such provider. Call AddRaftStreams(\"{lane.Provider}\") on every silo"
            );
        var pages = _pages.GetOrAdd(lane, static _ => new SemaphoreSlim(MaxPages));
        await pages.WaitAsync(cancellationToken);
        try
        {
            // During a restore a lane has gaps, and the queue would take the missing events for repeats.
            _metadataStore.RequireOpen();
            var source = Host.Groups.GetGroup(group.Name, group.Index);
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
        var options = _options.Get(source.Id.Name);
        var head = (await ReadHeadsAsync(new(Host, source.Id), cancellationToken)).GetValueOrDefault(lane);
        var limit = EventOperation.LimitOf(options, WriteOrigin.Delivery);
        if (head.IsOversized(limit))
        {
            await source.ProposeAsync(OutboxMessage.AcceptExcess(lane, limit).Encode(), cancellationToken);
            return false;
        }

        return head.CountedBytes >= limit;
    }

    private IEnumerable<Measurement<long>> ObservePending() =>
        from Survey survey in Tasks
        group survey.Pending by survey.Replica.Group.Name into storage
        select new Measurement<long>(storage.Sum(), new KeyValuePair<string, object?>("provider", storage.Key));

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "Events of the Raft grain storage '{Name}' for {Lane} wait in the outbox of group {Group}: {Reason}. Writes with "
            + "events for that queue are rejected once RaftGrainStorageOptions.MaxOutboxBytes is reached"
    )]
    private partial void LogBlocked(string name, OutboxLane lane, RaftGroupId group, string reason);

    private sealed class Survey(OutboxRelay relay, LocalReplica replica) : GroupTask(replica)
    {
        private readonly ConcurrentDictionary<OutboxLane, Pump> _pumps = new();

        // Completes when a group that had no events has applied more.
        private Task? _change;

        public long Pending { get; private set; }

        public override bool IsDue => _change is not { IsCompleted: false };

        public void Wake(OutboxLane lane) => relay.Wake(_pumps.GetOrAdd(lane, key => new(relay, Replica, key)));

        public override async Task<StepResult> StepAsync(CancellationToken cancellationToken)
        {
            var change = Replica.NextChange;
            var heads = await ReadHeadsAsync(Replica, cancellationToken);
            _change = heads.Count == 0 ? change : null;
            Pending = heads.Values.Sum(static head => head.Events);
            foreach (var lane in heads.Keys)
            {
                Wake(lane);
            }

            return default;
        }
    }

    private sealed class Pump(OutboxRelay relay, LocalReplica replica, OutboxLane lane) : GroupTask(replica)
    {
        private int _maxEvents = OutboxPage.MaxRows;

        public override async Task<StepResult> StepAsync(CancellationToken cancellationToken)
        {
            var carried = await relay.CarryAsync(Replica.Group, lane, _maxEvents, cancellationToken);
            _maxEvents = Math.Min(4 * _maxEvents, OutboxPage.MaxRows);
            return carried is ForwardOutcome.Blocked
                ? throw new RaftException("the queue is full")
                : new(HasMore: carried is ForwardOutcome.Some);
        }

        public override void OnFailed(Exception exception)
        {
            // A full queue writes to its log what it rejects, so it gets single events until it takes them again.
            _maxEvents = 1;
            if (Failures > QuietFailures)
            {
                relay.LogBlocked(Replica.Group.Name, lane, Replica.Group, exception.Message.TrimEnd('.'));
            }
        }
    }
}
