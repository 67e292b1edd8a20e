using Google.Protobuf;

namespace Orleans.Raft.Wire;

/// <summary>
/// Many commands as the data of one entry (<c>channels.proto</c>, CommandBatch). An entry without data is a new
/// leader's and holds none. The same contract as <see cref="RaftCodec"/>: reading throws nothing but
/// <see cref="WireFormatException"/>.
/// </summary>
internal static class CommandCodec
{
    /// <summary>The format of entries that every release applies.</summary>
    public const int FirstFormat = 1;

    /// <summary>
    /// The format of an entry with a <see cref="CatalogChange"/>. Its layout is that of the first; the number only makes
    /// binaries stop that would misread the command.
    /// </summary>
    public const int CatalogChangesFormat = 2;

    /// <summary>The same for an entry with <see cref="CatalogStep.FinishUpgrade"/>, which no feature level precedes.</summary>
    public const int FinishedUpgradeFormat = 3;

    /// <summary>The same for <see cref="CatalogStep.RaiseLevel"/>.</summary>
    public const int RaisedLevelFormat = 4;

    /// <summary>The highest format that this code reads.</summary>
    public const int Format = RaisedLevelFormat;

    private const int FormatField = 1;
    private const int CommandsField = 2;
    private const int RegistrationField = 3;
    private const int ChecksumIdField = 4;
    private const int BarrierIdField = 50;

    /// <summary>Encoded length of a command within a batch: what limits an entry's size.</summary>
    public static int Size(in Command command) => WireWriter.BytesFieldSize(WireWriter.Size(command, WriteCommand));

    /// <summary>Encodes a batch.</summary>
    public static byte[] Encode(ReadOnlySpan<Command> commands, int format = FirstFormat)
    {
        // The batch begins with the format's tag and its value, one byte each.
        var bytes = WireWriter.Encode(commands, WriteCommands);
        bytes[1] = (byte)format;
        return bytes;
    }

    /// <summary>Encodes the registration of a session, which is an entry of its own.</summary>
    public static byte[] Encode(SessionRegistration registration) =>
        new Schema.CommandBatch
        {
            Format = FirstFormat,
            Registration = new() { Nonce = registration.Nonce.ToBytes(), Silo = registration.Silo },
        }.ToByteArray();

    /// <summary>
    /// Encodes a checksum entry, which has no commands: every replica takes a checksum of its state there.
    /// </summary>
    public static byte[] EncodeChecksumEntry(Guid checksumId) =>
        new Schema.CommandBatch { Format = FirstFormat, ChecksumId = checksumId.ToBytes() }.ToByteArray();

    /// <summary>Encodes a backup's barrier entry. To binaries that don't know it, it is an entry without commands.</summary>
    public static byte[] EncodeBarrierEntry(Guid barrierId) =>
        new Schema.CommandBatch { Format = FirstFormat, BarrierId = barrierId.ToBytes() }.ToByteArray();

    /// <summary>
    /// Reads all data of an entry at once, so that no entry is applied in part. Leaders call it before they propose,
    /// too (docs/safety/commands.md#feature-levels).
    /// </summary>
    /// <param name="input">The data.</param>
    /// <param name="room">A list to use again for the commands.</param>
    /// <exception cref="WireFormatException">The bytes are no batch.</exception>
    public static CommandBatch Decode(ReadOnlyMemory<byte> input, List<Command>? room = null)
    {
        room?.Clear();
        var reader = new WireReader(input, "CommandBatch");
        var batch = new CommandBatch(room ?? []) { Format = FirstFormat };
        while (reader.Next())
        {
            switch (reader.Field)
            {
                case FormatField:
                    batch.Format = reader.Number(int.MaxValue);
                    if (batch.Format > Format)
                    {
                        // In a newer format the following fields may have another meaning.
                        return batch;
                    }

                    break;
                case CommandsField:
                    if (batch.Commands.Capacity == 0)
                    {
                        batch.Commands.Capacity = 1 + reader.Count(CommandsField);
                    }

                    batch.Commands.Add(ReadCommand(reader.Bytes()));
                    break;
                case RegistrationField:
                    batch.Registration = SchemaBytes.Read<Schema.SessionRegistration, SessionRegistration>(
                        reader.Bytes(),
                        static read => new(read.Nonce.ToIdentity(), read.Silo)
                    );
                    break;
                case BarrierIdField:
                    batch.BarrierId = reader.Identity();
                    break;
                case ChecksumIdField:
                    batch.ChecksumId = reader.Identity();
                    break;
            }
        }

        return batch;
    }

    private static void WriteCommands(ref WireWriter writer, in ReadOnlySpan<Command> commands)
    {
        writer.Number(FormatField, FirstFormat);
        foreach (ref readonly var command in commands)
        {
            writer.Nested(CommandsField, command, WriteCommand);
        }
    }

    private static void WriteCommand(ref WireWriter writer, in Command command)
    {
        writer.Number(1, command.Session);
        writer.Number(2, command.Sequence);
        writer.Number(3, command.LowWater);
        writer.Bytes(4, command.Payload.Span);
        writer.OptionalNumber(5, command.Hint.Code);
        if (!command.Hint.Excerpt.IsEmpty)
        {
            writer.Bytes(6, command.Hint.Excerpt.Span);
        }
    }

    private static Command ReadCommand(ReadOnlyMemory<byte> input)
    {
        var reader = new WireReader(input, "Command");
        var command = default(Command);
        while (reader.Next())
        {
            command = reader.Field switch
            {
                1 => command with { Session = reader.Number() },
                2 => command with { Sequence = reader.Number() },
                3 => command with { LowWater = reader.Number() },
                4 => command with { Payload = reader.Bytes() },
                5 => command with { Hint = command.Hint with { Code = reader.Number(int.MaxValue) } },
                6 => command with { Hint = command.Hint with { Excerpt = reader.Bytes() } },
                _ => command,
            };
        }

        return command;
    }
}
