using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Migration;

/// <summary>What a <see cref="MoveMessage"/> asks for. The numbers are in logs.</summary>
internal enum MoveMessageKind : byte
{
    /// <summary>Stores the message's gate, unless the group has a later one.</summary>
    Set = 1,

    /// <summary>Stores a state that a grain has asked for. The body is a <see cref="GrainCommand"/>.</summary>
    Copy = 2,

    /// <summary>The same for a state that the listing has.</summary>
    CopyListed = 3,

    /// <summary>Says that the other storage has a version. The body is a <see cref="MirroredVersion"/> and the key.</summary>
    Mirrored = 4,

    /// <summary>Does what the stage requires with one page of a table. The body is the first row's key.</summary>
    Sweep = 5,

    /// <summary>Reads the rows of one state. The body is its key.</summary>
    Read = 6,

    /// <summary>Reads one page of a table's keys. The body is the first row's key.</summary>
    Keys = 7,

    /// <summary>
    /// Raises a pending state's <see cref="MirroredVersion.Inserts"/>, if that is unchanged. The body is as for
    /// <see cref="Mirrored"/>.
    /// </summary>
    CountInsert = 8,

    /// <summary>
    /// Replaces a state's <see cref="ExpectedVersion"/>, if that is unchanged. The body is both expected versions and
    /// the key. This kind and the next need a watched gate.
    /// </summary>
    SetExpected = 9,

    /// <summary>
    /// As <see cref="Mirrored"/>, after a reservation. The body begins with the reservation and the written row's
    /// expected version.
    /// </summary>
    MirroredReservation = 10,
}

/// <summary>
/// A command or query of a move, from feature level 13 on: tag, kind, slot (2), the gate that the
/// sender assumes, and a body.
/// </summary>
internal readonly record struct MoveMessage(MoveMessageKind Kind, ushort Slot, MoveGate Gate, ReadOnlyMemory<byte> Body)
{
    /// <summary>In place of the slot of a query: whichever the group owns.</summary>
    public const ushort AnySlot = ushort.MaxValue;

    private const byte Format = StoredTags.StateMessageTags.Move;

    public static MoveMessage Decode(ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes[1..]);
        var kind = (MoveMessageKind)reader.Byte();
        var slot = reader.UInt16();
        return new(kind, slot, MoveGate.Decode(reader.Bytes(MoveGate.Size)), reader.Rest());
    }

    public byte[] Encode() =>
        [Format, (byte)Kind, (byte)(Slot & byte.MaxValue), (byte)(Slot >> 8), .. Gate.Encode(), .. Body.Span];
}

/// <summary>The answer to a <see cref="MoveMessage"/>: tag, result, last slot (2), gate, and parts (4 + n each).</summary>
/// <param name="Result"><see cref="GrainResult.Moved"/> if the group's gate does not allow the command.</param>
/// <param name="LastSlot">Where the group's slots end.</param>
/// <param name="Gate">The group's gate.</param>
/// <param name="Parts">Of a page, the key at which the next one begins, if any, and then the keys that were asked for.
/// Of a state, its rows.</param>
internal sealed record MoveAnswer(
    GrainResult Result,
    ushort LastSlot,
    MoveGate Gate,
    IReadOnlyList<ReadOnlyMemory<byte>> Parts
)
{
    public static MoveAnswer NotOwned { get; } = new(GrainResult.NotOwned, 0, default, []);

    public ReadOnlyMemory<byte> Next => Parts.Count == 0 ? default : Parts[0];

    /// <exception cref="RaftException">The bytes are not such an answer.</exception>
    public static MoveAnswer Decode(RaftGroupId group, ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        var result = (GrainResult)reader.Byte();
        var last = reader.UInt16();
        var gate = MoveGate.Decode(reader.Bytes(MoveGate.Size));
        var parts = new List<ReadOnlyMemory<byte>>();
        while (!reader.IsAtEnd && !reader.IsBroken)
        {
            parts.Add(reader.Bytes());
        }

        return format == StoredTags.StateMessageTags.Move && !reader.IsBroken
            ? new(result, last, gate, parts)
            : throw new RaftException($"Group {group} does not know moves. Do all silos run the same release?");
    }

    public byte[] Encode()
    {
        var writer = new ByteWriter();
        writer.Byte(StoredTags.StateMessageTags.Move);
        writer.Byte((byte)Result);
        writer.UInt16(LastSlot);
        writer.Rest(Gate.Encode());
        foreach (var part in Parts)
        {
            writer.Bytes(part.Span);
        }

        return writer.ToArray();
    }
}

/// <summary>A version of a record, and the hash of the ETag under which the other storage has got its content.</summary>
internal readonly record struct MirroredVersion(RecordVersion Version, OperationId Operation, ulong OtherETag)
{
    public const int Size = RecordVersion.Size + OperationId.Size + (2 * sizeof(ulong));

    /// <summary>Rises before and after each insert into the other storage; see <see cref="MirrorInsertGate"/>.</summary>
    public ulong Inserts { get; init; }

    /// <summary>Whether an insert may still arrive in the other storage.</summary>
    public bool IsInserting => Inserts % 2 == 1;

    public static MirroredVersion Decode(ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        return new(reader.Version(), reader.Operation(), reader.UInt64()) { Inserts = reader.UInt64() };
    }

    public byte[] Encode()
    {
        var bytes = new byte[Size];
        var writer = new ByteWriter(bytes);
        writer.Version(Version);
        writer.Operation(Operation);
        writer.UInt64(OtherETag);
        writer.UInt64(Inserts);
        return bytes;
    }
}
