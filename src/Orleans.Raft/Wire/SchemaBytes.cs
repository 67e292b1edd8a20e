using System.Text;
using Google.Protobuf;

namespace Orleans.Raft.Wire;

/// <summary>
/// Reads the classes that protoc generates, and turns their fields into the values of the domain. Whatever is wrong
/// with the bytes gives a <see cref="WireFormatException"/>; fields that the schema doesn't know are skipped, so that a
/// later version can add some.
/// </summary>
internal static class SchemaBytes
{
    /// <summary>Longest name or address that <see cref="ToText"/> takes.</summary>
    public const int MaxTextBytes = 1024;

    private const int IdentityBytes = 16;

    /// <summary>Reads a message and what it means.</summary>
    /// <param name="input">The whole message and nothing else.</param>
    /// <param name="meaning">Turns it into a value; refuses with the exceptions of this class.</param>
    /// <exception cref="WireFormatException">The bytes are no such message, or mean nothing.</exception>
    public static TValue Read<TMessage, TValue>(ReadOnlyMemory<byte> input, Func<TMessage, TValue> meaning)
        where TMessage : IMessage<TMessage>, new()
    {
        try
        {
            return meaning(Parser<TMessage>.Instance.ParseFrom(input.Span));
        }
        catch (Exception exception) when (exception is InvalidProtocolBufferException or FormatException)
        {
            throw new WireFormatException($"{typeof(TMessage).Name} of {input.Length} bytes: {exception.Message}");
        }
    }

    /// <summary>Reads a message that is used as it is.</summary>
    /// <exception cref="WireFormatException">The bytes are no such message.</exception>
    public static TMessage Read<TMessage>(ReadOnlyMemory<byte> input)
        where TMessage : IMessage<TMessage>, new() => Read<TMessage, TMessage>(input, static read => read);

    /// <summary>A number of Raft, which has 63 bits.</summary>
    public static long ToNumber(this ulong value) =>
        value <= long.MaxValue ? (long)value : throw Unexpected("a number up to 2^63-1", value);

    /// <summary>A count or a level.</summary>
    public static int ToCount(this uint value, int max = int.MaxValue) =>
        value <= (uint)max ? (int)value : throw Unexpected($"a number up to {max}", value);

    /// <summary>A time in ticks of UTC.</summary>
    public static long ToTicks(this ulong value) =>
        value <= (ulong)DateTime.MaxValue.Ticks ? (long)value : throw Unexpected("a time", $"{value} ticks");

    /// <summary>A name or an address from a sender that is not trusted yet.</summary>
    public static string ToText(this string value)
    {
        var length = Encoding.UTF8.GetByteCount(value);
        return length <= MaxTextBytes
            ? value
            : throw Unexpected($"a text of at most {MaxTextBytes} bytes", $"{length} bytes");
    }

    /// <summary>16 bytes, big-endian; the empty identity where there are none.</summary>
    public static Guid ToIdentity(this ByteString value) =>
        value.Length switch
        {
            0 => Guid.Empty,
            IdentityBytes => new Guid(value.Span, bigEndian: true),
            _ => throw Unexpected($"{IdentityBytes} bytes", value.Length),
        };

    /// <summary>The bytes of an identity; none for the empty one.</summary>
    public static ByteString ToBytes(this Guid value) =>
        value == Guid.Empty ? ByteString.Empty : UnsafeByteOperations.UnsafeWrap(value.ToByteArray(bigEndian: true));

    /// <summary>What a conversion throws on a value that the domain doesn't know.</summary>
    public static FormatException Unexpected(string expected, object found) =>
        new(FormattableString.Invariant($"expected {expected}, found {found}."));

    private static class Parser<TMessage>
        where TMessage : IMessage<TMessage>, new()
    {
        public static readonly MessageParser<TMessage> Instance = new MessageParser<TMessage>(static () =>
            new TMessage()
        ).WithDiscardUnknownFields(true);
    }
}
