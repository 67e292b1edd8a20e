using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Migration;

/// <summary>What a <see cref="ExpectedVersion"/> says about a state's row in the other storage. The numbers are stored.</summary>
internal enum ExpectedVersionKind : byte
{
    /// <summary>The state is not pending.</summary>
    None = 0,

    /// <summary>The mirror may replace any row.</summary>
    Any = 1,

    /// <summary>The state does not exist there.</summary>
    Absent = 2,

    /// <summary>The row has the ETag whose hash is the value.</summary>
    ETag = 3,

    /// <summary>A mirror may be writing the row. The value identifies its attempt.</summary>
    Reserved = 4,
}

/// <summary>
/// The value of a pending state's row: kind (1) and value (8). It says what the move has last read or written in the other
/// storage, so that the mirror does not overwrite another writer's row (docs/safety/moves.md#move-checks). The mirror
/// replaces it by a reservation before it writes, since a write may succeed without its acknowledgement.
/// </summary>
internal readonly record struct ExpectedVersion(ExpectedVersionKind Kind, ulong Value = 0)
{
    public const int Size = 1 + sizeof(ulong);

    public static ExpectedVersion Any => new(ExpectedVersionKind.Any);

    /// <summary>What the other storage has for a state that is not pending.</summary>
    public static ExpectedVersion Of(MoveGate gate, GrainRecord? stored, MirroredVersion? mirrored)
    {
        if (stored is not { Exists: true } record)
        {
            return new(ExpectedVersionKind.Absent);
        }

        if (mirrored is { } known && known.Version == record.Version)
        {
            return new(ExpectedVersionKind.ETag, known.OtherETag);
        }

        if (gate.Stage is MoveStage.Copying && MoveETags.IsCopy(record.Operation))
        {
            return new(ExpectedVersionKind.ETag, record.Operation.Process);
        }

        return Any;
    }

    /// <summary>Storages differ in the ETags of cleared states, so only their absence counts.</summary>
    public static ExpectedVersion Of(NonRaftState row) =>
        row.Exists ? new(ExpectedVersionKind.ETag, MoveETags.HashOf(row.ETag)) : new(ExpectedVersionKind.Absent);

    /// <summary>Decodes an expected version. Missing bytes count as zeros.</summary>
    public static ExpectedVersion Decode(ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        return new((ExpectedVersionKind)reader.Byte(), reader.UInt64());
    }

    public bool Admits(NonRaftState row) =>
        Kind is not (ExpectedVersionKind.Absent or ExpectedVersionKind.ETag) || this == Of(row);

    public byte[] Encode()
    {
        var bytes = new byte[Size];
        var writer = new ByteWriter(bytes);
        writer.Byte((byte)Kind);
        writer.UInt64(Value);
        return bytes;
    }
}
