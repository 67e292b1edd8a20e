using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>What an <see cref="OutboxMessage"/> asks for.</summary>
internal enum OutboxMessageKind : byte
{
    /// <summary>A command whose body is an <see cref="OutboxWrite"/>.</summary>
    Write = 1,

    /// <summary>A command that deletes the first events of a lane. The key is the lane, and the body has their ids.</summary>
    Remove = 2,

    /// <summary>A command that adds the row of a backup's event.</summary>
    Restore = 3,

    /// <summary>A query for the heads of the lanes that need the relay.</summary>
    Lanes = 4,

    /// <summary>A query for the first events of the lane that is its key.</summary>
    Events = 5,

    /// <summary>A query for the events after its key, in the view whose id is its body.</summary>
    Export = 6,

    /// <summary>
    /// A <see cref="Write"/> that stores the lanes which it has counted also if it is rejected, from
    /// feature level 9 on.
    /// </summary>
    CountingWrite = 7,

    /// <summary>
    /// A command that gives the lane in its key an <see cref="OutboxHead.Excess"/>, if it is oversized for the limit in
    /// its body (8). From feature level 12 on.
    /// </summary>
    AcceptExcess = 8,
}

/// <summary>
/// A command or query for a group's outbox, from feature level 8 on. Little-endian: format byte,
/// kind byte, key (4 + n), body. Commands get a <see cref="GrainAnswer"/>, and queries an <see cref="OutboxPage"/>.
/// </summary>
internal readonly record struct OutboxMessage(
    OutboxMessageKind Kind,
    ReadOnlyMemory<byte> Key = default,
    ReadOnlyMemory<byte> Body = default
)
{
    /// <summary>The first byte, at which the replicas of earlier releases stop.</summary>
    public const byte Format = StoredTags.StateMessageTags.Outbox;

    /// <summary>The bytes before the key.</summary>
    public const int HeaderSize = 2 + sizeof(int);

    /// <summary>Whether its body is an <see cref="OutboxWrite"/>.</summary>
    public bool IsWrite => Kind is OutboxMessageKind.Write or OutboxMessageKind.CountingWrite;

    /// <summary>An <see cref="OutboxMessageKind.AcceptExcess"/>.</summary>
    public static OutboxMessage AcceptExcess(OutboxLane lane, long limit)
    {
        var body = new byte[sizeof(long)];
        new ByteWriter(body).UInt64((ulong)limit);
        return new(OutboxMessageKind.AcceptExcess, lane.Encode(), body);
    }

    /// <summary>Decodes a message; false if the bytes are none.</summary>
    public static bool TryDecode(ReadOnlyMemory<byte> bytes, out OutboxMessage message)
    {
        if (bytes.Span is not [Format, ..])
        {
            message = default;
            return false;
        }

        var reader = new ByteReader(bytes[1..]);
        message = new OutboxMessage((OutboxMessageKind)reader.Byte(), reader.Bytes(), reader.Rest());
        return reader.IsAtEnd;
    }

    public byte[] Encode()
    {
        var bytes = new byte[HeaderSize + Key.Length + Body.Length];
        var writer = new ByteWriter(bytes);
        writer.Byte(Format);
        writer.Byte((byte)Kind);
        writer.Bytes(Key.Span);
        writer.Rest(Body.Span);
        return bytes;
    }
}

/// <summary>An earlier write of unknown outcome, and how many of a later write's first events it had too.</summary>
internal readonly record struct InDoubtOutboxWrite(OperationId Operation, int Events)
{
    /// <summary>In place of that number: the grain has given up the write's events, so no write may follow it.</summary>
    public const int Abandoned = -1;
}

/// <summary>
/// A write or clear with events. Little-endian: the <see cref="GrainCommand"/> (4 + n), the limit (4), the number of lost
/// writes (1), each of them (16 + 4), and of each event its lane (4 + n) and its <see cref="PendingEvent"/> (4 + n).
/// </summary>
/// <param name="Command">The encoded command.</param>
/// <param name="MaxBytes">The size at which a lane is full. The command carries it, because silos may differ.</param>
/// <param name="Lost">The writes of unknown outcome since the state was last known.</param>
/// <param name="Events">In their order.</param>
internal sealed record OutboxWrite(
    ReadOnlyMemory<byte> Command,
    int MaxBytes,
    IReadOnlyList<InDoubtOutboxWrite> Lost,
    IReadOnlyList<(OutboxLane Lane, ReadOnlyMemory<byte> Event)> Events
)
{
    /// <summary>The write or clear in a command for a group of states, with or without events; empty if it has none.</summary>
    public static ReadOnlyMemory<byte> Unwrap(ReadOnlyMemory<byte> command)
    {
        if (!OutboxMessage.TryDecode(command, out var message))
        {
            return command;
        }

        if (message.IsWrite)
        {
            return new ByteReader(message.Body).Bytes();
        }

        return default;
    }

    /// <summary>Decodes a message's body; null if it is malformed.</summary>
    public static OutboxWrite? TryDecode(ReadOnlyMemory<byte> body)
    {
        var reader = new ByteReader(body);
        var command = reader.Bytes();
        var maxBytes = reader.Int32();
        var lost = new InDoubtOutboxWrite[reader.Byte()];
        foreach (ref var write in lost.AsSpan())
        {
            write = new InDoubtOutboxWrite(reader.Operation(), reader.Int32());
        }

        var events = new List<(OutboxLane Lane, ReadOnlyMemory<byte> Event)>();
        while (!reader.IsBroken && !reader.IsAtEnd)
        {
            events.Add((OutboxLane.Decode(reader.Bytes().Span), reader.Bytes()));
        }

        return reader.IsAtEnd && events.TrueForAll(static one => one.Lane.Provider is not null)
            ? new OutboxWrite(command, maxBytes, lost, events)
            : null;
    }

    /// <summary>Encodes the whole message.</summary>
    public byte[] Encode(OutboxMessageKind kind = OutboxMessageKind.Write)
    {
        var events = Events.Select(static one => (Lane: one.Lane.Encode(), one.Event)).ToArray();
        var size = Command.Length + (2 * sizeof(int)) + 1 + (Lost.Count * (OperationId.Size + sizeof(int)));
        size += events.Sum(static one => (2 * sizeof(int)) + one.Lane.Length + one.Event.Length);
        var bytes = new byte[OutboxMessage.HeaderSize + size];
        var writer = new ByteWriter(bytes);
        writer.Rest(new OutboxMessage(kind).Encode());
        writer.Bytes(Command.Span);
        writer.Int32(MaxBytes);
        writer.Byte((byte)Lost.Count);
        foreach (var (operation, count) in Lost)
        {
            writer.Operation(operation);
            writer.Int32(count);
        }

        foreach (var (lane, content) in events)
        {
            writer.Bytes(lane);
            writer.Bytes(content.Span);
        }

        return bytes;
    }
}
