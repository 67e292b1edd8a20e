using Google.Protobuf;

namespace Orleans.Raft.Wire;

/// <summary>Frames the messages of <c>changes.proto</c>.</summary>
internal static class ChangeCodec
{
    private const byte Prefix = StoredTags.GroupMessageTags.Changes;

    /// <summary>Whether bytes are a message about recorded changes.</summary>
    public static bool IsMessage(ReadOnlyMemory<byte> bytes) => bytes.Span is [Prefix, ..];

    public static byte[] Encode(IMessage message) => PrefixedMessages.Encode(Prefix, message);

    /// <summary>Decodes a message; null if the bytes are none.</summary>
    public static T? TryRead<T>(MessageParser<T> parser, ReadOnlyMemory<byte> bytes)
        where T : class, IMessage<T> => PrefixedMessages.TryRead(Prefix, parser, bytes);

    /// <exception cref="WireFormatException">The group's state machine records no changes.</exception>
    public static ChangeAnswer ReadAnswer(ReadOnlyMemory<byte> bytes) =>
        TryRead(ChangeAnswer.Parser, bytes) is { Eras: not null } answer
            ? answer
            : throw new WireFormatException(
                "Expected the eras of a group's recorded changes, and found another answer."
            );
}

/// <content>What the numbers mean.</content>
internal sealed partial class ChangeEras
{
    /// <summary>The eras of a group that has never recorded a change.</summary>
    public static ChangeEras Never => new() { Kept = 1 };

    /// <summary>Whether changes are recorded.</summary>
    public bool IsRecording => Kept <= Era;

    /// <summary>Whether every change since the group was in an era is recorded.</summary>
    public bool Cover(uint since) => Kept <= since && since <= Era;

    /// <summary>The eras after a command. A late or repeated command changes nothing.</summary>
    public ChangeEras RaisedTo(ChangeEras asked)
    {
        var era = Math.Max(Era, asked.Era);
        var kept = Math.Max(Kept, asked.Kept);

        // A group that was not recording throughout the kept eras must not claim to have their change records.
        return new() { Era = era, Kept = Cover(kept) ? kept : Math.Max(kept, era) };
    }
}
