using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Migration;

/// <summary>What a group does with its states during a move. The numbers are stored.</summary>
internal enum MoveStage : byte
{
    /// <summary>No move concerns the group.</summary>
    Open = 0,

    /// <summary>As <see cref="Mirroring"/>, and a state without a record is refused until it has been copied.</summary>
    Copying = 1,

    /// <summary>Each change leaves its state pending, and a clear always leaves a record.</summary>
    Mirroring = 2,

    /// <summary>All states are refused, and the pending ones are still being mirrored.</summary>
    Closed = 3,

    /// <summary>All states are refused, and their records may be deleted.</summary>
    Discarding = 4,
}

/// <summary>The row by which a group knows the stage of a move: stage (1), epoch (8) and first epoch (8).</summary>
/// <param name="Stage">What the group does.</param>
/// <param name="Epoch">That of the move state in the catalog. A group never returns to a lower one.</param>
/// <param name="FirstEpoch">The epoch with which the move began.</param>
internal readonly record struct MoveGate(MoveStage Stage, ulong Epoch, ulong FirstEpoch)
{
    public const int Size = 1 + (2 * sizeof(ulong));

    private const byte Watched = 0x80;

    /// <summary>Whether pending states record what the other storage must have. It is the stage's highest bit.</summary>
    public bool IsWatched { get; init; }

    public bool IsServing => Stage is not (MoveStage.Closed or MoveStage.Discarding);

    /// <summary>Decodes the row. No bytes stand for a group that has never taken part in a move.</summary>
    public static MoveGate Decode(ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        var first = reader.Byte();
        return new((MoveStage)(first & ~Watched), reader.UInt64(), reader.UInt64()) { IsWatched = first >= Watched };
    }

    public bool Refuses(in GrainRecord? record) => !IsServing || (Stage is MoveStage.Copying && record is null);

    public byte[] Encode()
    {
        var bytes = new byte[Size];
        var writer = new ByteWriter(bytes);
        writer.Byte((byte)((byte)Stage | (IsWatched ? Watched : 0)));
        writer.UInt64(Epoch);
        writer.UInt64(FirstEpoch);
        return bytes;
    }
}
