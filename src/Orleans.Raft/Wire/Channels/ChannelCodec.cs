using System.Buffers;
using System.Text;

namespace Orleans.Raft.Wire;

/// <summary>
/// Batches of a channel as protocol buffers (<c>channels.proto</c>). Writing leaves out what is 0, as version 3 of the
/// language does. The same contract as <see cref="RaftCodec"/>: reading throws nothing but
/// <see cref="WireFormatException"/>.
/// </summary>
internal static partial class ChannelCodec
{
    /// <summary>
    /// The version that this code writes, and the only one that it reads. With version 1 every batch was answered.
    /// </summary>
    public const int ProtocolVersion = 2;

    private const int GuidBytes = 16;
    private const int MaxNameBytes = 1024;
    private const int ItemsField = 10;

    /// <summary>Encoded length of an item within a batch: what a channel's byte window counts.</summary>
    public static int Size(in ChannelHeader header, in ChannelItem item) =>
        WireWriter.BytesFieldSize(ContentSize(header, item));

    /// <summary>Encodes a batch.</summary>
    public static byte[] Encode(in ChannelHeader header, ReadOnlySpan<ChannelItem> items)
    {
        var size = Size(header);
        foreach (ref readonly var item in items)
        {
            size += Size(header, item);
        }

        var bytes = new byte[size];
        var writer = new WireWriter(bytes);
        Write(ref writer, header);
        foreach (ref readonly var item in items)
        {
            Write(ref writer, header, item);
        }

        return bytes;
    }

    private static int Size(in ChannelHeader header) =>
        NumberSize(header.ProtocolVersion)
        + GuidSize(header.ClusterIncarnation)
        + TextSize(header.FromSilo)
        + GuidSize(header.FromStore)
        + NumberSize(header.FromOpenCounter)
        + GuidSize(header.ToStore)
        + NumberSize(header.ToOpenCounter)
        + NumberSize(header.Session)
        + NumberSize(header.Sequence)
        + TextSize(header.FromAddress)
        + GuidSize(header.FromProcess)
        + NumberSize(header.FromIntroduced + 1 ?? 0)
        + NumberSize(header.Receipt.Session)
        + NumberSize(header.Receipt.Sequence)
        + FarNumberSize(16, header.Receipt.Missing)
        + FarNumberSize(17, header.Receipt.Part)
        + FarNumberSize(18, header.Part)
        + FarNumberSize(19, header.WantsReceipt ? 1 : 0)
        + FarNumberSize(20, header.FromPhase);

    private static void Write(ref WireWriter writer, in ChannelHeader header)
    {
        writer.OptionalNumber(1, header.ProtocolVersion);
        writer.OptionalIdentity(2, header.ClusterIncarnation);
        writer.OptionalText(3, header.FromSilo);
        writer.OptionalIdentity(4, header.FromStore);
        writer.OptionalNumber(5, header.FromOpenCounter);
        writer.OptionalIdentity(6, header.ToStore);
        writer.OptionalNumber(7, header.ToOpenCounter);
        writer.OptionalNumber(8, header.Session);
        writer.OptionalNumber(9, header.Sequence);
        writer.OptionalText(11, header.FromAddress);
        writer.OptionalIdentity(12, header.FromProcess);
        writer.OptionalNumber(13, header.FromIntroduced + 1 ?? 0);
        writer.OptionalNumber(14, header.Receipt.Session);
        writer.OptionalNumber(15, header.Receipt.Sequence);
        FarNumber(ref writer, 16, header.Receipt.Missing);
        FarNumber(ref writer, 17, header.Receipt.Part);
        FarNumber(ref writer, 18, header.Part);
        FarNumber(ref writer, 19, header.WantsReceipt ? 1 : 0);
        FarNumber(ref writer, 20, header.FromPhase);
    }

    private static int ContentSize(in ChannelHeader header, in ChannelItem item) =>
        TextSize(item.GroupName)
        + NumberSize(item.GroupIndex)
        + NumberSize(item.GroupIncarnation)
        + NumberSize(item.From.Value)
        + NumberSize(item.To.Value)
        + IncarnationFieldSize(item.FromIncarnation, header.FromStore, header.FromOpenCounter)
        + IncarnationFieldSize(item.ToIncarnation, header.ToStore, header.ToOpenCounter)
        + NumberSize((long)item.Kind)
        + WireWriter.BytesFieldSize(
            item is { Kind: ChannelItemKind.Message, Message: { } message } ? RaftCodec.Size(message) : item.Body.Length
        );

    private static void Write(ref WireWriter writer, in ChannelHeader header, in ChannelItem item)
    {
        writer.Length(ItemsField, ContentSize(header, item));
        writer.OptionalText(1, item.GroupName);
        writer.OptionalNumber(2, item.GroupIndex);
        writer.OptionalNumber(3, item.GroupIncarnation);
        writer.OptionalNumber(4, item.From.Value);
        writer.OptionalNumber(5, item.To.Value);
        Incarnation(ref writer, 6, item.FromIncarnation, header.FromStore, header.FromOpenCounter);
        Incarnation(ref writer, 7, item.ToIncarnation, header.ToStore, header.ToOpenCounter);
        if (item.Kind != ChannelItemKind.Message)
        {
            writer.Number(9, (long)item.Kind);
            writer.Bytes(10, item.Body.Span);
            return;
        }

        if (item.Message is not { } message)
        {
            writer.Bytes(8, item.Body.Span);
            return;
        }

        var size = RaftCodec.Size(message);
        writer.Length(8, size);
        RaftCodec.Write(message, writer.Reserve(size));
    }

    private static int IncarnationFieldSize(in ReplicaIncarnation incarnation, Guid store, long openCounter) =>
        incarnation == default ? 0 : WireWriter.BytesFieldSize(IncarnationSize(incarnation, store, openCounter));

    // An incarnation in the silo's present one names only its activation: nearly all do, and there are many items in a
    // batch.
    private static int IncarnationSize(in ReplicaIncarnation incarnation, Guid store, long openCounter)
    {
        if (incarnation.Store == default)
        {
            throw new ArgumentException(
                $"Incarnation {incarnation} has no store, so the reader would take it for one in the batch's store.",
                nameof(incarnation)
            );
        }

        return (
                IsOf(incarnation, store, openCounter)
                    ? 0
                    : GuidSize(incarnation.Store) + NumberSize(incarnation.OpenCounter)
            ) + NumberSize(incarnation.Activation);
    }

    // An unknown incarnation is left out altogether, which differs from an empty one.
    private static void Incarnation(
        ref WireWriter writer,
        int field,
        in ReplicaIncarnation incarnation,
        Guid store,
        long openCounter
    )
    {
        if (incarnation == default)
        {
            return;
        }

        writer.Length(field, IncarnationSize(incarnation, store, openCounter));
        if (!IsOf(incarnation, store, openCounter))
        {
            writer.OptionalIdentity(1, incarnation.Store);
            writer.OptionalNumber(2, incarnation.OpenCounter);
        }

        writer.OptionalNumber(3, incarnation.Activation);
    }

    private static bool IsOf(in ReplicaIncarnation incarnation, Guid store, long openCounter) =>
        incarnation.Store == store && incarnation.OpenCounter == openCounter;

    private static int NumberSize(long value) => value == 0 ? 0 : WireWriter.NumberFieldSize(value);

    private static int FarNumberSize(int field, long value) =>
        value == 0 ? 0 : WireWriter.FarNumberFieldSize(field, value);

    private static int GuidSize(Guid id) => id == default ? 0 : WireWriter.BytesFieldSize(GuidBytes);

    private static int TextSize(string? text) =>
        string.IsNullOrEmpty(text) ? 0 : WireWriter.BytesFieldSize(Encoding.UTF8.GetByteCount(text));

    private static void FarNumber(ref WireWriter writer, int field, long value)
    {
        if (value != 0)
        {
            writer.FarNumber(field, value);
        }
    }
}
