using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>What a group keeps of one grain state.</summary>
/// <param name="Version">Which write made it.</param>
/// <param name="Operation">The storage operation that made that write.</param>
/// <param name="Exists">False for a cleared state, whose ETag is kept.</param>
/// <param name="Checksum">Of the payload, made where the state was serialized and checked where it is read.</param>
/// <param name="Payload">The serialized state or its <see cref="Envelope"/>; empty when cleared.</param>
internal readonly record struct GrainRecord(
    RecordVersion Version,
    OperationId Operation,
    bool Exists,
    ulong Checksum,
    ReadOnlyMemory<byte> Payload
)
{
    /// <summary>The state's <see cref="StateIndexKeys"/>; empty if no index covers it.</summary>
    public ReadOnlyMemory<byte> IndexKeys { get; init; }

    /// <summary>The id of its <see cref="BaseRow"/>; 0 if it has none.</summary>
    public ulong BaseId { get; init; }

    /// <summary>The bytes that the payload lacks until it is joined with that row.</summary>
    public int BaseBytes { get; init; }

    /// <summary>
    /// Whether it is a tombstone that was only written to change the version of a state without a value
    /// (docs/safety/data.md#placeholders).
    /// </summary>
    public bool IsPlaceholder => !Exists && Operation.Serializer == SerializerId.Placeholder;

    /// <summary>Which serializer wrote the state.</summary>
    public SerializerId Serializer => Trailer?.Serializer ?? Operation.Serializer;

    /// <summary>The length of the state as it was serialized.</summary>
    public int StateBytes => Trailer?.Length ?? Payload.Length;

    /// <summary>What it counts for in a page, which must be bounded both on its way and once it is unpacked.</summary>
    public int PageBytes => Math.Max(StateBytes, BaseBytes + Payload.Length);

    /// <summary>True if the state exists and this record holds its payload, with a matching checksum.</summary>
    public bool IsComplete => Exists && GrainCommand.ChecksumOf(Payload.Span) == Checksum;

    /// <summary>Describes what is wrong with the payload; null if it matches the checksum.</summary>
    public string? Damage
    {
        get
        {
            var found = GrainCommand.ChecksumOf(Payload.Span);
            if (found == Checksum)
            {
                return null;
            }

            if (Payload.IsEmpty)
            {
                return "its payload is in the storage that BackingStorageName named when it was written."
                    + " Set it again; nothing is lost";
            }

            return $"checksum {Checksum:x16} expected, {found:x16} found. The answering replica's copy, or what carried it here, "
                + "is damaged";
        }
    }

    private (SerializerId Serializer, int Length, ulong Checksum)? Trailer =>
        Operation.Serializer.IsPacked ? Envelope.TrailerOf(Payload) : null;

    /// <summary>Checks the payload and unpacks it. Returns what is wrong with it, or else null.</summary>
    public string? Open(out UnpackedState state)
    {
        if (Damage is { } damage)
        {
            state = default;
            return damage;
        }

        var opened = Operation.Serializer.IsPacked
            ? Envelope.TryOpen(Payload)
            : new UnpackedState(Operation.Serializer, Payload);
        state = opened ?? default;
        return opened is null ? "it can't be unpacked. Restore the state from a backup" : null;
    }

    /// <inheritdoc/>
    public override string ToString() => $"{Version} {(Exists ? "exists" : "cleared")} by {Operation}";
}
