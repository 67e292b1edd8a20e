using System.Buffers.Binary;
using System.Text;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>The part of a group's outbox that leads to one queue of one stream provider.</summary>
internal readonly record struct OutboxLane(string Provider, ushort Queue)
{
    /// <summary>Decodes what <see cref="Encode"/> wrote, at the front of some bytes; the default if it is not there.</summary>
    public static OutboxLane Decode(ReadOnlySpan<byte> bytes) =>
        RecordKey.TryReadPart(ref bytes, out var name) && bytes.Length >= sizeof(ushort)
            ? new OutboxLane(Encoding.UTF8.GetString(name), BinaryPrimitives.ReadUInt16BigEndian(bytes))
            : default;

    /// <summary>Big-endian: the provider's name (2 + n), the queue (2).</summary>
    public byte[] Encode()
    {
        var name = Encoding.UTF8.GetBytes(Provider);
        var bytes = new byte[name.Length + (2 * sizeof(ushort))];
        BinaryPrimitives.WriteUInt16BigEndian(RecordKey.WritePart(bytes, name), Queue);
        return bytes;
    }

    /// <inheritdoc/>
    public override string ToString() => $"queue {Queue} of the stream provider '{Provider}'";
}

/// <summary>Identifies a pending event, in whichever group or cluster its row is (<see cref="OutboxRows"/>).</summary>
/// <param name="Number">Its place in its lane.</param>
/// <param name="Run">The run in which it got that number.</param>
/// <param name="Slot">The slot of its state.</param>
internal readonly record struct OutboxId(long Number, ulong Run, ushort Slot)
{
    /// <summary>Bytes of <see cref="Encode"/>.</summary>
    public const int Size = sizeof(long) + sizeof(ulong) + sizeof(ushort);

    /// <summary>Decodes the id at the end of a key.</summary>
    public static OutboxId Decode(ReadOnlySpan<byte> key) =>
        new(
            BinaryPrimitives.ReadInt64BigEndian(key[^Size..]),
            BinaryPrimitives.ReadUInt64BigEndian(key[^(Size - sizeof(long))..]),
            BinaryPrimitives.ReadUInt16BigEndian(key[^sizeof(ushort)..])
        );

    /// <summary>The members in their order, big-endian.</summary>
    public byte[] Encode()
    {
        var bytes = new byte[Size];
        BinaryPrimitives.WriteInt64BigEndian(bytes, Number);
        BinaryPrimitives.WriteUInt64BigEndian(bytes.AsSpan(sizeof(long)), Run);
        BinaryPrimitives.WriteUInt16BigEndian(bytes.AsSpan(Size - sizeof(ushort)), Slot);
        return bytes;
    }
}

/// <summary>The keys of an outbox's rows. They follow those of <see cref="RecordRow"/>, and must never change.</summary>
internal static class OutboxKeys
{
    private const byte HeadPrefix = StoredTags.StateRows.OutboxHead;
    private const byte EventPrefix = StoredTags.StateRows.OutboxEvent;

    public static RowKind[] RowKinds { get; } =
    [RowKind.Shared(HeadPrefix), new(EventPrefix, static key => OutboxId.Decode(key).Slot) { IsBackedUp = true }];

    /// <summary>The heads of all lanes.</summary>
    public static KeyRange Heads { get; } = KeyRange.OfPrefix([HeadPrefix]);

    /// <summary>The events of all lanes.</summary>
    public static KeyRange Events { get; } = KeyRange.OfPrefix([EventPrefix]);

    /// <summary>The key of a lane's <see cref="OutboxHead"/>.</summary>
    public static byte[] HeadOf(OutboxLane lane) => [HeadPrefix, .. lane.Encode()];

    /// <summary>The key of a <see cref="PendingEvent"/>.</summary>
    public static byte[] EventOf(OutboxLane lane, OutboxId id) => [EventPrefix, .. lane.Encode(), .. id.Encode()];

    /// <summary>The events of a lane, from a number on.</summary>
    public static KeyRange EventsOf(OutboxLane lane, long first) =>
        new(EventOf(lane, new OutboxId(first, 0, 0)), EventOf(lane, new OutboxId(long.MaxValue, 0, 0)));

    /// <summary>The lane in the key of a head or an event.</summary>
    public static OutboxLane LaneOf(ReadOnlySpan<byte> key) => OutboxLane.Decode(key[1..]);

    /// <summary>Whether bytes are the key of an event.</summary>
    public static bool IsEvent(ReadOnlySpan<byte> key) =>
        key is [EventPrefix, ..]
        && LaneOf(key) is { Provider: not null } lane
        && key.Length == 1 + lane.Encode().Length + OutboxId.Size;
}
