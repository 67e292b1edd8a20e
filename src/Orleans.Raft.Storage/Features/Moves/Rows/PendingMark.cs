using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Moves;

/// <summary>What a <see cref="PendingMark"/> says about a state's row in the other storage. The numbers are stored.</summary>
internal enum MarkKind : byte
{
    /// <summary>The state is not pending.</summary>
    None = 0,

    /// <summary>The mirror may replace any row.</summary>
    Any = 1,

    /// <summary>The state does not exist there.</summary>
    Absent = 2,

    /// <summary>The row has the ETag whose hash is the mark's value.</summary>
    ETag = 3,

    /// <summary>A mirror may be writing the row. The value identifies its attempt.</summary>
    Claimed = 4,
}

/// <summary>
/// The value of a pending state's row: kind (1) and value (8). It says what the move has last read or written in the other
/// storage, so that the mirror does not overwrite another writer's row (docs/internals/safety.md#move-checks). The mirror
/// replaces it by a claim before it writes, since a write may succeed without its acknowledgement.
/// </summary>
internal readonly record struct PendingMark(MarkKind Kind, ulong Value = 0)
{
    public const int Size = 1 + sizeof(ulong);

    public static PendingMark Any => new(MarkKind.Any);

    /// <summary>What the other storage has for a state that is not pending.</summary>
    public static PendingMark Of(MoveGate gate, GrainRecord? stored, MirroredVersion? mirrored) =>
        stored is not { Exists: true } record ? new(MarkKind.Absent)
        : mirrored is { } known && known.Version == record.Version ? new(MarkKind.ETag, known.OtherETag)
        : gate.Stage is MoveStage.Copying && MoveETags.IsCopy(record.Operation)
            ? new(MarkKind.ETag, record.Operation.Process)
        : Any;

    /// <summary>Storages differ in the ETags of cleared states, so only their absence counts.</summary>
    public static PendingMark Of(OtherState row) =>
        row.Exists ? new(MarkKind.ETag, MoveETags.HashOf(row.ETag)) : new(MarkKind.Absent);

    /// <summary>Decodes a mark. Missing bytes count as zeros.</summary>
    public static PendingMark Decode(ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        return new((MarkKind)reader.Byte(), reader.UInt64());
    }

    public bool Admits(OtherState row) => Kind is not (MarkKind.Absent or MarkKind.ETag) || this == Of(row);

    public byte[] Encode()
    {
        var bytes = new byte[Size];
        var writer = new ByteWriter(bytes);
        writer.Byte((byte)Kind);
        writer.UInt64(Value);
        return bytes;
    }
}
