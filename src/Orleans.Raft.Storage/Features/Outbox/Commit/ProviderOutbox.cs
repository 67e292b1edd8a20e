using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;
using Orleans.Serialization;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>
/// What a write needs to know of a Raft stream provider. A service whose key is that provider's name.
/// </summary>
internal interface IEventQueues
{
    /// <summary>Rejects a payload that the provider does not take.</summary>
    /// <exception cref="RaftException">It is too large.</exception>
    void RequireFit(StreamId stream, int bytes);

    /// <summary>Rejects a stream that an implicit subscriber could never get.</summary>
    /// <exception cref="RaftException">Its key does not fit the subscriber's class.</exception>
    void RequireFittingKey(StreamId stream);

    /// <summary>The queue of a stream.</summary>
    /// <exception cref="RaftException">The queues were not created in time.</exception>
    ValueTask<int> QueueOfAsync(StreamId stream, CancellationToken cancellationToken);
}

/// <summary>
/// Finds the events that go with a provider's operations: those that the grain has added, and the change.
/// </summary>
internal sealed class ProviderOutbox(
    string name,
    IOutboxOptions options,
    PerProvider<IEventQueues> eventQueues,
    Deferred<IGrainContextAccessor> contexts,
    Deferred<Serializer> clearSerializer,
    TimeProvider time
)
{
    /// <summary>
    /// Orleans' grains for subscriptions. Each new stream writes such a state, so its changes could feed themselves.
    /// </summary>
    public static readonly GrainType Subscriptions = GrainType.Create("pubsubrendezvous");

    // Null until some activation has an outbox.
    private volatile IGrainContextAccessor? _contexts;

    public string Name => name;

    public IOutboxOptions Options => options;

    /// <summary>The staged events of all states of an activation; null if it has no outbox.</summary>
    public static IEnumerable<StagedEvents>? AllOf(IGrainContext context) => context.GetComponent<Attached>()?.Values;

    /// <summary>The staged events of an activation's state; null if it has no outbox.</summary>
    public static StagedEvents? Of(IGrainContext context, string provider, string stateName) =>
        context.GetComponent<Attached>()?.GetValueOrDefault((provider, stateName));

    /// <summary>The error for an outbox that cannot follow its state (docs/safety/events.md#outbox-kinds).</summary>
    public static OrleansConfigurationException Unsupported(StateKind kind, GrainType grain, string stateName) =>
        new(
            $"The grain type {grain} has an outbox for the state '{stateName}', which is {kind.Describe()}. Its "
                + "changes can't commit together with the outbox's events, so the grain is not activated. "
                + kind switch
                {
                    StateKind.Transactional =>
                        "Make the state a [TransactionalState] parameter of the same constructor.",
                    StateKind.EventSourced => "Use the log-consistency provider StateStorage or LogStorage.",
                    StateKind.Persistent or StateKind.Durable =>
                        "To use an outbox, keep the data in a [PersistentState], and give [RaftOutbox] the same names.",
                }
        );

    /// <summary>Serializes an event with the current request context.</summary>
    /// <exception cref="RaftException">Its stream cannot take it.</exception>
    public StagedEvent Encode(RaftOutboxEvent one, Serializer serializer)
    {
        ArgumentNullException.ThrowIfNull(one);
        var payload = EventPayload.Encode(serializer, [one.Item], RequestContext.Entries.ToDictionary());
        var queues = QueuesOf(one.ProviderName);
        queues.RequireFit(one.StreamId, payload.Length);
        queues.RequireFittingKey(one.StreamId);
        var encoded = new PendingEvent(IsChange: false, one.StreamId, payload).Encode();
        return new StagedEvent(one.ProviderName, one.StreamId, encoded);
    }

    /// <summary>Gives an activation's state an outbox, and returns its staged events.</summary>
    public StagedEvents Attach(IGrainContext context, string stateName)
    {
        _contexts ??= contexts.Value;
        var all = context.GetComponent<Attached>() ?? [];
        context.SetComponent(all);
        return all.GetValueOrDefault((name, stateName)) ?? (all[(name, stateName)] = new(stateName, time));
    }

    /// <summary>Those of the activation that is running; null if it has no outbox for the state.</summary>
    public StagedEvents? Find(GrainId grain, string stateName) =>
        _contexts?.GrainContext is { } context && context.GrainId == grain ? Of(context, name, stateName) : null;

    /// <summary>Begins a write or clear; null if it can't have events.</summary>
    public EventOperation? BeginWrite(GrainId grain, string stateName, EventsOfWrite? taken)
    {
        var change = options.ChangeFeedProvider is null ? null : ChangeStreamOf(grain, stateName);
        return change is null && taken is null ? null : new EventOperation(this, taken, change);
    }

    /// <summary>Begins a write or clear with the events of an <see cref="IEventHolder"/>.</summary>
    public EventOperation? BeginWrite(RaftStateId id, StagedEvent[] events, WriteOrigin origin) =>
        BeginWrite(id.GrainId, id.StateName, new(Staged: null, events, [], [], origin) { ResetsState = true });

    /// <summary>The same for a write that the change feed does not get, or gets as a clear.</summary>
    public EventOperation BeginQuietWrite(RaftStateId id, StagedEvent[] events, WriteOrigin origin, bool publishesClear)
    {
        var change = options.ChangeFeedProvider is null ? null : ChangeStreamOf(id.GrainId, id.StateName);
        if (publishesClear && change is { } stream)
        {
            var clear = new RaftStateChange(
                name,
                id.GrainId,
                id.StateName,
                RaftStateChangeKind.Cleared,
                null,
                default,
                0
            );
            var payload = EventPayload.Encode(clearSerializer.Value, [clear], requestContext: null);
            var encoded = new PendingEvent(IsChange: false, stream, payload).Encode();
            events = [.. events, new(options.ChangeFeedProvider!, stream, encoded)];
        }

        return new(this, new(Staged: null, events, [], [], origin) { ResetsState = true }, change) { IsQuiet = true };
    }

    /// <summary>The queues of a stream provider.</summary>
    /// <exception cref="RaftException">This silo has no such provider.</exception>
    public IEventQueues QueuesOf(string provider) =>
        eventQueues.Find(provider)
        ?? throw new RaftException(
            "Events can commit with a state only on Raft streams, and this silo has no Raft stream provider "
                + $"'{provider}'. "
                + $"Call AddRaftStreams(\"{provider}\") on every silo."
        );

    private StreamId? ChangeStreamOf(GrainId grain, string stateName)
    {
        if (grain.Type == Subscriptions)
        {
            return null;
        }

        if (options.ChangeFeedStream is { } choose)
        {
            return choose(grain, stateName);
        }

        return RaftStateChange.StreamOf(grain.Type);
    }

    /// <summary>The outboxes of an activation.</summary>
    private sealed class Attached : Dictionary<(string Provider, string State), StagedEvents>;
}
