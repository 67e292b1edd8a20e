using Orleans.Streams.Core;

namespace Orleans.Raft;

/// <summary>
/// Finds and resolves the deliveries of a Raft stream provider that do not succeed. Each silo with the provider has this
/// service, whose key is the provider's name.
/// </summary>
/// <remarks>
/// Methods throw a <see cref="RaftException"/> if they have changed nothing, and an
/// <see cref="OutcomeUnknownException"/> if the change may have happened. It is safe to repeat any of them. An id that
/// is malformed is an
/// <see cref="ArgumentException"/>.
/// </remarks>
public interface IRaftStreamManagement
{
    /// <summary>
    /// The deliveries that are failing now, the oldest first, and up to 200 of each queue. The list is about a second
    /// behind.
    /// </summary>
    Task<IReadOnlyList<RaftFailedDelivery>> ListFailingAsync(CancellationToken cancellationToken = default);

    /// <summary>The event of a failing delivery or of a dead letter.</summary>
    /// <param name="id">A <see cref="RaftFailedDelivery.Id"/>.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">There is no such delivery or dead letter.</exception>
    Task<RaftStreamEvent> ReadEventAsync(string id, CancellationToken cancellationToken = default);

    /// <summary>
    /// Lets the subscriber of a failing delivery continue with the next event, within a few seconds. That subscription never
    /// gets the event. Other subscribers are not affected.
    /// </summary>
    /// <inheritdoc cref="ReadEventAsync" path="/param"/>
    /// <exception cref="RaftException">The delivery is not failing, or has no event.</exception>
    Task SkipAsync(string id, CancellationToken cancellationToken = default);

    /// <summary>Like <see cref="SkipAsync"/>, and keeps the event as a dead letter with the same id.</summary>
    /// <inheritdoc cref="ReadEventAsync" path="/param"/>
    /// <exception cref="RaftException">The delivery is not failing or has no event, or there is no room for dead letters.</exception>
    Task ParkAsync(string id, CancellationToken cancellationToken = default);

    /// <summary>The implicit and explicit subscriptions of a stream.</summary>
    Task<IReadOnlyList<StreamSubscription>> ListSubscriptionsAsync(
        StreamId stream,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Removes a subscription without calling its subscriber, which gets no further events. An implicit subscription
    /// can be removed only while no silo has its grain class. That removes the class's subscriptions to all streams of the
    /// provider, until a silo has the class again.
    /// </summary>
    /// <returns>False if the stream has no such subscription.</returns>
    /// <exception cref="RaftException">The subscription is implicit, and a silo has its grain class.</exception>
    Task<bool> RemoveSubscriptionAsync(
        StreamId stream,
        Guid subscriptionId,
        CancellationToken cancellationToken = default
    );

    /// <summary>The dead letters, queue by queue, and within a queue in the order of their tokens.</summary>
    /// <param name="after">The id after which the list begins; null for all.</param>
    /// <param name="cancellationToken">Ends the listing.</param>
    IAsyncEnumerable<RaftFailedDelivery> ListDeadLettersAsync(
        string? after = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Publishes a dead letter's event again and deletes the letter, in one step. The event gets a new token and keeps its
    /// request context. It goes to all subscribers of its stream.
    /// </summary>
    /// <inheritdoc cref="ReadEventAsync" path="/param"/>
    /// <returns>False if there is no such dead letter.</returns>
    /// <exception cref="RaftBusyException">The queue is full.</exception>
    Task<bool> RepublishDeadLetterAsync(string id, CancellationToken cancellationToken = default);

    /// <summary>Deletes a dead letter for good.</summary>
    /// <inheritdoc cref="ReadEventAsync" path="/param"/>
    /// <returns>False if there is no such dead letter.</returns>
    Task<bool> DeleteDeadLetterAsync(string id, CancellationToken cancellationToken = default);
}
