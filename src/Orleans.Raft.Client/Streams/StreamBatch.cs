using Microsoft.Extensions.DependencyInjection;
using Orleans.Providers.Streams.Common;
using Orleans.Serialization;
using Orleans.Streams;

namespace Orleans.Raft;

/// <summary>Some events of one entry of a queue.</summary>
/// <param name="Number">The entry's number.</param>
/// <param name="First">The place of the first event that is included.</param>
/// <param name="Last">The place of the last one.</param>
/// <param name="Events">All events of the entry, serialized.</param>
[GenerateSerializer, Immutable, Alias("Orleans.Raft.BatchPart")]
internal readonly record struct BatchPart(
    [property: Id(0)] long Number,
    [property: Id(1)] int First,
    [property: Id(2)] int Last,
    [property: Id(3)] ReadOnlyMemory<byte> Events
)
{
    /// <summary>How many events are included.</summary>
    public int Count => Last - First + 1;
}

/// <summary>What a subscriber gets in one call. The events stay bytes until they have reached it.</summary>
[GenerateSerializer, Immutable, Alias("Orleans.Raft.StreamBatch")]
[SerializationCallbacks(typeof(OnDeserializedCallbacks))]
internal sealed class StreamBatch : IBatchContainer, IOnDeserialized
{
    [Id(0)]
    private readonly StreamId _stream;

    [Id(1)]
    private readonly BatchPart[] _parts;

    [Id(2)]
    private readonly ReadOnlyMemory<byte> _context;

    [NonSerialized]
    private Serializer _serializer;

    [NonSerialized]
    private bool _isUsed;

    [NonSerialized]
    private InvalidDataException? _contextError;

    public StreamBatch(StreamId stream, BatchPart[] parts, ReadOnlyMemory<byte> context, Serializer serializer)
    {
        _stream = stream;
        _parts = parts;
        _context = context;
        _serializer = serializer;
    }

    /// <inheritdoc/>
    public StreamId StreamId => _stream;

    /// <summary>The token of the last event: Orleans skips a batch whose token is not after a subscriber's.</summary>
    public StreamSequenceToken SequenceToken => new EventSequenceTokenV2(_parts[^1].Number, _parts[^1].Last);

    /// <summary>The number of the first entry.</summary>
    public long FirstNumber => _parts[0].Number;

    /// <summary>Whether Orleans has tried to deliver it, as opposed to skipping it because of its token.</summary>
    public bool IsUsed => _isUsed;

    /// <summary>Is told when its events are read.</summary>
    [field: NonSerialized]
    public Action? OnRead { get; set; }

    /// <summary>Its entries, in order.</summary>
    public IReadOnlyList<BatchPart> Parts => _parts;

    /// <summary>False for a batch that only carries a token.</summary>
    public bool HasEvents => !_parts[0].Events.IsEmpty;

    /// <summary>How many events it has; 1 if it only carries a token.</summary>
    public int Count => _parts.Sum(static part => part.Count);

    /// <summary>Why <see cref="ImportRequestContext"/> has imported nothing; null if it has succeeded.</summary>
    public InvalidDataException? ContextError => _contextError;

    /// <summary>A batch of its first events, of which there must be at least one; itself if it has no more.</summary>
    public StreamBatch Take(int count)
    {
        if (count >= Count)
        {
            return this;
        }

        var parts = new List<BatchPart>();
        for (; count > 0; count -= parts[^1].Count)
        {
            var part = _parts[parts.Count];
            parts.Add(part with { Last = part.First + Math.Min(count, part.Count) - 1 });
        }

        return new StreamBatch(_stream, [.. parts], _context, _serializer);
    }

    /// <summary>The batch for a client, whose classes no silo has checked.</summary>
    public StreamBatch WithDigests()
    {
        var parts = Array.ConvertAll(_parts, part =>
            part with
            {
                Events = EventReader.WithDigests(_serializer, part.Events),
            }
        );
        return new StreamBatch(_stream, parts, _context, _serializer);
    }

    /// <inheritdoc/>
    /// <exception cref="InvalidDataException">An event can't be deserialized.</exception>
    public IEnumerable<Tuple<T, StreamSequenceToken>> GetEvents<T>()
    {
        _isUsed = true;
        OnRead?.Invoke();
        var found = new List<Tuple<T, StreamSequenceToken>>();
        foreach (var (number, first, last, bytes) in _parts)
        {
            if (bytes.IsEmpty)
            {
                continue;
            }

            var events = EventReader.ReadEvents(_serializer, bytes);
            EventReader.ServicesOf(_serializer).GetService<IStoredClasses>()?.RecordEvents(bytes);
            for (var place = first; place <= last && place < events.Length; place++)
            {
                // As with Orleans' own providers, a subscriber gets only the events of its type.
                if (events[place] is T || (events[place] is null && default(T) is null))
                {
                    found.Add(new((T)events[place]!, new EventSequenceTokenV2(number, place)));
                }
                else
                {
                    EventReader
                        .ServicesOf(_serializer)
                        .GetService<OtherTypeEvents>()
                        ?.Add(_stream, events[place]?.GetType(), typeof(T));
                }
            }
        }

        return found;
    }

    /// <inheritdoc/>
    public bool ImportRequestContext()
    {
        _isUsed = true;
        try
        {
            if (!_context.IsEmpty)
            {
                RequestContextExtensions.Import(EventReader.ReadContext(_serializer, _context));
            }

            DeliveryContext.Set();
            return true;
        }
        catch (InvalidDataException exception)
        {
            // The agent would fail before its call, where the provider can neither report nor skip the batch.
            _contextError = exception;
            return false;
        }
    }

    /// <inheritdoc/>
    void IOnDeserialized.OnDeserialized(DeserializationContext context) =>
        _serializer = context.ServiceProvider.GetRequiredService<Serializer>();
}
