using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Serialization;
using Orleans.Streaming.Diagnostics;
using Orleans.Streams;
using Orleans.Streams.Filtering;

namespace Orleans.Raft.Storage.Streams;

/// <summary>A silo's side of a stream provider: what Orleans' persistent streams ask of a queue system.</summary>
internal sealed partial class SiloStreamAdapter
    : IQueueAdapterFactory,
        IQueueAdapter,
        IQueueAdapterCache,
        IStreamQueueMapper,
        IDisposable
{
    private const int MaxAnnounceAttempts = 20;

    private static readonly TimeSpan AnnounceInterval = TimeSpan.FromSeconds(1);

    private readonly IServiceProvider _services;
    private readonly StreamQueues _queues;
    private readonly Serializer _serializer;
    private readonly IRequestInterceptor? _interceptor;
    private readonly ILogger _logger;
    private readonly SubscriptionMonitor _monitor;
    private readonly ConcurrentDictionary<int, PullingAgentContext> _agents = new();
    private readonly StaleProducerRemover _staleProducers;
    private readonly StrongBox<SummarizingLogger?> _agentLog = new();
    private readonly CancellationTokenSource _stopping = new();
    private volatile bool _isDisposed;

    public SiloStreamAdapter(IServiceProvider services, StreamQueues queues)
    {
        _services = services;
        _queues = queues;
        _serializer = services.GetRequiredService<Serializer>();
        _interceptor = services.GetService<IRequestInterceptor>();
        _logger = services.GetSummarizedLog<SiloStreamAdapter>();
        var silo = services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
        _staleProducers = new StaleProducerRemover(
            OrleansStreaming.PubSubOf(services, queues.Name),
            queues.Name,
            queues.Time,
            _logger
        );
        _monitor = new SubscriptionMonitor(queues.Name, silo, OnSubscriptionEvent);
        services.GetRequiredService<StreamMetrics>().Add(queues);
        var abandoned = new DeadSiloProducerRemover(services, queues, _logger);
        var stopping = _stopping.Token;
        Task.Run(() => abandoned.RunAsync(stopping), stopping).Ignore();
        var stalls = new QueueMonitor(queues, queue => _agents.GetValueOrDefault(queue), _logger);
        Task.Run(() => stalls.RunAsync(stopping), stopping).Ignore();
        var subscribers = queues.Subscribers;
        Task.Run(() => subscribers.RunAsync(stopping), stopping).Ignore();
    }

    /// <inheritdoc/>
    public string Name => _queues.Name;

    /// <inheritdoc/>
    public bool IsRewindable => true;

    /// <inheritdoc/>
    public StreamProviderDirection Direction => StreamProviderDirection.ReadWrite;

    /// <inheritdoc/>
    public async Task QueueMessageBatchAsync<T>(
        StreamId streamId,
        IEnumerable<T> events,
        StreamSequenceToken? token,
        Dictionary<string, object>? requestContext
    )
    {
        // The events are the caller's own and may change, so they become bytes before the first await.
        object?[] all = [.. events];
        if (all.Length > 0)
        {
            var payload = EventPayload.Encode(_serializer, all, requestContext);
            await (
                _interceptor?.PublishAsync(() => _queues.PublishAsync(streamId, payload, CancellationToken.None))
                ?? _queues.PublishAsync(streamId, payload, CancellationToken.None)
            );
        }
    }

    /// <inheritdoc/>
    public IQueueCache CreateQueueCache(QueueId queueId)
    {
        var queue = _queues.Found[queueId.GetNumericId()];

        // A filter decides about a batch as a whole, so with one each entry is a batch.
        var filter = _services.GetKeyedService<IStreamFilter>(Name) is { } own ? new AgentStreamFilter(own) : null;
        var cache = new QueueCache(queue.Local, _serializer, _queues.Options.SkipFailedEvents, exception =>
            LogUnreadable(queue.Id, exception.Message)
        )
        {
            Filter = filter,
            EntriesPerBatch = filter is not null
                ? 1
                : _services.GetRequiredKeyedService<AgentSettings>(Name).EntriesPerBatch,
            Throttle = new QueueReadThrottle(_queues.Time),
            IsUpToDate = () => queue.Replica is { IsLeader: true },
        };
        var context = _services.GetRequiredService<IGrainContextAccessor>().GrainContext;
        var agent = new PullingAgentContext(
            context.GrainId,
            _queues,
            queue,
            cache,
            new FailingDeliveries(_queues, queue, _logger),
            _staleProducers,
            new AgentSubscriptions(
                context,
                OrleansStreaming.PubSubOf(_services, Name),
                OrleansStreaming.ExplicitPubSubOf(_services, Name),
                _queues.Subscribers,
                cache
            )
        );
        OrleansStreaming.SetPubSub(context, agent.Subscriptions);
        OrleansStreaming.WrapLogger(context, Summarize);
        OrleansStreaming.WrapFilter(context, own => filter ?? own);
        _services.GetRequiredService<AgentCallFilter>().Add(context, agent);
        _agents[queue.Id.Index] = agent;
        queue.Positions = agent.Positions;
        return StartPositions.AddTo(cache, cache.OpenEarliest);
    }

    /// <summary>An agent calls this right after <see cref="CreateQueueCache"/>.</summary>
    public IQueueAdapterReceiver CreateReceiver(QueueId queueId)
    {
        var queue = _queues.Found[queueId.GetNumericId()];
        var agent = _services.GetRequiredService<IOptionsMonitor<StreamPullingAgentOptions>>().Get(Name);
        var retries = Math.Clamp(agent.MaxEventDeliveryTime.TotalMinutes, 0, TimeSpan.MinutesPerDay);
        var context = _agents[queue.Id.Index];
        return new QueueReader(queue, context.Cache, context.Failures, context.Subscriptions, _queues, _logger)
        {
            CheckpointInterval = _services.GetRequiredKeyedService<AgentSettings>(Name).CheckpointInterval,
            CleanupInterval = agent.StreamInactivityPeriod / 10,
            JoinLimit = TimeSpan.FromMinutes(retries + 10),
        };
    }

    /// <inheritdoc/>
    public Task<IQueueAdapter> CreateAdapter() => Task.FromResult<IQueueAdapter>(this);

    /// <inheritdoc/>
    public IQueueAdapterCache GetQueueAdapterCache() => this;

    /// <inheritdoc/>
    public IStreamQueueMapper GetStreamQueueMapper() => this;

    /// <inheritdoc/>
    public Task<IStreamFailureHandler> GetDeliveryFailureHandler(QueueId queueId) =>
        Task.FromResult(
            _services.GetKeyedService<IStreamFailureHandler>(Name) ?? new NoOpStreamDeliveryFailureHandler()
        );

    /// <inheritdoc/>
    public IEnumerable<QueueId> GetAllQueues() => Enumerable.Range(0, Count).Select(_queues.IdOf);

    /// <inheritdoc/>
    public QueueId GetQueueForStream(StreamId streamId) => _queues.IdOf(QueueKeys.QueueOf(streamId, Count));

    /// <inheritdoc/>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isDisposed, true))
        {
            return;
        }

        _stopping.Cancel();
        _stopping.Dispose();
        _monitor.Dispose();
        _staleProducers.Stop();
        _agentLog.Value?.Dispose();
    }

    private int Count => _queues.Found.Length is > 0 and var found ? found : _queues.Options.Groups;

    // An agent logs each failed attempt of each subscription with its stack. All agents of a provider have one
    // category.
    private ILogger Summarize(ILogger orleans) =>
        LazyInitializer.EnsureInitialized(ref _agentLog.Value, () =>
            new(orleans, _queues.Time, []) { TellsErrorsApart = true }
        );

    // The first comes from the grain that keeps the stream's subscriptions, and the others from the queue's agent.
    private void OnSubscriptionEvent(StreamingEvents.StreamingEvent happened)
    {
        switch (happened)
        {
            case StreamingEvents.SubscriptionRegistered registered:
                Task.Run(() => AnnounceAsync(registered.StreamId)).Ignore();
                break;
            case StreamingEvents.PullingAgentStreamRegistered { SubscriberCount: > 0 } found:
                CacheOf(found.StreamId)?.OnLookedUp(found.StreamId);
                break;
            case StreamingEvents.PullingAgentStopped stopped:
                _agents.GetValueOrDefault((int)stopped.QueueId.GetNumericId())?.Cache.Stopping.Cancel();
                break;
            case StreamingEvents.SubscriptionAdded added:
                CacheOf(added.StreamId)?.OnJoining(added.StreamId, added.SubscriptionId, _queues.Time.GetTimestamp());
                break;
            case StreamingEvents.SubscriptionAttached attached:
                CacheOf(attached.StreamId)?.OnJoined(attached.StreamId, attached.SubscriptionId);
                break;
            case StreamingEvents.SubscriptionRemoved removed:
                AgentOf(removed.StreamId)?.OnLeft(removed.StreamId, removed.SubscriptionId);
                break;
            case StreamingEvents.StreamInactive inactive:
                AgentOf(inactive.StreamId)?.OnForgotten(inactive.StreamId);
                break;
        }
    }

    private PullingAgentContext? AgentOf(StreamId stream) =>
        _agents.GetValueOrDefault(QueueKeys.QueueOf(stream, Count));

    private QueueCache? CacheOf(StreamId stream) => AgentOf(stream)?.Cache;

    // An agent knows only the streams of which it has read an entry. Without an announcement, a subscriber that rewinds
    // a silent stream would get nothing until the next event.
    private async Task AnnounceAsync(StreamId stream)
    {
        using var pace = new PeriodicTimer(AnnounceInterval, _queues.Time);
        for (var attempt = 1; !_isDisposed; attempt++)
        {
            try
            {
                await _queues.PublishAsync(stream, [], CancellationToken.None);
                return;
            }
            catch (Exception exception) when (exception is RaftException or OutcomeUnknownException)
            {
                if (attempt == MaxAnnounceAttempts)
                {
                    LogNotMarked(exception, Name, stream);
                    return;
                }
            }

            await pace.WaitForNextTickAsync();
        }
    }

    [LoggerMessage(2, LogLevel.Warning, "Deliveries from the queue {Group} pause on this silo, because {Reason}")]
    private partial void LogUnreadable(RaftGroupId group, string reason);

    [LoggerMessage(
        3,
        LogLevel.Warning,
        "The stream provider '{Name}' could not announce a new subscriber of {Stream}. If that has asked for earlier "
            + "events, it gets them with the stream's next event"
    )]
    private partial void LogNotMarked(Exception exception, string name, StreamId stream);
}

/// <summary>The settings of a provider's pulling agents that are not among Orleans' options.</summary>
internal sealed class AgentSettings
{
    /// <summary>
    /// The configured <see cref="StreamPullingAgentOptions.BatchContainerBatchSize"/>. The cursors join entries
    /// themselves: the agent would move a cursor past entries that it has not delivered yet.
    /// </summary>
    public int EntriesPerBatch { get; set; } = 1;

    /// <summary>
    /// How often an agent stores what it has delivered. A test cluster shortens it, because tests wait for that.
    /// </summary>
    public TimeSpan CheckpointInterval { get; set; } = TimeSpan.FromMilliseconds(500);
}
