using System.IO.Hashing;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>What a writer needs of a stored base to make patches to it.</summary>
internal sealed class KnownPatchBase
{
    private readonly XxHash64 _hash = new();

    /// <summary>Takes the base from a whole payload. No other code may change <paramref name="plain"/>.</summary>
    public KnownPatchBase(ulong id, ReadOnlyMemory<byte> payload, byte[] plain)
    {
        var block = PackedBlock.FirstOf(payload);
        _hash.Append(block);
        Id = id;
        StoredBytes = block.Length;
        Plain = plain;
    }

    public ulong Id { get; }

    public int StoredBytes { get; }

    public byte[] Plain { get; }

    /// <summary>The part of a command whose payload follows this base.</summary>
    public PatchBasePart PartFor(ReadOnlySpan<byte> rest)
    {
        var hash = _hash.Clone();
        hash.Append(rest);
        return new(IsNew: false, Id, StoredBytes, hash.GetCurrentHashAsUInt64());
    }
}

/// <summary>What a silo remembers of a large state from one read or write to the next write.</summary>
/// <param name="Base">The base of its record; null if it has none.</param>
/// <param name="Spent">The bytes of all patches to that base.</param>
/// <param name="Failures">The bases in a row that no patch has used.</param>
/// <param name="Pause">The writes that are left before another base is tried.</param>
internal sealed record PatchHistory(KnownPatchBase? Base, int Spent = 0, int Failures = 0, int Pause = 0)
{
    /// <summary>The version of that record.</summary>
    public RecordVersion Version { get; init; }
}
