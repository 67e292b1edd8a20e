using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Raft.Storage.Rows;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Streams;

/// <summary>A stream provider's queues, and the way into them. A service whose key is the provider's name.</summary>
internal sealed class StreamQueues(
    string name,
    RaftStreamOptions options,
    RowFamily family,
    IFeatureHost raft,
    TimeProvider time,
    IServiceProvider services
)
{
    // A full queue may only lack the checkpoint of what has been delivered. These pauses add up to 1.55 s.
    private const int MaxPauses = 5;

    private static readonly Backoff Pauses = Backoff.Doubling(TimeSpan.FromMilliseconds(50), MaxPauses - 1);

    private volatile StreamQueue[]? _queues;
    private ImplicitSubscribers? _subscribers;

    /// <summary>The provider's name.</summary>
    public string Name => name;

    public RaftStreamOptions Options => options;

    public TimeProvider Time => time;

    /// <summary>Guards the classes of events; null on a silo without a Raft grain storage.</summary>
    public IStoredClasses? Classes => services.GetService<IStoredClasses>();

    /// <summary>The grain classes that subscribe implicitly.</summary>
    public ImplicitSubscribers Subscribers =>
        _subscribers ?? Interlocked.CompareExchange(ref _subscribers, new(this, services), null) ?? _subscribers;

    /// <summary>Names a subscriber for operators.</summary>
    public Func<GrainId, string> NameOf { get; init; } = static grain => grain.ToString();

    /// <summary>False while a restore is incomplete. Valid once the queues have been found.</summary>
    public bool IsOpen => family.IsOpen;

    /// <summary>The queues, or none while they have not been found.</summary>
    public StreamQueue[] Found => _queues ?? [];

    /// <summary>The queues. Their number is the catalog's, whatever is configured now.</summary>
    /// <exception cref="RaftUnavailableException">They were not created in time.</exception>
    public async ValueTask<StreamQueue[]> FindAsync(CancellationToken cancellationToken)
    {
        if (_queues is null)
        {
            var groups = (await family.OwnersAsync(cancellationToken)).Family;
            var count = groups.Groups.Length;
            var limits = new QueueLimits((ushort)count, options.MaxQueueBytes, options.DropUndeliveredEvents);
            _queues = [.. Enumerable.Range(0, count).Select(index => new StreamQueue(family, raft, index, limits))];
        }

        return _queues;
    }

    /// <summary>Whether a delivery has been failing for so long that it is reported.</summary>
    public bool IsStuck(DeliveryFailure failure) => failure.AgeAt(time.GetUtcNow()) >= options.StuckAfter;

    /// <summary>Orleans' name for a queue.</summary>
    public QueueId IdOf(int queue) => QueueId.GetQueueId(name, (uint)queue, 0);

    /// <summary>Rejects a payload that the queues don't take.</summary>
    /// <exception cref="RaftException">It is too large.</exception>
    public void RequireFit(StreamId stream, int bytes)
    {
        var limit = Math.Min(options.MaxEventSize, (options.MaxQueueBytes / 2) - stream.FullKey.Length);
        EventPayload.RequireFit(name, stream, bytes, limit);
    }

    /// <summary>
    /// Rejects a stream that an implicit subscriber could never get. None is known before the provider has started.
    /// </summary>
    /// <exception cref="RaftException">Its key does not fit the subscriber's class.</exception>
    public void RequireFittingKey(StreamId stream) => _subscribers?.RequireFittingKey(stream);

    /// <summary>Makes the entry for a payload.</summary>
    /// <exception cref="RaftException">It is too large.</exception>
    public byte[] EntryOf(StreamId stream, byte[] payload)
    {
        RequireFit(stream, payload.Length);
        return new QueueEntry(time.GetUtcNow(), stream, payload).Encode();
    }

    /// <summary>Adds a payload to its stream; an empty one is an announcement.</summary>
    /// <exception cref="OutcomeUnknownException">It may have been added, or may yet be.</exception>
    /// <exception cref="RaftException">It was not added.</exception>
    public async Task PublishAsync(StreamId stream, byte[] payload, CancellationToken cancellationToken)
    {
        if (payload.Length > 0)
        {
            RequireFittingKey(stream);
        }

        var entry = EntryOf(stream, payload);
        var queues = await FindAsync(cancellationToken);
        var queue = queues[QueueKeys.QueueOf(stream, queues.Length)];
        for (var pauses = 0; !await TryAppendAsync(); pauses++)
        {
            if (pauses == MaxPauses)
            {
                throw new RaftBusyException(
                    $"The queue {queue.Id} of the stream {stream} is full: it holds {nameof(RaftStreamOptions)}."
                        + $"{nameof(RaftStreamOptions.MaxQueueBytes)} = {options.MaxQueueBytes} bytes of events, and what "
                        + "is not delivered yet leaves no room. Nothing was published. 'orleans-raft stream list' shows which streams lag."
                );
            }

            await Task.Delay(Pauses.After(pauses), time, cancellationToken);
        }

        // A subscriber that publishes may be the one that has to empty this queue.
        async ValueTask<bool> TryAppendAsync() =>
            await queue.AddAsync(QueueCommandKind.Append, entry, usesReserve: false, cancellationToken)
            || (
                DeliveryContext.IsSet
                && await queue.AddAsync(QueueCommandKind.Append, entry, usesReserve: true, cancellationToken)
            );
    }
}
