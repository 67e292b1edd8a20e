using Google.Protobuf;
using Orleans.Raft.Core;

namespace Orleans.Raft.Wire;

/// <summary>
/// What group clients and replicas say to each other (<c>channels.proto</c>). Commands' answers, queries and theirs are
/// written and read by hand, without a copy of their data. The same contract as <see cref="RaftCodec"/>: reading throws
/// nothing but <see cref="WireFormatException"/>.
/// </summary>
internal static class ClientCodec
{
    private const int GuidBytes = 16;
    private const int AnswersField = 3;

    /// <summary>Encodes answers.</summary>
    public static byte[] Encode(in CommandAnswersMessage body) => WireWriter.Encode(body, WriteAnswers);

    /// <summary>Encodes a refusal.</summary>
    public static byte[] Encode(in RefusalMessage body) =>
        new Schema.Refusal
        {
            Kind = (uint)body.Kind,
            Leader = (ulong)body.Leader.Value,
            Term = (ulong)body.Term,
            Session = (ulong)body.Session,
            Sequences = { body.Sequences.Select(static sequence => (ulong)sequence) },
            Shortage = body.Shortage ?? "",
        }.ToByteArray();

    /// <summary>Encodes a leader's message that its group sleeps.</summary>
    public static byte[] Encode(in QuiesceMessage body) =>
        new Schema.Sleep { Term = (ulong)body.Term, LastIndex = (ulong)body.LastIndex }.ToByteArray();

    /// <summary>Encodes a query.</summary>
    public static byte[] Encode(in QueryMessage body) => WireWriter.Encode(body, WriteQuery);

    /// <summary>Encodes a query's answer.</summary>
    public static byte[] Encode(in QueryAnswerMessage body) => WireWriter.Encode(body, WriteQueryAnswer);

    /// <summary>Reads answers; their data are slices of the input.</summary>
    /// <exception cref="WireFormatException">The bytes are no answers.</exception>
    public static CommandAnswersMessage ReadAnswers(ReadOnlyMemory<byte> input)
    {
        var reader = new WireReader(input, "Answers");
        var answers = new CommandAnswer[reader.Count(AnswersField)];
        var session = 0L;
        Guid nonce = default;
        var next = 0;
        while (reader.Next())
        {
            switch (reader.Field)
            {
                case 1:
                    session = reader.Number();
                    break;
                case 2:
                    var bytes = reader.Bytes().Span;
                    nonce = bytes.Length == GuidBytes ? new Guid(bytes, bigEndian: true) : default;
                    break;
                case AnswersField:
                    answers[next++] = ReadAnswer(reader.Bytes());
                    break;
            }
        }

        return new CommandAnswersMessage(session, nonce, answers);
    }

    /// <summary>Reads a leader's message that its group sleeps.</summary>
    /// <exception cref="WireFormatException">The bytes are no such message.</exception>
    public static QuiesceMessage ReadSleep(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.Sleep, QuiesceMessage>(input, static read =>
            new(read.Term.ToNumber(), read.LastIndex.ToNumber())
        );

    /// <summary>Reads a refusal.</summary>
    /// <exception cref="WireFormatException">The bytes are no refusal.</exception>
    public static RefusalMessage ReadRefusal(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.Refusal, RefusalMessage>(input, static read =>
            new(
                read.Kind.ToCount(),
                new ReplicaId(read.Leader.ToNumber()),
                read.Term.ToNumber(),
                read.Session.ToNumber(),
                [.. read.Sequences.Select(SchemaBytes.ToNumber)]
            )
            {
                Shortage = read.Shortage.Length == 0 ? null : read.Shortage,
            }
        );

    /// <summary>Reads a query; its data is a slice of the input.</summary>
    /// <exception cref="WireFormatException">The bytes are no query.</exception>
    public static QueryMessage ReadQuery(ReadOnlyMemory<byte> input)
    {
        var reader = new WireReader(input, "Query");
        var body = default(QueryMessage);
        while (reader.Next())
        {
            body = reader.Field switch
            {
                1 => body with { Request = reader.Number() },
                2 => body with { Data = reader.Bytes() },
                _ => body,
            };
        }

        return body;
    }

    /// <summary>Reads a query's answer; its data is a slice of the input.</summary>
    /// <exception cref="WireFormatException">The bytes are no answer.</exception>
    public static QueryAnswerMessage ReadQueryAnswer(ReadOnlyMemory<byte> input)
    {
        var reader = new WireReader(input, "QueryAnswer");
        var body = default(QueryAnswerMessage);
        while (reader.Next())
        {
            body = reader.Field switch
            {
                1 => body with { Request = reader.Number() },
                2 => body with { Kind = reader.Number(int.MaxValue) },
                3 => body with { Leader = new ReplicaId(reader.Number()) },
                4 => body with { Term = reader.Number() },
                5 => body with { Data = reader.Bytes() },
                _ => body,
            };
        }

        return body;
    }

    private static void WriteAnswers(ref WireWriter writer, in CommandAnswersMessage body)
    {
        writer.Number(1, body.Session);
        writer.Identity(2, body.Nonce);
        foreach (ref readonly var answer in body.Answers.AsSpan())
        {
            writer.Nested(AnswersField, answer, WriteAnswer);
        }
    }

    private static void WriteAnswer(ref WireWriter writer, in CommandAnswer answer)
    {
        writer.Number(1, answer.Sequence);
        writer.Number(2, answer.IsExpired ? 1 : 0);
        writer.Bytes(3, answer.Data.Span);
    }

    private static void WriteQuery(ref WireWriter writer, in QueryMessage body)
    {
        writer.Number(1, body.Request);
        writer.Bytes(2, body.Data.Span);
    }

    private static void WriteQueryAnswer(ref WireWriter writer, in QueryAnswerMessage body)
    {
        writer.Number(1, body.Request);
        writer.Number(2, body.Kind);
        writer.Number(3, body.Leader.Value);
        writer.Number(4, body.Term);
        writer.Bytes(5, body.Data.Span);
    }

    private static CommandAnswer ReadAnswer(ReadOnlyMemory<byte> input)
    {
        var reader = new WireReader(input, "CommandAnswer");
        var answer = default(CommandAnswer);
        while (reader.Next())
        {
            answer = reader.Field switch
            {
                1 => answer with { Sequence = reader.Number() },
                2 => answer with { IsExpired = reader.Boolean() },
                3 => answer with { Data = reader.Bytes() },
                _ => answer,
            };
        }

        return answer;
    }
}
