using System.Buffers.Binary;
using Google.Protobuf;

namespace Orleans.Raft.Wire;

/// <summary>Frames the messages of <c>splits.proto</c>.</summary>
internal static class SplitCodec
{
    private const byte Prefix = StoredTags.GroupMessageTags.Split;
    private const byte LabelPrefix = StoredTags.GroupMessageTags.LabeledPage;
    private const int LabelSize = 1 + (2 * sizeof(ushort));

    /// <summary>The query for a group's slots and progress.</summary>
    public static ReadOnlyMemory<byte> Status { get; } = Encode(new SplitQuery());

    /// <summary>Whether bytes are a message of a split.</summary>
    public static bool IsMessage(ReadOnlyMemory<byte> bytes) => bytes.Span is [Prefix, ..];

    /// <summary>Encodes a message.</summary>
    public static byte[] Encode(IMessage message) => PrefixedMessages.Encode(Prefix, message);

    /// <summary>Decodes a message; null if the bytes are none.</summary>
    public static T? TryRead<T>(MessageParser<T> parser, ReadOnlyMemory<byte> bytes)
        where T : class, IMessage<T> => PrefixedMessages.TryRead(Prefix, parser, bytes);

    /// <summary>Decodes an answer.</summary>
    /// <exception cref="WireFormatException">The group's state machine knows no splits.</exception>
    public static SplitAnswer ReadAnswer(ReadOnlyMemory<byte> bytes) =>
        TryRead(SplitAnswer.Parser, bytes) is { Progress: not null } answer
            ? answer
            : throw SchemaBytes.Unexpected("the state of a split", "another answer");

    /// <summary>
    /// Puts the slots that a page of a listing or an export covers before it. Only groups that have been split do so,
    /// and a reader that does not expect it fails instead of missing rows.
    /// </summary>
    public static byte[] Label(SlotRange? slots, ReadOnlySpan<byte> page)
    {
        var bytes = new byte[LabelSize + page.Length];
        bytes[0] = LabelPrefix;
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(1), slots?.First ?? 0);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(3), (ushort)(slots?.Count ?? 0));
        page.CopyTo(bytes.AsSpan(LabelSize));
        return bytes;
    }

    /// <summary>Takes the label off a page; false if it has none. The slots are null if the group owns none.</summary>
    public static bool TryUnlabel(ref ReadOnlyMemory<byte> page, out SlotRange? slots)
    {
        slots = null;
        if (page.Length < LabelSize || page.Span[0] != LabelPrefix)
        {
            return false;
        }

        var first = BinaryPrimitives.ReadUInt16LittleEndian(page.Span[1..]);
        var count = BinaryPrimitives.ReadUInt16LittleEndian(page.Span[3..]);
        slots = count == 0 ? null : SlotRange.Of(first, first + count - 1);
        page = page[LabelSize..];
        return true;
    }
}

/// <content>What follows from an answer.</content>
internal sealed partial class SplitAnswer
{
    /// <summary>The group is the target of a split, and has not taken its slots over.</summary>
    public bool IsPending => Count == 0;

    /// <summary>Whether the group owns a slot.</summary>
    public bool Owns(int slot) => slot >= First && slot < First + Count;
}
