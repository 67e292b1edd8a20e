using System.Buffers.Binary;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Serialization;

namespace Orleans.Raft;

/// <summary>
/// The events of one call to publish, as they are stored. Little-endian: number of events (4), the request context
/// (4 + n), the events. Both are in Orleans' binary format, and silos pass the events on without deserializing them.
/// Those of a client are followed by their <see cref="MemberDigests"/>.
/// </summary>
internal readonly record struct EventPayload(int Count, ReadOnlyMemory<byte> Context, ReadOnlyMemory<byte> Events)
{
    /// <summary>The most bytes of a stream's namespace and key.</summary>
    public const int MaxStreamIdBytes = 8 << 10;

    private const int HeaderSize = 2 * sizeof(int);

    /// <summary>Serializes events, of which there must be at least one.</summary>
    public static byte[] Encode(Serializer serializer, object?[] events, Dictionary<string, object>? requestContext)
    {
        requestContext = DeliveryContext.Without(requestContext);
        var context = requestContext is { Count: > 0 } ? serializer.SerializeToArray(requestContext) : [];
        var serialized = serializer.SerializeToArray(events);
        EventReader.ServicesOf(serializer).GetService<IStoredClasses>()?.RecordEvents(serialized);
        return new EventPayload(events.Length, context, serialized).Encode();
    }

    public byte[] Encode()
    {
        var bytes = new byte[HeaderSize + Context.Length + Events.Length];
        BinaryPrimitives.WriteInt32LittleEndian(bytes, Count);
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(sizeof(int)), Context.Length);
        Context.CopyTo(bytes.AsMemory(HeaderSize));
        Events.CopyTo(bytes.AsMemory(HeaderSize + Context.Length));
        return bytes;
    }

    /// <summary>Takes a payload apart. Bytes that are no payload have no events.</summary>
    public static EventPayload Decode(ReadOnlyMemory<byte> bytes)
    {
        if (bytes.Length < HeaderSize)
        {
            return default;
        }

        var count = BinaryPrimitives.ReadInt32LittleEndian(bytes.Span);
        var context = BinaryPrimitives.ReadInt32LittleEndian(bytes.Span[sizeof(int)..]);
        return count > 0 && context >= 0 && context <= bytes.Length - HeaderSize
            ? new EventPayload(count, bytes.Slice(HeaderSize, context), bytes[(HeaderSize + context)..])
            : default;
    }

    /// <summary>Rejects what a provider cannot store.</summary>
    /// <exception cref="RaftException">The payload or the stream's id is too large.</exception>
    public static void RequireFit(string provider, StreamId stream, int bytes, long limit)
    {
        if (stream.FullKey.Length is 0 or > MaxStreamIdBytes)
        {
            throw new RaftException(
                $"The id of a stream of '{provider}' has {stream.FullKey.Length} bytes; it must have 1 to "
                    + $"{MaxStreamIdBytes}. Nothing was published."
            );
        }

        if (bytes > limit)
        {
            throw new RaftException(
                $"An event or batch for the stream {stream} is too large: it is {bytes} bytes serialized, and '{provider}' "
                    + $"takes up to {limit} ({nameof(RaftStreamOptions)}.{nameof(RaftStreamOptions.MaxEventSize)}, and "
                    + $"at most half of {nameof(RaftStreamOptions.MaxQueueBytes)}). Nothing was published."
            );
        }
    }
}
