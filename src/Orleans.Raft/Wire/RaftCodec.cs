using System.Buffers.Binary;
using System.Collections.Immutable;
using Google.Protobuf;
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
internal static class RaftCodec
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

    // An entry of etcd's takes six bytes, a response fourteen. Shorter ones would let two bytes of input cost a whole
    // object.
    private const int MinResponseBytes = 4;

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

    /// <summary>Reads an entry; its data is a slice of the input.</summary>
    /// <exception cref="WireFormatException">The bytes are no entry.</exception>
    public static Entry ReadEntry(ReadOnlyMemory<byte> input)
    {
        var reader = new WireReader(input, "Entry");
        var type = 0;
        var term = 0L;
        var index = 0L;
        ReadOnlyMemory<byte> data = default;
        while (reader.Next())
        {
            switch (reader.Field)
            {
                case EntryTypeField:
                    type = reader.Number((int)EntryType.EntryConfChangeV2);
                    break;
                case EntryTermField:
                    term = reader.Number();
                    break;
                case EntryIndexField:
                    index = reader.Number();
                    break;
                case EntryDataField:
                    data = reader.Bytes();
                    break;
            }
        }

        return new Entry(term, index, (EntryType)type, data);
    }

    /// <summary>
    /// Reads a message from another replica. Refuses what only the process itself may say: local kinds, responses to
    /// storage work, and the addresses of the local threads. A peer must not be able to start an election or to
    /// acknowledge a disk's work.
    /// </summary>
    /// <exception cref="WireFormatException">The bytes are no message, or one that no peer may send.</exception>
    public static Message ReadPeerMessage(ReadOnlyMemory<byte> input)
    {
        var message = ReadMessage(input, allowResponses: false);
        if (message.Type.IsLocal() || message.From.IsLocalThread || message.To.IsLocalThread)
        {
            throw new WireFormatException(
                $"Message: {message.Type} from {message.From} to {message.To} is local to a process; no peer may "
                    + $"send it."
            );
        }

        return message;
    }

    /// <summary>Reads any message.</summary>
    /// <exception cref="WireFormatException">The bytes are no message.</exception>
    public static Message ReadMessage(ReadOnlyMemory<byte> input) => ReadMessage(input, allowResponses: true);

    /// <summary>
    /// Encodes a snapshot's position and configuration, by the generated classes: one message of a transfer has them,
    /// and the rows travel beside it.
    /// </summary>
    public static byte[] Encode(Snapshot snapshot) => ToSchema(snapshot).ToByteArray();

    /// <summary>Reads a snapshot. Whether its configuration makes sense is for the caller to judge.</summary>
    /// <exception cref="WireFormatException">The bytes are no snapshot.</exception>
    public static Snapshot ReadSnapshot(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.Snapshot, Snapshot>(input, ToValue);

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

    private static Message ReadMessage(ReadOnlyMemory<byte> input, bool allowResponses)
    {
        var message = new Message();
        var reader = new WireReader(input, "Message");
        Entry[]? entries = null;
        var entryCount = 0;
        ReadOnlyMemory<byte>? snapshot = null;
        while (reader.Next())
        {
            switch (reader.Field)
            {
                case EntriesField:
                    var entry = ReadEntry(reader.Bytes());

                    // One array of the exact length: what is counted has at least two bytes of input each.
                    entries ??= new Entry[1 + reader.Count(EntriesField)];
                    entries[entryCount++] = entry;
                    break;
                case SnapshotField:
                    Once(ref reader, ref snapshot);
                    break;
                case MessageContextField:
                    ReadContext(ref reader, message);
                    break;
                case ResponsesField:
                    ReadResponse(ref reader, message, allowResponses);
                    break;
                default:
                    ReadNumber(ref reader, message);
                    break;
            }
        }

        message.Entries = entries ?? [];

        // Older versions of etcd write an empty snapshot into every message.
        message.Snapshot = snapshot is { } bytes && ReadSnapshot(bytes) is { Id.Index: > 0 } read ? read : null;
        return message;
    }

    private static void ReadNumber(ref WireReader reader, Message message)
    {
        switch (reader.Field)
        {
            case TypeField:
                message.Type = (MessageType)reader.Number((int)MessageType.MsgForgetLeader);
                break;
            case ToField:
                message.To = new ReplicaId(reader.Number());
                break;
            case FromField:
                message.From = new ReplicaId(reader.Number());
                break;
            case TermField:
                message.Term = reader.Number();
                break;
            case LogTermField:
                message.LogTerm = reader.Number();
                break;
            case IndexField:
                message.Index = reader.Number();
                break;
            case CommitField:
                message.Commit = reader.Number();
                break;
            case RejectField:
                message.Reject = reader.Boolean();
                break;
            case RejectHintField:
                message.RejectHint = reader.Number();
                break;
            case VoteField:
                message.Vote = new ReplicaId(reader.Number());
                break;
            case PromiseField:
                message.Promise = TimeSpan.FromTicks(reader.Number());
                break;
        }
    }

    private static void ReadResponse(ref WireReader reader, Message message, bool allowResponses)
    {
        var bytes = reader.Bytes();
        if (!allowResponses || bytes.Length < MinResponseBytes)
        {
            reader.Fail("no response here", "one");
        }

        // A response has no responses of its own, so the depth of nested messages is one.
        message.OwnResponses().Add(ReadMessage(bytes, allowResponses: false));
    }

    private static void ReadContext(ref WireReader reader, Message message)
    {
        var context = reader.Bytes().Span;
        message.IsCampaignTransfer = context.SequenceEqual(CampaignTransfer);
        message.Context = context.Length == ContextBytes ? BinaryPrimitives.ReadInt64LittleEndian(context) : 0;
        if (context.Length is not (0 or ContextBytes) && !message.IsCampaignTransfer)
        {
            reader.Fail("a context of eight bytes, or CampaignTransfer", $"{context.Length} bytes");
        }
    }

    // Protocol buffers would merge two halves of a nested value; no marshaller writes them, and the reader does not
    // guess which half is meant.
    private static void Once(ref WireReader reader, ref ReadOnlyMemory<byte>? value)
    {
        if (value is not null)
        {
            reader.Fail("one nested value", "a second one");
        }

        value = reader.Bytes();
    }

    private static Schema.Snapshot ToSchema(Snapshot snapshot)
    {
        var members = snapshot.ConfState;
        var written = new Schema.Snapshot
        {
            Metadata = new()
            {
                Term = (ulong)snapshot.Id.Term,
                Index = (ulong)snapshot.Id.Index,
                ConfState = new()
                {
                    Voters = { ToSchema(members.Voters) },
                    Learners = { ToSchema(members.Learners) },
                    VotersOutgoing = { ToSchema(members.VotersOutgoing) },
                    LearnersNext = { ToSchema(members.LearnersNext) },
                    AutoLeave = members.AutoLeave,
                },
            },
        };
        if (!snapshot.Data.IsEmpty)
        {
            written.Data = UnsafeByteOperations.UnsafeWrap(snapshot.Data);
        }

        return written;
    }

    private static Snapshot ToValue(Schema.Snapshot read)
    {
        var metadata = read.Metadata ?? new();
        var members = metadata.ConfState ?? new();
        var confState = new ConfState
        {
            Voters = ToValue(members.Voters),
            Learners = ToValue(members.Learners),
            VotersOutgoing = ToValue(members.VotersOutgoing),
            LearnersNext = ToValue(members.LearnersNext),
            AutoLeave = members.AutoLeave,
        };
        return new Snapshot(
            new EntryId(metadata.Term.ToNumber(), metadata.Index.ToNumber()),
            confState,
            read.Data.Memory
        );
    }

    private static IEnumerable<ulong> ToSchema(ImmutableArray<ReplicaId> ids) =>
        ids.Select(static id => (ulong)id.Value);

    private static ImmutableArray<ReplicaId> ToValue(IEnumerable<ulong> ids) =>
        [.. ids.Select(static id => new ReplicaId(id.ToNumber()))];
}
