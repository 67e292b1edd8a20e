using System.IO.Hashing;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>What a command does to its record.</summary>
internal enum GrainCommandKind : byte
{
    /// <summary>Stores a state.</summary>
    Write = 1,

    /// <summary>Clears a state and keeps a record of that, under a new ETag.</summary>
    Clear = 2,

    /// <summary>
    /// Clears a state and removes the record. The command carries this choice, because the option may differ between
    /// silos and all replicas must decide alike.
    /// </summary>
    Delete = 3,
}

/// <summary>
/// A write or clear, as proposed. Format 1, little-endian: format byte, kind byte, slot (2), groups (2), operation
/// (16), expectation flags (bit 0 absence, bit 1 version, bits 4 to 7 number of operations), version (20, if any),
/// operations (16 each), key (4 + n), and for a write checksum (8) and payload.
/// <para>
/// Format 2 (from <see cref="Wire.FeatureLevels.SlotsOfGrains"/> on) has the length of its optional parts in place
/// of groups, and the parts after the key; see <see cref="CommandParts"/>.
/// </para>
/// </summary>
/// <param name="Kind">What it does.</param>
/// <param name="Slot">Slot of the key.</param>
/// <param name="Groups">The number of groups that the sender assumed when routing; 0 in format 2, where owning the slot
/// is enough.</param>
/// <param name="Operation">Identifies the storage operation.</param>
/// <param name="Precondition">What the stored record must be.</param>
/// <param name="Key">See <see cref="RecordKey"/>.</param>
/// <param name="Checksum">Of the payload, see <see cref="ChecksumOf"/>.</param>
/// <param name="Payload">The serialized state; empty for a clear.</param>
internal readonly record struct GrainCommand(
    GrainCommandKind Kind,
    ushort Slot,
    ushort Groups,
    OperationId Operation,
    WritePrecondition Precondition,
    ReadOnlyMemory<byte> Key,
    ulong Checksum,
    ReadOnlyMemory<byte> Payload
)
{
    /// <summary>The first format, which queries, answers and the group's facts have too.</summary>
    public const byte Format = StoredTags.StateMessageTags.State;

    /// <summary>The format with optional parts.</summary>
    public const byte FormatWithParts = StoredTags.StateMessageTags.StateWithParts;

    private const byte AbsenceFlag = 1;
    private const byte VersionFlag = 2;
    private const int OperationsShift = 4;
    private const int FixedSize = 2 + (2 * sizeof(ushort)) + OperationId.Size + 1 + sizeof(int);

    /// <summary>A command for the state at a location.</summary>
    public GrainCommand(
        GrainCommandKind kind,
        StateLocation at,
        OperationId operation,
        WritePrecondition expectation,
        ulong checksum = 0,
        ReadOnlyMemory<byte> payload = default
    )
        : this(kind, at.Slot, Groups: 0, operation, expectation, at.Key, checksum, payload) { }

    /// <summary>
    /// The payload's <see cref="StateIndexKeys"/> in the indexes that the writer knows, from
    /// feature level 10 on.
    /// </summary>
    public ReadOnlyMemory<byte> IndexKeys { get; init; }

    /// <summary>
    /// Whether the payload is that of the record which it replaces, so that its index keys stay. From the same level on.
    /// </summary>
    public bool KeepsIndexKeys { get; init; }

    /// <summary>
    /// The latest purge that the sender knows of (docs/safety/states.md#purges); 0 for none. Only a group can tell
    /// it, so none is sent below feature level 15.
    /// </summary>
    public ulong Fence { get; init; }

    /// <summary>The base that a write sets or keeps, from feature level 16 on.</summary>
    public PatchBasePart? Base { get; init; }

    /// <summary>Which of its values in unique indexes the writer has reserved, from feature level 17 on.</summary>
    public ReadOnlyMemory<byte> Reserved { get; init; }

    /// <summary>The <see cref="States.ErasureFence"/> that an import has read, from feature level 18 on.</summary>
    public ulong? ErasureFence { get; init; }

    /// <summary>XXH64 of a payload.</summary>
    public static ulong ChecksumOf(ReadOnlySpan<byte> payload) => XxHash64.HashToUInt64(payload);

    /// <summary>A write of a payload, with its checksum.</summary>
    public static GrainCommand Write(
        StateLocation at,
        OperationId operation,
        WritePrecondition expectation,
        ReadOnlyMemory<byte> payload
    ) => new(GrainCommandKind.Write, at, operation, expectation, ChecksumOf(payload.Span), payload);

    /// <summary>Encodes the command.</summary>
    public byte[] Encode()
    {
        var operations = Precondition.Operations;
        var indexKeys = KeepsIndexKeys || !IndexKeys.IsEmpty ? CommandParts.HeaderSize + IndexKeys.Length : 0;
        var parts = indexKeys + (Fence == 0 ? 0 : CommandParts.HeaderSize + sizeof(ulong));
        parts += Base is null ? 0 : CommandParts.HeaderSize + PatchBasePart.Size;
        parts += Reserved.IsEmpty ? 0 : CommandParts.HeaderSize + Reserved.Length;
        parts += ErasureFence is null ? 0 : CommandParts.HeaderSize + sizeof(ulong);
        var hasParts = Groups == 0 || parts > 0;
        var size =
            FixedSize
            + parts
            + (Precondition.Version is null ? 0 : RecordVersion.Size)
            + (operations.Length * OperationId.Size)
            + Key.Length
            + (Kind is GrainCommandKind.Write ? sizeof(ulong) + Payload.Length : 0);
        var bytes = new byte[size];
        var writer = new ByteWriter(bytes);
        writer.Byte(hasParts ? FormatWithParts : Format);
        writer.Byte((byte)Kind);
        writer.UInt16(Slot);
        writer.UInt16(hasParts ? checked((ushort)parts) : Groups);
        writer.Operation(Operation);
        writer.Byte(
            (byte)(
                (Precondition.AcceptsAbsence ? AbsenceFlag : 0)
                | (Precondition.Version is null ? 0 : VersionFlag)
                | (operations.Length << OperationsShift)
            )
        );
        if (Precondition.Version is { } version)
        {
            writer.Version(version);
        }

        foreach (var operation in operations)
        {
            writer.Operation(operation);
        }

        writer.Bytes(Key.Span);
        Base?.Write(ref writer);
        if (Fence != 0)
        {
            writer.Byte(CommandParts.Fence);
            writer.UInt16(sizeof(ulong));
            writer.UInt64(Fence);
        }

        if (ErasureFence is { } erasureFence)
        {
            writer.Byte(CommandParts.ErasureFence);
            writer.UInt16(sizeof(ulong));
            writer.UInt64(erasureFence);
        }

        CommandParts.Write(ref writer, CommandParts.Reserved, Reserved.Span);
        if (indexKeys > 0)
        {
            writer.Byte(KeepsIndexKeys ? CommandParts.KeepIndexKeys : CommandParts.IndexKeys);
            writer.UInt16((ushort)IndexKeys.Length);
            writer.Rest(IndexKeys.Span);
        }

        if (Kind is GrainCommandKind.Write)
        {
            writer.UInt64(Checksum);
            writer.Rest(Payload.Span);
        }

        return bytes;
    }

    /// <summary>
    /// Decodes a command; key and payload are slices of <paramref name="bytes"/>. False if it is not one.
    /// </summary>
    /// <exception cref="NotSupportedException">A required part is unknown to this release.</exception>
    public static bool TryDecode(ReadOnlyMemory<byte> bytes, out GrainCommand command)
    {
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        var kind = (GrainCommandKind)reader.Byte();
        var slot = reader.UInt16();
        var groups = reader.UInt16();
        var operation = reader.Operation();
        var expectation = ReadExpectation(ref reader);
        var key = reader.Bytes();
        var parts = ReadOnlyMemory<byte>.Empty;
        if (format == FormatWithParts)
        {
            parts = reader.Bytes(groups);
            groups = 0;
        }

        var isWrite = kind is GrainCommandKind.Write;
        var checksum = isWrite ? reader.UInt64() : 0;
        var payload = isWrite ? reader.Rest() : default;
        command = new GrainCommand(kind, slot, groups, operation, expectation, key, checksum, payload);
        return reader.IsAtEnd
            && (format == FormatWithParts ? CommandParts.TryRead(parts, ref command) : format == Format && groups > 0)
            && kind is >= GrainCommandKind.Write and <= GrainCommandKind.Delete
            && slot < SlotMap.Count
            && groups <= SlotMap.Count
            && !key.IsEmpty
            && (!isWrite || checksum == ChecksumOf(payload.Span));
    }

    /// <summary>The key of a command, without any check of the rest; empty if the bytes have none.</summary>
    public static ReadOnlyMemory<byte> KeyOf(ReadOnlyMemory<byte> bytes) => ConditionOf(bytes).Key;

    /// <summary>The key, the expectation and the base of a command, without any check of the rest.</summary>
    public static (ReadOnlyMemory<byte> Key, WritePrecondition Precondition, PatchBasePart? Base) ConditionOf(
        ReadOnlyMemory<byte> bytes
    )
    {
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        _ = reader.Byte();
        _ = reader.UInt16();
        var parts = reader.UInt16();
        _ = reader.Operation();
        var expectation = ReadExpectation(ref reader);
        return (
            reader.Bytes(),
            expectation,
            format == FormatWithParts ? CommandParts.FindBase(reader.Bytes(parts)) : null
        );
    }

    private static WritePrecondition ReadExpectation(ref ByteReader reader)
    {
        var flags = reader.Byte();
        RecordVersion? version = (flags & VersionFlag) != 0 ? reader.Version() : null;
        Span<OperationId> operations = stackalloc OperationId[flags >> OperationsShift];
        foreach (ref var operation in operations)
        {
            operation = reader.Operation();
        }

        return new WritePrecondition((flags & AbsenceFlag) != 0, version, [.. operations]);
    }
}
