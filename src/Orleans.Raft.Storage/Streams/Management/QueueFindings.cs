using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Streams;

/// <summary>What is wrong with the queues on this silo, for the health check and the cluster's status.</summary>
internal sealed class QueueFindings(IEnumerable<StreamQueues> providers) : IHealthFindings
{
    /// <summary>The most stuck deliveries, or stalled queues, that a report names.</summary>
    public const int MaxNamed = 5;

    /// <summary>The stuck deliveries of a queue as this silo's replica has them, the oldest first.</summary>
    /// <exception cref="StateElsewhereException">The replica can't be read.</exception>
    public static IEnumerable<DeliveryFailure> ReadStuck(StreamQueues provider, StreamQueue queue) =>
        FailureList.Decode(queue.Local.ReadFailures()).Oldest.Where(provider.IsStuck);

    /// <summary>The queues that this silo leads, and whose undelivered events take most of their room.</summary>
    public string[] FindFullQueues() =>
        Read<string>(
            static queue => queue.IsLedHere,
            static (provider, queue) =>
                QueueFill.ShareOf(queue.Local, provider.Options.MaxQueueBytes) > QueueFill.NearlyFull
                    ? [queue.Id.ToString()]
                    : []
        );

    /// <summary>The stuck deliveries of the queues that have a replica on this silo, the oldest first.</summary>
    public StuckDelivery[] FindStuck() =>
        [
            .. Read(
                    static queue => queue.Replica is not null,
                    static (provider, queue) =>
                        ReadStuck(provider, queue)
                            .Select(failure => new StuckDelivery(
                                provider.Name,
                                failure.Id.Format(queue.Id.Index),
                                failure.Describe(provider, provider.Time.GetUtcNow()),
                                failure.Since,
                                failure.HasEvent,
                                OrleansStreaming.IsImplicit(failure.Id.Subscription)
                            )
                            {
                                IsLedHere = queue.IsLedHere,
                            })
                )
                .OrderBy(static one => one.Since),
        ];

    /// <summary>The queues that this silo leads, and that have made no progress for longest.</summary>
    public StalledQueue[] FindStalled() =>
        [
            .. providers
                .SelectMany(static provider => provider.Found, static (_, queue) => queue.Stall)
                .OfType<StalledQueue>()
                .OrderByDescending(static one => one.Seconds)
                .Take(MaxNamed),
        ];

    /// <inheritdoc/>
    public IEnumerable<Finding> Report() => FindStalled().Select(static one => one.Summarize());

    /// <inheritdoc/>
    public IEnumerable<Finding> Find()
    {
        foreach (var one in FindStalled())
        {
            yield return one.Describe();
        }

        var stuck = FindStuck();
        foreach (var one in stuck.Take(MaxNamed))
        {
            yield return Finding.Degraded(one.Text, one.Advise());
        }

        if (stuck.Length > MaxNamed)
        {
            yield return Finding.Degraded("Further deliveries are stuck.", Remedies.DeliveriesStuck());
        }

        if (FindFullQueues() is [_, ..] full)
        {
            yield return Finding.Degraded(
                $"Undelivered events leave little or no room in {string.Join(", ", full)}.",
                Remedies.QueuesFull()
            );
        }
    }

    private T[] Read<T>(Func<StreamQueue, bool> isChosen, Func<StreamQueues, StreamQueue, IEnumerable<T>> read)
    {
        var found = new List<T>();
        foreach (var provider in providers)
        {
            foreach (var queue in provider.Found.Where(isChosen))
            {
                try
                {
                    found.AddRange(read(provider, queue));
                }
                catch (StateElsewhereException)
                {
                    // The replica is arriving, leaving or damaged, and the other silos report the queue.
                }
            }
        }

        return [.. found];
    }
}

/// <summary>A stuck delivery, as silos tell each other of it.</summary>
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
    /// <summary>Whether the reporting silo leads its queue, and so is up to date.</summary>
    public bool IsLedHere { get; init; }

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
