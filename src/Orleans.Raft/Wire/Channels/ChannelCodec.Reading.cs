using System.Text;
using Orleans.Raft.Core;

namespace Orleans.Raft.Wire;

/// <content>Reading.</content>
internal static partial class ChannelCodec
{
    // Invalid UTF-8 is an error and not replaced: two names could become one.
    private static readonly UTF8Encoding StrictUtf8 = new(
        encoderShouldEmitUTF8Identifier: false,
        throwOnInvalidBytes: true
    );

    // An item's own fields; its two incarnations cannot be resolved before the batch's head is complete.
    private const int MinItemBytes = 8;

    /// <summary>
    /// Reads a batch. Messages stay bytes, slices of the input, until <see cref="ChannelItem.ReadMessage"/>.
    /// </summary>
    /// <exception cref="WireFormatException">The bytes are no batch, or one of another protocol version.</exception>
    public static ChannelBatch Read(ReadOnlyMemory<byte> input)
    {
        var header = ReadHeader(input, out var count);
        if (header.ProtocolVersion != ProtocolVersion)
        {
            throw new WireFormatException(ProtocolVersions.Describe(header.FromSilo, header.ProtocolVersion));
        }

        var items = new ChannelItem[count];
        var next = 0;
        var reader = new WireReader(input, "ChannelBatch");
        while (reader.Next())
        {
            if (reader.Field == ItemsField)
            {
                items[next++] = ReadItem(reader.Bytes(), header);
            }
            else
            {
                reader.Skip();
            }
        }

        return new ChannelBatch(header, items);
    }

    private static ChannelHeader ReadHeader(ReadOnlyMemory<byte> input, out int items)
    {
        var reader = new WireReader(input, "ChannelBatch");
        var header = new ChannelHeader { FromSilo = "" };
        items = 0;
        while (reader.Next())
        {
            header = reader.Field switch
            {
                1 => header with { ProtocolVersion = reader.Number(int.MaxValue) },
                2 => header with { ClusterIncarnation = ReadGuid(ref reader) },
                3 => header with { FromSilo = ReadText(ref reader, reader.Bytes().Span) },
                4 => header with { FromStore = ReadGuid(ref reader) },
                5 => header with { FromOpenCounter = reader.Number() },
                6 => header with { ToStore = ReadGuid(ref reader) },
                7 => header with { ToOpenCounter = reader.Number() },
                8 => header with { Session = reader.Number() },
                9 => header with { Sequence = reader.Number() },
                11 => header with { FromAddress = ReadText(ref reader, reader.Bytes().Span) },
                12 => header with { FromProcess = ReadGuid(ref reader) },
                13 => header with { FromIntroduced = reader.Number() - 1 },
                14 => header with { Receipt = header.Receipt with { Session = reader.Number() } },
                15 => header with { Receipt = header.Receipt with { Sequence = reader.Number() } },
                16 => header with { Receipt = header.Receipt with { Missing = reader.Number() } },
                17 => header with { Receipt = header.Receipt with { Part = reader.Number() } },
                18 => header with { Part = reader.Number() },
                19 => header with { WantsReceipt = reader.Boolean() },
                20 => header with { FromPhase = reader.Number(int.MaxValue) },
                _ => Other(ref reader, header, ref items),
            };
        }

        return header;
    }

    private static ChannelHeader Other(ref WireReader reader, in ChannelHeader header, ref int items)
    {
        if (reader.Field == ItemsField)
        {
            items++;
            if (reader.Bytes().Length < MinItemBytes)
            {
                reader.Fail($"an item of {MinItemBytes} bytes or more", "less");
            }
        }
        else
        {
            reader.Skip();
        }

        return header;
    }

    private static ChannelItem ReadItem(ReadOnlyMemory<byte> input, in ChannelHeader header)
    {
        var reader = new WireReader(input, "ChannelItem");
        var (name, index, groupIncarnation) = ("", 0, 0L);
        var (from, to) = (ReplicaId.None, ReplicaId.None);
        var (fromIncarnation, toIncarnation) = (default(ReplicaIncarnation), default(ReplicaIncarnation));
        var kind = ChannelItemKind.Message;
        var (message, body) = (default(ReadOnlyMemory<byte>), default(ReadOnlyMemory<byte>));
        while (reader.Next())
        {
            switch (reader.Field)
            {
                case 1:
                    name = ReadText(ref reader, reader.Bytes().Span);
                    break;
                case 2:
                    index = reader.Number(int.MaxValue);
                    break;
                case 3:
                    groupIncarnation = reader.Number();
                    break;
                case 4:
                    from = new ReplicaId(reader.Number());
                    break;
                case 5:
                    to = new ReplicaId(reader.Number());
                    break;
                case 6:
                    fromIncarnation = ReadIncarnation(reader.Bytes(), header.FromStore, header.FromOpenCounter);
                    break;
                case 7:
                    toIncarnation = ReadIncarnation(reader.Bytes(), header.ToStore, header.ToOpenCounter);
                    break;
                case 8:
                    message = reader.Bytes();
                    break;
                case 9:
                    kind = (ChannelItemKind)reader.Number(int.MaxValue);
                    break;
                case 10:
                    body = reader.Bytes();
                    break;
                default:
                    reader.Skip();
                    break;
            }
        }

        return new ChannelItem(name, index, groupIncarnation, from, to, fromIncarnation, toIncarnation)
        {
            Kind = kind,
            Body = kind == ChannelItemKind.Message ? message : body,
        };
    }

    private static ReplicaIncarnation ReadIncarnation(ReadOnlyMemory<byte> input, Guid store, long openCounter)
    {
        var reader = new WireReader(input, "ReplicaIncarnation");
        Guid ownStore = default;
        var ownCounter = 0L;
        var activation = 0L;
        while (reader.Next())
        {
            switch (reader.Field)
            {
                case 1:
                    ownStore = ReadGuid(ref reader);
                    break;
                case 2:
                    ownCounter = reader.Number();
                    break;
                case 3:
                    activation = reader.Number();
                    break;
                default:
                    reader.Skip();
                    break;
            }
        }

        return ownStore == default
            ? new ReplicaIncarnation(store, openCounter, activation)
            : new ReplicaIncarnation(ownStore, ownCounter, activation);
    }

    private static Guid ReadGuid(ref WireReader reader)
    {
        var bytes = reader.Bytes().Span;
        if (bytes.Length != GuidBytes)
        {
            reader.Fail($"{GuidBytes} bytes", $"{bytes.Length}");
        }

        return new Guid(bytes, bigEndian: true);
    }

    private static string ReadText(ref WireReader reader, ReadOnlySpan<byte> bytes)
    {
        if (KnownNames.TryFind(bytes, out var known))
        {
            return known;
        }

        if (bytes.Length > MaxNameBytes)
        {
            reader.Fail($"a name of at most {MaxNameBytes} bytes", $"{bytes.Length}");
        }

        try
        {
            var text = StrictUtf8.GetString(bytes);
            KnownNames.Add(bytes, text);
            return text;
        }
        catch (ArgumentException)
        {
            reader.Fail("text in UTF-8", "other bytes");
            return "";
        }
    }
}
