using System.Buffers.Binary;
using Orleans.Raft.Core;

namespace Orleans.Raft.Wire;

/// <content>Reading entries and messages.</content>
internal static partial class RaftCodec
{
    // An entry of etcd's takes six bytes, a response fourteen. Shorter ones would let two bytes of input cost a whole
    // object.
    private const int MinResponseBytes = 4;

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
}
