using Orleans.Raft.Replication;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Import;

/// <summary>What a group has done with one write of a batch.</summary>
internal enum BatchResult : byte
{
    /// <summary>It has refused the write, which gets the reason if it is sent alone.</summary>
    Refused = 0,
    Stored = 1,
    Exists = 2,
    Cleared = 3,
}

/// <summary>Many writes of a restore or an import in one command (docs/safety/backups.md#batches).</summary>
/// <remarks>
/// Each command costs a request, a place in its session and a stored answer, which is more than a small state costs. So
/// a batch is a tag followed by ordinary writes (4 + n each). The group decides each as if it had come alone. It
/// answers with the tag and a <see cref="BatchResult"/> for each. A restore is only told whether the group now has that
/// state. The batch of an import has another tag, and is told what the group has found instead.
/// </remarks>
internal sealed class StateBatchCommand(WriteDecider writes) : IMessageHandler
{
    /// <summary>Fits every message, and keeps a replica busy for only a moment.</summary>
    public const int MaxBytes = 64 << 10;

    private const byte Tag = StoredTags.StateMessageTags.Batch;
    private const byte ImportTag = StoredTags.StateMessageTags.ImportBatch;

    // Each write gets a version of its own: its place in the batch goes above the bits that count an entry's commands.
    // No write is shorter than 40 bytes, so the places fit.
    private const int OffsetBits = 20;

    /// <summary>What an encoded write counts towards <see cref="MaxBytes"/>.</summary>
    public static int SizeOf(byte[] write) => sizeof(int) + write.Length;

    /// <summary>Writes a batch, which has one byte more than its writes count.</summary>
    public static void Encode(IReadOnlyList<byte[]> encoded, Span<byte> into, bool isImport = false)
    {
        var writer = new ByteWriter(into);
        writer.Byte(isImport ? ImportTag : Tag);
        foreach (var write in encoded)
        {
            writer.Bytes(write);
        }
    }

    /// <summary>What an answer says of the write at a place of the batch.</summary>
    public static BatchResult ResultOf(ReadOnlyMemory<byte> answer, int place) =>
        answer.Span is [Tag, ..] && place + 1 < answer.Length
            ? (BatchResult)answer.Span[place + 1]
            : BatchResult.Refused;

    public byte[] Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
    {
        var isImport = command.Span[0] == ImportTag;
        if (!isImport)
        {
            rows.MarkBulk();
        }

        List<byte> answer = [Tag];
        for (var (reader, place) = (new ByteReader(command[1..]), 0); !reader.IsAtEnd && !reader.IsBroken; place++)
        {
            var own = position with { Offset = position.Offset | (place << OffsetBits) };
            var isValid = GrainCommand.TryDecode(reader.Bytes(), out var write);
            var decided = isValid ? writes.Decide(rows, own, write) : default;
            if (isImport)
            {
                answer.Add((byte)Found(decided, write));
            }
            else
            {
                answer.Add((byte)(Has(decided, write) ? BatchResult.Stored : default));
            }
        }

        return [.. answer];
    }

    // A batch whose answer was lost is sent again, and finds its own records.
    private static BatchResult Found(in GrainAnswer answer, in GrainCommand write)
    {
        if (answer is not { Result: GrainResult.Written or GrainResult.Conflict, Record: { } stored })
        {
            return BatchResult.Refused;
        }

        if (stored.Operation == write.Operation)
        {
            return BatchResult.Stored;
        }

        return stored.Exists ? BatchResult.Exists : BatchResult.Cleared;
    }

    // By the checksum, because only some replicas may have a payload that is in a backing storage.
    private static bool Has(in GrainAnswer answer, in GrainCommand write) =>
        answer is { Result: GrainResult.Written or GrainResult.Conflict, Record: { Exists: true } stored }
        && stored.Checksum == write.Checksum;
}
