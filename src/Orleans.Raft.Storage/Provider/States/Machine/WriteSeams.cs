using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.States;

/// <summary>Decides whether the group serves a state at all, which another storage may have instead.</summary>
internal interface IStateGate
{
    /// <summary>Whether a state is moving. Each command for it then reads its record, and must pass <see cref="Admits"/>.</summary>
    bool IsMoving(IScannedRows rows, ReadOnlySpan<byte> key);

    /// <summary>Whether the group takes a write of such a state.</summary>
    bool Admits(in StateWrite write);

    /// <summary>Finds a state's record for a query; false if the group may not serve the state.</summary>
    bool TryFind(GenerationRows rows, ReadOnlyMemory<byte> key, out GrainRecord? record);
}

/// <summary>Why a write is refused, and the <see cref="GrainAnswer.Fence"/> that its sender is told.</summary>
internal readonly record struct WriteRefusal(GrainResult Result, ulong Fence = 0);

/// <summary>A feature's condition for a write whose ETag matches.</summary>
internal interface IWriteCheck
{
    /// <summary>Null if the write may commit, although a later check may still refuse it.</summary>
    WriteRefusal? Check(in StateWrite write);
}

/// <summary>A feature's rows that change atomically with a state.</summary>
internal interface IWriteEffect
{
    /// <summary>Changes them for a write that has passed all checks, before its record is replaced.</summary>
    void Commit(ref StateWrite write);
}

/// <summary>A check and an effect that a handler adds to a single write.</summary>
internal interface IWriteExtension : IWriteCheck, IWriteEffect
{
    /// <summary>Whether they need <see cref="StateWrite.Stored"/>, also if the command has a hint.</summary>
    bool NeedsRecord { get; }
}
