using Google.Protobuf;
using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Outcome of a request.</summary>
internal enum AnswerStatus
{
    /// <summary>Done; the body holds what was asked for.</summary>
    Ok = 1,

    /// <summary>Ask the leader if the answer names one; else ask again later.</summary>
    NotLeader = 2,

    /// <summary>Too much is waiting, or leadership is changing: ask again.</summary>
    Busy = 3,

    /// <summary>The voter takes no part in the group yet, has failed, or stops. The text says which.</summary>
    NotReady = 4,

    /// <summary>The request makes no sense, or is not allowed. The text says why; asking again does not help.</summary>
    Refused = 5,
}

/// <summary>An answer to a request.</summary>
internal sealed record Answer(AnswerStatus Status)
{
    /// <summary>Name of the leader's silo, if known.</summary>
    public string Leader { get; init; } = "";

    public ReadOnlyMemory<byte> Body { get; init; }

    public string Text { get; init; } = "";

    /// <summary>Local, never sent: an earlier attempt of the same request has an unknown outcome.</summary>
    public bool IsRepeated { get; init; }

    public static Answer Ok(ReadOnlyMemory<byte> body = default) => new(AnswerStatus.Ok) { Body = body };

    public static Answer Busy(string why) => new(AnswerStatus.Busy) { Text = why };

    public static Answer NotReady(string why) => new(AnswerStatus.NotReady) { Text = why };

    public static Answer Refused(string why) => new(AnswerStatus.Refused) { Text = why };

    public byte[] Encode() =>
        new Schema.Answer
        {
            Status = (uint)Status,
            Leader = Leader,
            Body = UnsafeByteOperations.UnsafeWrap(Body),
            Text = Shortened(Text),
        }.ToByteArray();

    /// <exception cref="WireFormatException">The bytes are not an answer.</exception>
    public static Answer Decode(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.Answer, Answer>(input, static read => new((AnswerStatus)read.Status.ToCount())
            {
                Leader = read.Leader.ToText(),
                Body = read.Body.Memory,
                Text = read.Text.ToText(),
            });

    /// <inheritdoc/>
    public override string ToString() =>
        $"{Status}{(Leader.Length > 0 ? $", leader {Leader}" : "")}{(Text.Length > 0 ? $": {Text}" : "")}";

    // Readers accept texts of at most 1,024 bytes; 300 characters stay below that in any alphabet.
    internal static string Shortened(string text) => text.Length <= 300 ? text : text[..300];
}
