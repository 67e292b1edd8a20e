using System.Collections.Immutable;
using System.Diagnostics;
using Google.Protobuf;

namespace Orleans.Raft.Wire;

/// <content>
/// The bytes of a <see cref="MetaCommand"/>. All kinds share one message, in which each has fields of its own. So a
/// message can hold one command of each kind, although silos write only one in all.
/// </content>
internal static partial class MetaCodec
{
    /// <summary>Encodes commands of different kinds as one message.</summary>
    public static byte[] Encode(params ImmutableArray<MetaCommand> commands)
    {
        var message = new Schema.MetaCommand();
        foreach (var command in commands)
        {
            Add(message, command);
        }

        return message.ToByteArray();
    }

    /// <summary>Reads the commands of a message, in the order in which they are applied.</summary>
    /// <exception cref="WireFormatException">The bytes are malformed.</exception>
    public static ImmutableArray<MetaCommand> ReadCommands(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.MetaCommand, ImmutableArray<MetaCommand>>(input, static read => [.. ToValues(read)]);

    private static void Add(Schema.MetaCommand message, MetaCommand command)
    {
        switch (command)
        {
            case MetaCommand.Create create:
                message.Create = ToSchema(create.Family);
                break;
            case MetaCommand.Announce announce:
                message.Announce = ToSchema(announce.Silo);
                message.Former = announce.Former.ToBytes();
                break;
            case MetaCommand.Move move:
                message.Changes.AddRange(move.Changes.Select(ToSchema));
                message.Retire = move.Retire;
                message.Admit = move.Admit;
                message.IsGone = move.IsGone;
                break;
            case MetaCommand.Forget forget:
                message.Left = forget.Group.ToString();
                message.LeftReplica = ToSchema(forget.Replica);
                break;
            case MetaCommand.Skip skip:
                message.Skip = ToSchema(skip.Request);
                break;
            case MetaCommand.AgreeToSkip agree:
                message.Skip = ToSchema(agree.Request);
                message.SkipAgreed = ToSchema(agree.Replica);
                break;
            case MetaCommand.RefuseToSkip refuse:
                message.Skip = ToSchema(refuse.Request);
                message.SkipRefused = ToSchema(refuse.Replica);
                break;
            default:
                throw new UnreachableException();
        }
    }

    private static IEnumerable<MetaCommand> ToValues(Schema.MetaCommand read)
    {
        if (read.Create is not null)
        {
            yield return new MetaCommand.Create(ToValue(read.Create));
        }

        if (read.Announce is not null)
        {
            yield return new MetaCommand.Announce(ToValue(read.Announce), read.Former.ToIdentity());
        }

        yield return new MetaCommand.Move
        {
            Changes = [.. read.Changes.Select(ToValue)],
            Retire = read.Retire,
            Admit = read.Admit,
            IsGone = read.IsGone,
        };
        if (read is { Skip: not null, SkipAgreed: 0, SkipRefused: 0 })
        {
            yield return new MetaCommand.Skip(ToValue(read.Skip));
        }

        if (read is { Skip: not null, SkipAgreed: not 0 })
        {
            yield return new MetaCommand.AgreeToSkip(ToValue(read.Skip), ToReplica(read.SkipAgreed));
        }

        if (read is { Skip: not null, SkipRefused: not 0 })
        {
            yield return new MetaCommand.RefuseToSkip(ToValue(read.Skip), ToReplica(read.SkipRefused));
        }

        if (read.Left.Length > 0)
        {
            yield return new MetaCommand.Forget(ToGroup(read.Left), ToReplica(read.LeftReplica));
        }
    }
}
