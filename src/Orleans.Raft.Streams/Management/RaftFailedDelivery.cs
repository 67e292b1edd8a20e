using Orleans.Providers.Streams.Common;
using Orleans.Raft.Storage.Streams;
using Orleans.Streams;

namespace Orleans.Raft;

/// <summary>An event that one subscriber has not taken: a delivery that is still retried, or a dead letter.</summary>
public sealed class RaftFailedDelivery
{
    private readonly DeliveryFailure _failure;

    internal RaftFailedDelivery(int queue, DeliveryFailure failure, bool isStuck)
    {
        _failure = failure;
        Id = failure.Id.Format(queue);
        IsStuck = isStuck;
    }

    /// <summary>Names it for the methods of <see cref="IRaftStreamManagement"/> and for the tool.</summary>
    public string Id { get; }

    /// <summary>The event's stream.</summary>
    public StreamId Stream => _failure.Stream;

    /// <summary>The grain or client that has subscribed.</summary>
    public GrainId Subscriber => _failure.Subscriber;

    /// <summary>Its subscription.</summary>
    public Guid SubscriptionId => _failure.Id.Subscription;

    /// <summary>Whether the subscription comes from an attribute of the grain's class.</summary>
    public bool IsImplicit => OrleansStreaming.IsImplicit(SubscriptionId);

    /// <summary>The event's token. Null if the subscriber fails already when it is asked where to begin.</summary>
    public StreamSequenceToken? Token =>
        _failure.HasEvent ? new EventSequenceTokenV2(_failure.Id.Number, _failure.Id.Place) : null;

    /// <summary>When the first attempt began.</summary>
    public DateTimeOffset Since => new(_failure.Since, TimeSpan.Zero);

    /// <summary>How many attempts have failed.</summary>
    public int Attempts => _failure.Attempts;

    /// <summary>The type and the beginning of the message of the last error.</summary>
    public string Error => _failure.Error;

    /// <summary>The type of an event or a request context value that can't be deserialized; null if that is not the cause.</summary>
    public string? UnreadableType => _failure.UnreadableType.Length > 0 ? _failure.UnreadableType : null;

    /// <summary>Whether it is still retried, and has been failing for <c>RaftStreamOptions.StuckAfter</c>.</summary>
    public bool IsStuck { get; }

    /// <summary>When it became a dead letter; null if it is none.</summary>
    public DateTimeOffset? ParkedAt => _failure.Parked > 0 ? new DateTimeOffset(_failure.Parked, TimeSpan.Zero) : null;
}
