using System.Collections.Immutable;
using Google.Protobuf;

namespace Orleans.Raft.Wire;

/// <summary>A part of a snapshot on its way.</summary>
/// <param name="Id">Of the transfer; parts of two are never glued together.</param>
/// <param name="Number">From 0.</param>
/// <param name="Rows">Rows, in the order of their keys over all parts.</param>
/// <param name="Message">In the last part: the protocol message (MsgSnap) that the snapshot belongs to; else
/// empty.</param>
/// <param name="Hash">In the last part: SHA-256 over all rows.</param>
internal readonly record struct SnapshotPart(
    Guid Id,
    long Number,
    ImmutableArray<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)> Rows,
    ReadOnlyMemory<byte> Message,
    ReadOnlyMemory<byte> Hash
)
{
    /// <summary>
    /// Instead of rows: the next bytes of an encoded one that is too large for one part. Binaries that don't know
    /// pieces overlook the row, and the hash refuses the snapshot.
    /// </summary>
    public ReadOnlyMemory<byte> Piece { get; init; }

    /// <summary>Bytes of that row that follow in the next parts.</summary>
    public int Rest { get; init; }

    /// <summary>Above 0 in a first part that has no rows and asks for a turn: how much the group needs it.</summary>
    public int Urgency { get; init; }

    /// <summary>True for the last part.</summary>
    public bool IsLast => !Message.IsEmpty;
}

/// <summary>Answer to a part.</summary>
/// <param name="Id">Of the transfer.</param>
/// <param name="Number">Which part was stored, or <see cref="StillStoring"/>.</param>
/// <param name="IsRefused">True when the receiver can't go on with this transfer.</param>
internal readonly record struct SnapshotPartAnswer(Guid Id, long Number, bool IsRefused)
{
    /// <summary>
    /// The number of no part: the last one has arrived and is not stored yet. A sender that does not know it overlooks
    /// the answer, as it does those to earlier parts.
    /// </summary>
    public const long StillStoring = long.MaxValue;
}

/// <summary>Parts of snapshots (<c>channels.proto</c>), through the generated classes.</summary>
internal static class SnapshotCodec
{
    /// <summary>Encodes a part.</summary>
    public static byte[] Encode(in SnapshotPart part) => ToSchema(part).ToByteArray();

    /// <summary>The same, into an array that is no longer needed, if that is long enough.</summary>
    public static ArraySegment<byte> Encode(in SnapshotPart part, byte[]? spare)
    {
        var message = ToSchema(part);
        var length = message.CalculateSize();
        var bytes = spare?.Length >= length ? spare : new byte[length];
        MessageExtensions.WriteTo(message, bytes.AsSpan(0, length));
        return new(bytes, 0, length);
    }

    /// <summary>Encodes a row.</summary>
    public static byte[] EncodeRow(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) =>
        ToSchema(key, value).ToByteArray();

    /// <summary>Bytes that a row takes in a part, at most.</summary>
    public static int RowSize(int keyBytes, int valueBytes) =>
        WireWriter.BytesFieldSize(WireWriter.BytesFieldSize(keyBytes) + WireWriter.BytesFieldSize(valueBytes));

    /// <summary>Encodes an answer.</summary>
    public static byte[] Encode(in SnapshotPartAnswer answer) =>
        new Schema.SnapshotPartAnswer
        {
            Id = answer.Id.ToBytes(),
            Number = (ulong)answer.Number,
            Refused = answer.IsRefused,
        }.ToByteArray();

    /// <summary>Reads a part.</summary>
    /// <exception cref="WireFormatException">The bytes are none.</exception>
    public static SnapshotPart ReadPart(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.SnapshotPart, SnapshotPart>(input, static read =>
        {
            var part = new SnapshotPart(
                read.Id.ToIdentity(),
                read.Number.ToNumber(),
                [.. read.Rows.Select(ToValue)],
                read.Message.Memory,
                read.Hash.Memory
            )
            {
                Piece = read.Piece.Memory,
                Rest = read.Rest.ToCount(),
                Urgency = read.Urgency.ToCount(),
            };
            if (!part.Piece.IsEmpty && part.Rows.Length > 0)
            {
                throw SchemaBytes.Unexpected("rows or a piece of one", "both");
            }

            if (part.Rest > 0 && (part.Piece.IsEmpty || part.IsLast))
            {
                throw SchemaBytes.Unexpected("a row that ends with the snapshot", "one that goes on");
            }

            if (part.Rest > Array.MaxLength - part.Piece.Length)
            {
                throw SchemaBytes.Unexpected("a row that an array can hold", "a larger one");
            }

            return part;
        });

    /// <summary>Reads a row.</summary>
    /// <exception cref="WireFormatException">The bytes are none.</exception>
    public static (ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value) ReadRow(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.Row, (ReadOnlyMemory<byte>, ReadOnlyMemory<byte>)>(input, ToValue);

    /// <summary>Reads an answer.</summary>
    /// <exception cref="WireFormatException">The bytes are none.</exception>
    public static SnapshotPartAnswer ReadAnswer(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.SnapshotPartAnswer, SnapshotPartAnswer>(input, static read =>
            new(read.Id.ToIdentity(), read.Number.ToNumber(), read.Refused)
        );

    private static Schema.SnapshotPart ToSchema(in SnapshotPart part) =>
        new()
        {
            Id = part.Id.ToBytes(),
            Number = (ulong)part.Number,
            Rows = { part.Rows.Select(static row => ToSchema(row.Key, row.Value)) },
            Message = UnsafeByteOperations.UnsafeWrap(part.Message),
            Hash = UnsafeByteOperations.UnsafeWrap(part.Hash),
            Piece = UnsafeByteOperations.UnsafeWrap(part.Piece),
            Rest = (uint)part.Rest,
            Urgency = (uint)part.Urgency,
        };

    private static Schema.Row ToSchema(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) =>
        new() { Key = UnsafeByteOperations.UnsafeWrap(key), Value = UnsafeByteOperations.UnsafeWrap(value) };

    private static (ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value) ToValue(Schema.Row read) =>
        (read.Key.Memory, read.Value.Memory);
}
