using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Streams;

/// <summary>What is wrong with the queues that this silo leads.</summary>
internal sealed class QueueFindings(IEnumerable<StreamQueues> providers, ILocalSiloDetails silo) : IHealthFindings
{
    /// <summary>The most stuck deliveries, or stalled queues, that a report names.</summary>
    private const int MaxNamed = 5;

    // A new leader's agent starts only after the agents of its former queues have ended their deliveries.
    private static readonly TimeSpan AgentLimit = TimeSpan.FromSeconds(20);

    private readonly Lock _gate = new();
    private Task _reading = Task.CompletedTask;
    private volatile Finding[] _stored = [];

    /// <summary>The stuck deliveries of a queue as this silo's replica has them, the oldest first.</summary>
    /// <exception cref="StateElsewhereException">The replica can't be read.</exception>
    public static IEnumerable<DeliveryFailure> ReadStuck(StreamQueues provider, StreamQueue queue) =>
        FailureList.Decode(queue.Local.ReadFailures()).Oldest.Where(provider.IsStuck);

    /// <summary>The findings for the oldest stuck deliveries, and for queues whose lag takes most of their room.</summary>
    private static IEnumerable<Finding> Of(StuckDelivery[] stuck, string[] full)
    {
        foreach (var one in stuck.OrderBy(static one => one.Since).Take(MaxNamed))
        {
            yield return Finding.Degraded(one.Text, one.Advise()) with
            {
                WithoutKeys = $"The delivery {one.Id} of '{one.Provider}' is stuck.",
            };
        }

        if (stuck.Length > MaxNamed)
        {
            yield return Finding.Degraded("Further deliveries are stuck.", Remedies.DeliveriesStuck());
        }

        if (full.Length > 0)
        {
            yield return Finding.Degraded(
                $"Subscribers are so far behind that there is little or no room in {MessageText.Count(full.Length, "queue")}: {MessageText.List(full)}.",
                Remedies.QueuesFull()
            );
        }
    }

    /// <inheritdoc/>
    public IEnumerable<Finding> Find() =>
        providers
            .SelectMany(static provider => provider.Found, static (_, queue) => queue.Stall)
            .OfType<StalledQueue>()
            .OrderByDescending(static one => one.Seconds)
            .Take(MaxNamed)
            .Select(static one => one.Describe())
            .Concat(FindStoppedAgents())
            .Concat(_stored);

    /// <inheritdoc/>
    public Task RefreshAsync()
    {
        lock (_gate)
        {
            return _reading = _reading.IsCompleted ? Task.Run(Refresh) : _reading;
        }
    }

    private static IEnumerable<string> FindFull(StreamQueues provider, StreamQueue queue) =>
        QueueBacklogEstimator.ShareOf(queue.Local, provider.Options.MaxQueueBytes) > QueueBacklogEstimator.NearlyFull
            ? [$"{queue.Id}"]
            : [];

    private static IEnumerable<StuckDelivery> FindStuck(StreamQueues provider, StreamQueue queue) =>
        from failure in ReadStuck(provider, queue)
        select new StuckDelivery(
            provider.Name,
            failure.Id.Format(queue.Id.Index),
            failure.Describe(provider, provider.Time.GetUtcNow()),
            failure.Since,
            failure.HasEvent,
            OrleansStreaming.IsImplicit(failure.Id.Subscription)
                && provider.Subscribers.FindAbsent(failure.Subscriber, failure.Id.Subscription) is null
        );

    private IEnumerable<Finding> FindStoppedAgents()
    {
        var queues = providers.SelectMany(static provider => provider.Found);
        var idle = queues.Where(static queue => queue.WithoutAgent >= AgentLimit).ToArray();
        if (idle.Length > 0)
        {
            yield return Finding.Degraded(
                $"No pulling agent runs on {silo.Name} for {MessageText.List(idle.Select(static queue => queue.Id))}, so "
                    + "no events are delivered from there.",
                Remedies.ServiceStopped(silo.Name)
            );
        }
    }

    private void Refresh() => _stored = [.. Of(Read(FindStuck), Read(FindFull))];

    private T[] Read<T>(Func<StreamQueues, StreamQueue, IEnumerable<T>> read)
    {
        var found = new List<T>();
        foreach (var provider in providers)
        {
            foreach (var queue in provider.Found.Where(static queue => queue.IsLedHere))
            {
                try
                {
                    found.AddRange(read(provider, queue));
                }
                catch (Exception exception)
                    when (exception is StateElsewhereException or LogStoreException or ObjectDisposedException)
                {
                    // The replica is leaving or has stopped, and the next leader reports the queue.
                }
            }
        }

        return [.. found];
    }
}

/// <summary>A stuck delivery.</summary>
/// <param name="Provider">Its stream provider.</param>
/// <param name="Id">Its id for operators.</param>
/// <param name="Text">What is stuck, and why.</param>
/// <param name="Since">When it began to fail, in UTC ticks.</param>
/// <param name="HasEvent">Whether there is an event that can be skipped.</param>
/// <param name="IsImplicit">Whether its subscription is one that can't be removed.</param>
internal sealed record StuckDelivery(
    string Provider,
    string Id,
    string Text,
    long Since,
    bool HasEvent,
    bool IsImplicit
)
{
    /// <summary>The remedy, with only those commands that apply.</summary>
    public Remedy Advise()
    {
        var delivery = $"{Id} --provider {Provider}";
        return (HasEvent, IsImplicit) switch
        {
            (true, true) => Remedies.EventStuck(delivery),
            (true, false) => Remedies.SubscriptionStuck(delivery),
            (false, false) => Remedies.SubscriberUnreachable(delivery),
            (false, true) => Remedies.DeliveriesStuck(),
        };
    }
}
