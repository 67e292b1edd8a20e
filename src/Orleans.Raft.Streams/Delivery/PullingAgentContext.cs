namespace Orleans.Raft.Storage.Streams;

/// <summary>What the provider keeps for one run of a queue's pulling agent. Used only on the agent's scheduler.</summary>
/// <param name="Id">The agent, as Orleans' subscription grains know it.</param>
/// <param name="Provider">Its provider.</param>
/// <param name="Queue">Its queue.</param>
/// <param name="Cache">Follows its cursors.</param>
/// <param name="Failures">Follows its failing deliveries.</param>
/// <param name="StaleProducers">Removes its registrations.</param>
/// <param name="Subscriptions">Adds the implicit subscribers that Orleans does not find.</param>
internal sealed record PullingAgentContext(
    GrainId Id,
    StreamQueues Provider,
    StreamQueue Queue,
    QueueCache Cache,
    FailingDeliveries Failures,
    StaleProducerRemover StaleProducers,
    AgentSubscriptions Subscriptions
)
{
    public PendingRegistrations Registrations { get; } = new();

    public SubscriberPositions Positions { get; } = new();

    /// <summary>A subscription has ended.</summary>
    public void OnLeft(StreamId stream, Guid subscription)
    {
        Remove(stream, subscription);
        if (Cache.OnLeft(stream, subscription))
        {
            StaleProducers.Add(Id, stream);
        }
    }

    /// <summary>The agent has forgotten a stream that has been silent.</summary>
    public void OnForgotten(StreamId stream)
    {
        Registrations.Remove(stream);
        Cache.OnForgotten(stream).ForEach(subscription => Remove(stream, subscription));
        StaleProducers.Add(Id, stream);
    }

    private void Remove(StreamId stream, Guid subscription)
    {
        Failures.Remove(stream, subscription);
        Positions.Remove(stream, subscription);
    }
}
