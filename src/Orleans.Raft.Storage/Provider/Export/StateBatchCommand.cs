using Orleans.Raft.Replication;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Many writes of a restore in one command (docs/safety/backups.md#batches).</summary>
/// <remarks>
/// Each command costs a request, a place in its session and a stored answer, which is more than a small state costs. So
/// a batch is a tag followed by ordinary writes (4 + n each). The group decides each as if it had come alone. It
/// answers with the tag and one byte for each, which is 1 if the group now has that state.
/// </remarks>
internal sealed class StateBatchCommand(WriteDecider writes) : IMessageHandler
{
    /// <summary>Fits every message, and keeps a replica busy for only a moment.</summary>
    public const int MaxBytes = 64 << 10;

    private const byte Tag = StoredTags.StateMessageTags.Batch;

    // Each write gets a version of its own: its place in the batch goes above the bits that count an entry's commands.
    // No write is shorter than 40 bytes, so the places fit.
    private const int OffsetBits = 20;

    /// <summary>What an encoded write counts towards <see cref="MaxBytes"/>.</summary>
    public static int SizeOf(byte[] write) => sizeof(int) + write.Length;

    /// <summary>Writes a batch, which has one byte more than its writes count.</summary>
    public static void Encode(IReadOnlyList<byte[]> encoded, Span<byte> into)
    {
        var writer = new ByteWriter(into);
        writer.Byte(Tag);
        foreach (var write in encoded)
        {
            writer.Bytes(write);
        }
    }

    /// <summary>Whether an answer says that the group has the state at a place of the batch.</summary>
    public static bool IsStored(ReadOnlyMemory<byte> answer, int place) =>
        answer.Span is [Tag, ..] && place + 1 < answer.Length && answer.Span[place + 1] == 1;

    public byte[] Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
    {
        rows.MarkBulk();
        List<byte> answer = [Tag];
        for (var (reader, place) = (new ByteReader(command[1..]), 0); !reader.IsAtEnd && !reader.IsBroken; place++)
        {
            var own = position with { Offset = position.Offset | (place << OffsetBits) };
            var isStored =
                GrainCommand.TryDecode(reader.Bytes(), out var write) && Has(writes.Decide(rows, own, write), write);
            answer.Add(isStored ? (byte)1 : (byte)0);
        }

        return [.. answer];
    }

    // By the checksum, because only some replicas may have a payload that is in a backing storage.
    private static bool Has(in GrainAnswer answer, in GrainCommand write) =>
        answer is { Result: GrainResult.Written or GrainResult.Conflict, Record: { Exists: true } stored }
        && stored.Checksum == write.Checksum;
}
