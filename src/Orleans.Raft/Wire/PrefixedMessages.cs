using Google.Protobuf;

namespace Orleans.Raft.Wire;

/// <summary>
/// Messages that share logs and queries with those of a family's own state machine. Its messages begin with a small
/// format number, and these with a large prefix.
/// </summary>
internal static class PrefixedMessages
{
    public static byte[] Encode(byte prefix, IMessage message)
    {
        var bytes = new byte[1 + message.CalculateSize()];
        bytes[0] = prefix;
        message.WriteTo(bytes.AsSpan(1));
        return bytes;
    }

    /// <summary>Decodes a message; null if the bytes are none with this prefix.</summary>
    public static T? TryRead<T>(byte prefix, MessageParser<T> parser, ReadOnlyMemory<byte> bytes)
        where T : class, IMessage<T>
    {
        try
        {
            return bytes.Span is [var first, .. var rest] && first == prefix ? parser.ParseFrom(rest) : null;
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }
}
