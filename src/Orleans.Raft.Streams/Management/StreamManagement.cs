using System.Runtime.CompilerServices;
using Orleans.Configuration;
using Orleans.Raft.Storage.Rows;
using Orleans.Serialization;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Orleans.Raft.Storage.Streams;

/// <inheritdoc cref="IRaftStreamManagement"/>
/// <remarks>It only reads and changes the rows of queues. Their agents find the changes there.</remarks>
internal sealed class StreamManagement(StreamQueues provider, Serializer serializer, IServiceProvider services)
    : IRaftStreamManagement
{
    private IStreamPubSub PubSub => OrleansStreaming.PubSubOf(services, provider.Name);

    /// <inheritdoc/>
    public async Task<IReadOnlyList<RaftFailedDelivery>> ListFailingAsync(CancellationToken cancellationToken = default)
    {
        var lists = await Task.WhenAll(
            (await provider.FindAsync(cancellationToken)).Select(async queue =>
                (await ReadFailingAsync(queue, cancellationToken)).Select(failure => Show(queue, failure))
            )
        );
        return [.. lists.SelectMany(static list => list).OrderBy(static one => one.Since)];
    }

    /// <inheritdoc/>
    public async Task<RaftStreamEvent> ReadEventAsync(string id, CancellationToken cancellationToken = default)
    {
        var (queue, parsed) = await LocateAsync(id, cancellationToken);
        if (
            await queue.ReadRowAsync(queue.Keys.Letter(parsed), cancellationToken) is { IsEmpty: false } letter
            && await queue.ReadRowAsync(queue.Keys.LetterEntry(parsed), cancellationToken) is { IsEmpty: false } parked
        )
        {
            return new(Show(queue, DeliveryFailure.Decode(letter)), QueueEntry.Decode(parked), serializer);
        }

        var (failure, entry) = await FindFailingAsync(queue, parsed, cancellationToken);
        return new(Show(queue, failure), FailedEventExtractor.Of(serializer, entry, failure), serializer);
    }

    /// <inheritdoc/>
    public Task SkipAsync(string id, CancellationToken cancellationToken = default) =>
        SetAsideAsync(id, isParked: false, cancellationToken);

    /// <inheritdoc/>
    public Task ParkAsync(string id, CancellationToken cancellationToken = default) =>
        SetAsideAsync(id, isParked: true, cancellationToken);

    /// <inheritdoc/>
    public async Task<IReadOnlyList<StreamSubscription>> ListSubscriptionsAsync(
        StreamId stream,
        CancellationToken cancellationToken = default
    )
    {
        var id = new QualifiedStreamId(provider.Name, stream);
        var orleans = provider.Subscribers.HasErrors(stream)
            ? OrleansStreaming.ExplicitPubSubOf(services, provider.Name)
            : PubSub;
        var found = orleans is null ? [] : await orleans.GetAllSubscriptions(id, default, cancellationToken);
        var remembered = provider
            .Subscribers.SubscriptionsOf(
                id,
                provider.Subscribers.Classes.Values.Where(static one => one.Record.Ended is null)
            )
            .Select(one => new StreamSubscription(one.SubscriptionId.Guid, provider.Name, stream, one.Consumer));
        return [.. found.UnionBy(remembered, static one => one.SubscriptionId)];
    }

    /// <inheritdoc/>
    public async Task<bool> RemoveSubscriptionAsync(
        StreamId stream,
        Guid subscriptionId,
        CancellationToken cancellationToken = default
    )
    {
        foreach (
            var one in provider.Subscribers.SubscriptionsOf(
                new(provider.Name, stream),
                provider.Subscribers.Classes.Values
            )
        )
        {
            if (
                one.SubscriptionId.Guid == subscriptionId
                && provider.Subscribers.FindAbsent(one.Consumer, subscriptionId) is { } absent
            )
            {
                await provider.Subscribers.DiscardAsync(one.Consumer.Type, absent, cancellationToken);
                return true;
            }
        }

        var found = (await ListSubscriptionsAsync(stream, cancellationToken)).FirstOrDefault(one =>
            one.SubscriptionId == subscriptionId
        );
        if (found is not null && OrleansStreaming.IsImplicit(subscriptionId))
        {
            throw new RaftException(
                $"The subscription of {found.GrainId} to {stream} is implicit, so it lasts while a silo has that grain class. "
                    + "Nothing was changed. Skip or park its events instead."
            );
        }

        if (!OrleansStreaming.IsImplicit(subscriptionId))
        {
            await UnregisterAsync(stream, subscriptionId, cancellationToken);
        }

        return found is not null;
    }

    /// <inheritdoc/>
    public async IAsyncEnumerable<RaftFailedDelivery> ListDeadLettersAsync(
        string? after = null,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        var (first, last) = after is null ? (null, default) : await LocateAsync(after, cancellationToken);
        foreach (var queue in (await provider.FindAsync(cancellationToken)).Skip(first?.Id.Index ?? 0))
        {
            var all = queue.Keys.AllLetters;
            var range = queue == first ? new KeyRange(KeyRange.OfKey(queue.Keys.Letter(last)).To, all.To) : all;
            await foreach (var row in queue.ReadRowsAsync(range, cancellationToken))
            {
                yield return Show(queue, DeliveryFailure.Decode(row.Value));
            }
        }
    }

    /// <inheritdoc/>
    public async Task<bool> RepublishDeadLetterAsync(string id, CancellationToken cancellationToken = default)
    {
        var (queue, parsed) = await LocateAsync(id, cancellationToken);
        var now = (ulong)provider.Time.GetUtcNow().UtcTicks;
        return await HasLetterAsync(queue, parsed, cancellationToken)
            && (
                await queue.ProposeAsync(QueueCommandKind.Republish, now, parsed.Encode(), cancellationToken)
                || (
                    await HasLetterAsync(queue, parsed, cancellationToken)
                        ? throw new RaftBusyException(
                            $"The queue {queue.Id} is full of undelivered events. The dead letter {id} stays as it is."
                        )
                        : false
                )
            );
    }

    /// <inheritdoc/>
    public async Task<bool> DeleteDeadLetterAsync(string id, CancellationToken cancellationToken = default)
    {
        var (queue, parsed) = await LocateAsync(id, cancellationToken);
        return await HasLetterAsync(queue, parsed, cancellationToken)
            && await queue.ProposeAsync(QueueCommandKind.DeleteLetter, 0, parsed.Encode(), cancellationToken);
    }

    // A queue has such rows only if all its replicas know the commands for them.
    private static async Task<bool> HasLetterAsync(StreamQueue queue, DeliveryId id, CancellationToken token) =>
        !(await queue.ReadRowAsync(queue.Keys.Letter(id), token)).IsEmpty;

    private static async Task<IReadOnlyList<DeliveryFailure>> ReadFailingAsync(
        StreamQueue queue,
        CancellationToken token
    ) => FailureList.Decode(await queue.ReadRowAsync(queue.Keys.Failures, token)).Oldest;

    private static async Task<(DeliveryFailure Failure, QueueEntry Entry)> FindFailingAsync(
        StreamQueue queue,
        DeliveryId id,
        CancellationToken token
    )
    {
        var name = id.Format(queue.Id.Index);
        var failure = (await ReadFailingAsync(queue, token)).FirstOrDefault(one => one.Id == id)
            ?? throw new RaftException(
                $"The delivery {name} is not failing. It may have succeeded meanwhile. Nothing was changed."
            );
        return
            failure.HasEvent && await queue.ReadRowAsync(queue.Keys.Entry(id.Number), token) is { IsEmpty: false } row
            ? (failure, QueueEntry.Decode(row))
            : throw new RaftException(
                $"The delivery {name} has no retained event. Fix its subscriber, or remove the subscription. Nothing was changed."
            );
    }

    private async Task SetAsideAsync(string id, bool isParked, CancellationToken token)
    {
        var (queue, parsed) = await LocateAsync(id, token);
        if (
            !new SkippedEvents((await queue.ReadRowAsync(queue.Keys.Skips(parsed.Number), token)).ToArray()).Contains(
                parsed
            )
        )
        {
            var (failure, entry) = await FindFailingAsync(queue, parsed, token);
            var letter = isParked ? FailedEventExtractor.Of(serializer, entry, failure) : (QueueEntry?)null;
            if (!await queue.SkipAsync(failure with { Parked = provider.Time.GetUtcNow().UtcTicks }, letter, token))
            {
                throw new RaftException(
                    $"Nothing was changed. The event of {id} is no longer retained, or the dead letters of {queue.Id} have reached "
                        + $"{nameof(RaftStreamOptions)}.{nameof(RaftStreamOptions.MaxQueueBytes)}. In that case, publish or delete some."
                );
            }
        }
        else if (isParked && !await HasLetterAsync(queue, parsed, token))
        {
            throw new RaftException(
                $"The event of {id} has been skipped already, and has no dead letter. Nothing was changed."
            );
        }
    }

    // Also for a subscription that is not stored any more: an earlier attempt may have failed before it told the agent.
    private async Task UnregisterAsync(StreamId stream, Guid subscription, CancellationToken token)
    {
        try
        {
            await PubSub.UnregisterConsumer(
                GuidId.GetGuidId(subscription),
                new QualifiedStreamId(provider.Name, stream),
                token
            );
        }
        catch (Exception exception) when (exception is TimeoutException or OrleansException and not RaftException)
        {
            throw new OutcomeUnknownException(
                $"The subscription {subscription} may or may not have been removed: {exception.Message}",
                exception
            );
        }
    }

    private async Task<(StreamQueue Queue, DeliveryId Id)> LocateAsync(string id, CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(id);
        var queues = await provider.FindAsync(token);
        return DeliveryId.TryParse(id, out var queue, out var parsed) && queue < queues.Length
            ? (queues[queue], parsed)
            : throw new ArgumentException(
                $"'{id}' is not the id of a delivery or a dead letter of '{provider.Name}'.",
                nameof(id)
            );
    }

    private RaftFailedDelivery Show(StreamQueue queue, DeliveryFailure failure) =>
        new(queue.Id.Index, failure, failure.Parked == 0 && provider.IsStuck(failure));
}
