using System.Buffers.Binary;
using Orleans.Raft.Core;

namespace Orleans.Raft.Wire;

/// <summary>
/// Core's values as protocol buffers (<c>raft.proto</c>), for channels.
/// <para>
/// Writing follows etcd's marshaller to the byte: numbers, truth and nested values are written even when they are 0 or
/// empty, empty payloads and absent snapshots are not. Reading takes any protocol buffers encoding of the schema but a
/// nested single value given twice. Payloads that are read are slices of the input: keeping one keeps the input.
/// </para>
/// <para>
/// Reading throws nothing but <see cref="WireFormatException"/>, and allocates no more than a fixed multiple of the
/// input's length. Writing refuses negative numbers with <see cref="ArgumentOutOfRangeException"/> before the first
/// byte.
/// </para>
/// </summary>
internal static partial class RaftCodec
{
    // Fields of raft.proto, by message.
    private const int EntryTypeField = 1;
    private const int EntryTermField = 2;
    private const int EntryIndexField = 3;
    private const int EntryDataField = 4;

    private const int TypeField = 1;
    private const int ToField = 2;
    private const int FromField = 3;
    private const int TermField = 4;
    private const int LogTermField = 5;
    private const int IndexField = 6;
    private const int EntriesField = 7;
    private const int CommitField = 8;
    private const int SnapshotField = 9;
    private const int RejectField = 10;
    private const int RejectHintField = 11;
    private const int MessageContextField = 12;
    private const int VoteField = 13;
    private const int ResponsesField = 14;
    private const int PromiseField = 100;
    private const int ContextBytes = sizeof(long);

    /// <summary>Context of votes of a leadership transfer, as etcd spells it.</summary>
    private static ReadOnlySpan<byte> CampaignTransfer => "CampaignTransfer"u8;

    /// <summary>
    /// True when bytes begin and end as <see cref="WriteMessage"/> writes an answer to an append that is no rejection.
    /// </summary>
    public static bool IsAcknowledgement(ReadOnlySpan<byte> bytes) =>
        bytes is [TypeField << 3, (byte)MessageType.MsgAppResp, .., RejectField << 3, 0, RejectHintField << 3, 0];

    /// <summary>Encoded length of an entry: what size limits of messages, reads and queues count.</summary>
    public static int EntrySize(in Entry entry) => WireWriter.Size(entry, WriteEntry);

    /// <summary>Writes an entry.</summary>
    /// <returns>Number of bytes written, equal to <see cref="EntrySize"/>.</returns>
    public static int Write(in Entry entry, Span<byte> output) => WireWriter.Write(entry, WriteEntry, output);

    /// <summary>Encoded length of a message.</summary>
    public static int Size(Message message) => WireWriter.Size(message, WriteMessage);

    /// <summary>Writes a message.</summary>
    /// <returns>Number of bytes written, equal to its size.</returns>
    public static int Write(Message message, Span<byte> output) => WireWriter.Write(message, WriteMessage, output);

    /// <summary>Writes the fields of a message.</summary>
    public static void WriteMessage(ref WireWriter writer, in Message message)
    {
        writer.Number(TypeField, (long)message.Type);
        writer.Number(ToField, message.To.Value);
        writer.Number(FromField, message.From.Value);
        writer.Number(TermField, message.Term);
        writer.Number(LogTermField, message.LogTerm);
        writer.Number(IndexField, message.Index);
        var entries = message.Entries;
        for (var i = 0; i < entries.Count; i++)
        {
            writer.Nested(EntriesField, entries[i], WriteEntry);
        }

        writer.Number(CommitField, message.Commit);
        if (message.Snapshot is { } snapshot)
        {
            writer.Bytes(SnapshotField, Encode(snapshot));
        }

        writer.Number(RejectField, message.Reject ? 1 : 0);
        writer.Number(RejectHintField, message.RejectHint);
        WriteContext(ref writer, message);
        writer.OptionalNumber(VoteField, message.Vote.Value);
        var responses = message.Responses;
        for (var i = 0; i < responses.Count; i++)
        {
            writer.Nested(ResponsesField, responses[i], WriteMessage);
        }

        writer.OptionalNumber(PromiseField, message.Promise.Ticks);
    }

    private static void WriteContext(ref WireWriter writer, Message message)
    {
        if (message.IsCampaignTransfer)
        {
            writer.Bytes(MessageContextField, CampaignTransfer);
        }
        else if (message.Context != 0)
        {
            Span<byte> context = stackalloc byte[ContextBytes];
            BinaryPrimitives.WriteInt64LittleEndian(context, message.Context);
            writer.Bytes(MessageContextField, context);
        }
    }

    private static void WriteEntry(ref WireWriter writer, in Entry entry)
    {
        writer.Number(EntryTypeField, (long)entry.Type);
        writer.Number(EntryTermField, entry.Term);
        writer.Number(EntryIndexField, entry.Index);
        if (entry.Data.Length > 0)
        {
            writer.Bytes(EntryDataField, entry.Data.Span);
        }
    }
}
