using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>What a group keeps of one grain state.</summary>
/// <param name="Version">Which write made it.</param>
/// <param name="Operation">The storage operation that made that write.</param>
/// <param name="Exists">False for a cleared state, whose ETag is kept.</param>
/// <param name="Checksum">Of the payload, made where the state was serialized and checked where it is read.</param>
/// <param name="Payload">The serialized state; empty when cleared.</param>
internal readonly record struct GrainRecord(
    RecordVersion Version,
    OperationId Operation,
    bool Exists,
    ulong Checksum,
    ReadOnlyMemory<byte> Payload
)
{
    /// <summary>The state's <see cref="StateTerms"/>; empty if no index covers it.</summary>
    public ReadOnlyMemory<byte> Terms { get; init; }

    /// <summary>True if the state exists and this record holds its payload, with a matching checksum.</summary>
    public bool IsComplete => Exists && GrainCommand.ChecksumOf(Payload.Span) == Checksum;

    /// <summary>Describes what is wrong with the payload; null if it matches the checksum.</summary>
    public string? Damage =>
        GrainCommand.ChecksumOf(Payload.Span) is var found && found == Checksum ? null
        : Payload.IsEmpty
            ? "its payload is in the storage that BackingStorageName named when it was written."
                + " Set it again; nothing is lost"
        : $"checksum {Checksum:x16} expected, {found:x16} found. The answering replica's copy, or what carried it here, "
            + $"is damaged";

    /// <inheritdoc/>
    public override string ToString() => $"{Version} {(Exists ? "exists" : "cleared")} by {Operation}";
}
