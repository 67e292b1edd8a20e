using Orleans.Streams;
using Orleans.Streams.Core;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// Where a pulling agent looks up subscriptions. It adds the <see cref="ImplicitSubscribers"/> to those that Orleans
/// finds, and passes everything else on. It runs on the agent's scheduler.
/// </summary>
/// <param name="agent">Orleans' agent.</param>
/// <param name="orleans">Orleans' own subscriptions.</param>
/// <param name="explicitOnes">Those of them that are explicit; null if the provider has none.</param>
/// <param name="subscribers">The provider's implicit subscribers.</param>
/// <param name="cache">Knows the subscriptions that the agent has.</param>
internal sealed class AgentSubscriptions(
    IGrainContext agent,
    IStreamPubSub orleans,
    IStreamPubSub? explicitOnes,
    ImplicitSubscribers subscribers,
    QueueCache cache
) : ICancellableStreamPubSub
{
    private readonly HashSet<Guid> _added = [];
    private IReadOnlyDictionary<GrainType, SubscriberClass> _classes = new Dictionary<GrainType, SubscriberClass>();

    /// <summary>
    /// Adds the classes that have appeared since the last call to the streams that the agent knows. Orleans looks a
    /// stream's subscribers up again only after that stream has been silent. Call it before each read.
    /// </summary>
    public void AddNewClasses()
    {
        var before = _classes;
        _classes = subscribers.Classes;
        SubscriberClass[] added = ReferenceEquals(before, _classes)
            ? []
            :
            [
                .. _classes
                    .Where(one => IsNew(before.GetValueOrDefault(one.Key), one.Value))
                    .Select(static one => one.Value),
            ];
        if (added is [])
        {
            return;
        }

        foreach (var stream in OrleansStreaming.StreamsOf(agent))
        {
            foreach (var one in subscribers.SubscriptionsOf(stream, added))
            {
                if (!cache.Has(stream.StreamId, one.SubscriptionId.Guid))
                {
                    _added.Add(one.SubscriptionId.Guid);
                    OrleansStreaming.AddSubscriber(agent, one);
                }
            }
        }
    }

    /// <summary>
    /// Whether the agent goes on without asking a subscriber for its token: because it can't answer, or so that a new
    /// class does not activate a grain for each stream at once. A subscriber that has a token answers its first event
    /// with it.
    /// </summary>
    public bool SkipsHandshake(GrainId subscriber, Guid subscription) =>
        _added.Remove(subscription) || subscribers.FindAbsent(subscriber, subscription) is not null;

    /// <inheritdoc/>
    public async Task<ISet<PubSubSubscriptionState>> RegisterProducer(
        QualifiedStreamId streamId,
        GrainId streamProducer,
        CancellationToken cancellationToken
    )
    {
        ISet<PubSubSubscriptionState> found;
        try
        {
            found = await orleans.RegisterProducer(streamId, streamProducer, cancellationToken);
        }
        catch (Exception) when (subscribers.HasErrors(streamId.StreamId))
        {
            // A failed lookup is retried without limit, and blocks the queue. So the class gets a placeholder
            // subscription below, whose deliveries fail with the error.
            found = explicitOnes is null
                ? new HashSet<PubSubSubscriptionState>()
                : await explicitOnes.RegisterProducer(streamId, streamProducer, cancellationToken);
        }

        var known = subscribers.SubscriptionsOf(streamId, subscribers.Classes.Values);
        return found.UnionBy(known, static one => one.SubscriptionId).ToHashSet();
    }

    /// <inheritdoc/>
    public Task<ISet<PubSubSubscriptionState>> RegisterProducer(QualifiedStreamId streamId, GrainId streamProducer) =>
        RegisterProducer(streamId, streamProducer, CancellationToken.None);

    /// <inheritdoc/>
    public Task UnregisterProducer(QualifiedStreamId streamId, GrainId streamProducer) =>
        orleans.UnregisterProducer(streamId, streamProducer);

    /// <inheritdoc/>
    public Task UnregisterProducer(
        QualifiedStreamId streamId,
        GrainId streamProducer,
        CancellationToken cancellationToken
    ) => orleans.UnregisterProducer(streamId, streamProducer, cancellationToken);

    /// <inheritdoc/>
    public Task RegisterConsumer(
        GuidId subscriptionId,
        QualifiedStreamId streamId,
        GrainId streamConsumer,
        string? filterData
    ) => orleans.RegisterConsumer(subscriptionId, streamId, streamConsumer, filterData);

    /// <inheritdoc/>
    public Task UnregisterConsumer(GuidId subscriptionId, QualifiedStreamId streamId) =>
        orleans.UnregisterConsumer(subscriptionId, streamId);

    /// <inheritdoc/>
    public Task<int> ProducerCount(QualifiedStreamId streamId) => orleans.ProducerCount(streamId);

    /// <inheritdoc/>
    public Task<int> ConsumerCount(QualifiedStreamId streamId) => orleans.ConsumerCount(streamId);

    /// <inheritdoc/>
    public Task<List<StreamSubscription>> GetAllSubscriptions(
        QualifiedStreamId streamId,
        GrainId streamConsumer = default
    ) => orleans.GetAllSubscriptions(streamId, streamConsumer);

    /// <inheritdoc/>
    public GuidId CreateSubscriptionId(QualifiedStreamId streamId, GrainId streamConsumer) =>
        orleans.CreateSubscriptionId(streamId, streamConsumer);

    /// <inheritdoc/>
    public Task<bool> FaultSubscription(QualifiedStreamId streamId, GuidId subscriptionId) =>
        orleans.FaultSubscription(streamId, subscriptionId);

    /// <inheritdoc/>
    public Task<bool> FaultSubscription(
        QualifiedStreamId streamId,
        GuidId subscriptionId,
        CancellationToken cancellationToken
    ) => orleans.FaultSubscription(streamId, subscriptionId, cancellationToken);

    private static bool IsNew(SubscriberClass? before, SubscriberClass now) =>
        before?.Record.Bindings != now.Record.Bindings || before.Record.Ended != now.Record.Ended;
}
