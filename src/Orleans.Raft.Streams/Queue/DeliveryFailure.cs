using System.Text;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// An event that a subscriber has not taken so far. Stored as its members in this order, little-endian, with texts and the
/// parts of ids as 4 + n bytes.
/// </summary>
/// <param name="Id">The event and the subscription.</param>
/// <param name="Stream">The event's stream.</param>
/// <param name="Subscriber">The grain or client.</param>
/// <param name="Since">When the first attempt began, in UTC ticks.</param>
internal sealed record DeliveryFailure(DeliveryId Id, StreamId Stream, GrainId Subscriber, long Since)
{
    /// <summary>The place of the last event that fails with it. An entry that can't be read fails as a whole.</summary>
    public int LastPlace { get; init; }

    /// <summary>How many calls have failed.</summary>
    public int Attempts { get; init; }

    /// <summary>How many of those the subscriber itself has rejected.</summary>
    public int Rejections { get; init; }

    /// <summary>When it became a dead letter, in UTC ticks; 0 if it is none.</summary>
    public long Parked { get; init; }

    /// <summary>The last error.</summary>
    public string Error { get; init; } = "";

    /// <summary>The type that can't be read; empty if that is not the cause.</summary>
    public string UnreadableType { get; init; } = "";

    /// <summary>For how long agents have found the subscriber's client absent. It is stored only if they have.</summary>
    public TimeSpan Absence { get; init; }

    /// <summary>False if the subscriber fails while it is only asked for its token.</summary>
    public bool HasEvent => Id.Place >= 0;

    /// <summary>The event's token as operators see it.</summary>
    public string Token => HasEvent ? FormattableString.Invariant($"{Id.Number}.{Id.Place}") : "none";

    public static DeliveryFailure Decode(ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        return new DeliveryFailure(
            DeliveryId.Decode(reader.Bytes(DeliveryId.Size).Span),
            StreamId.Create(reader.Bytes().Span, reader.Bytes().Span),
            new GrainId(new GrainType(reader.Bytes().ToArray()), new IdSpan(reader.Bytes().ToArray())),
            (long)reader.UInt64()
        )
        {
            LastPlace = reader.Int32(),
            Attempts = reader.Int32(),
            Rejections = reader.Int32(),
            Parked = (long)reader.UInt64(),
            Error = Encoding.UTF8.GetString(reader.Bytes().Span),
            UnreadableType = Encoding.UTF8.GetString(reader.Bytes().Span),
            Absence = new(reader.IsAtEnd ? 0 : (long)reader.UInt64()),
        };
    }

    /// <summary>For how long it has been failing.</summary>
    public TimeSpan AgeAt(DateTimeOffset now) => TimeSpan.FromTicks(Math.Max(0, now.UtcTicks - Since));

    public byte[] Encode()
    {
        var error = Encoding.UTF8.GetBytes(Error);
        var type = Encoding.UTF8.GetBytes(UnreadableType);
        var writer = new ByteWriter();
        writer.Rest(Id.Encode());
        writer.Bytes(Stream.Namespace.Span);
        writer.Bytes(Stream.Key.Span);
        writer.Bytes(Subscriber.Type.AsSpan());
        writer.Bytes(Subscriber.Key.AsSpan());
        writer.UInt64((ulong)Since);
        writer.Int32(LastPlace);
        writer.Int32(Attempts);
        writer.Int32(Rejections);
        writer.UInt64((ulong)Parked);
        writer.Bytes(error);
        writer.Bytes(type);
        if (Absence > TimeSpan.Zero)
        {
            writer.UInt64((ulong)Absence.Ticks);
        }

        return writer.ToArray();
    }

    /// <summary>One sentence with all that an operator needs to find the cause.</summary>
    public string Describe(StreamQueues provider, DateTimeOffset now) =>
        $"The delivery of the stream {Stream} of '{provider.Name}' to {provider.NameOf(Subscriber)} "
        + $"is stuck at the token {Token} for "
        + $"{AgeAt(now).TotalSeconds:0} s{(UnreadableType.Length > 0 ? $", because the type {UnreadableType} can't be read" : "")}. "
        + $"The last error: {Error.TrimEnd('.')}.";
}
