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
            if (reader.Field == ItemsField)
            {
                items++;
                if (reader.Bytes().Length < MinItemBytes)
                {
                    reader.Fail($"an item of {MinItemBytes} bytes or more", "less");
                }

                continue;
            }

            header = reader.Field switch
            {
                1 => header with { ProtocolVersion = reader.Number(int.MaxValue) },
                2 => header with { ClusterIncarnation = reader.Identity() },
                3 => header with { FromSilo = ReadText(ref reader) },
                4 => header with { FromStore = reader.Identity() },
                5 => header with { FromOpenCounter = reader.Number() },
                6 => header with { ToStore = reader.Identity() },
                7 => header with { ToOpenCounter = reader.Number() },
                8 => header with { Session = reader.Number() },
                9 => header with { Sequence = reader.Number() },
                11 => header with { FromAddress = ReadText(ref reader) },
                12 => header with { FromProcess = reader.Identity() },
                13 => header with { FromIntroduced = reader.Number() - 1 },
                14 => header with { Receipt = header.Receipt with { Session = reader.Number() } },
                15 => header with { Receipt = header.Receipt with { Sequence = reader.Number() } },
                16 => header with { Receipt = header.Receipt with { Missing = reader.Number() } },
                17 => header with { Receipt = header.Receipt with { Part = reader.Number() } },
                18 => header with { Part = reader.Number() },
                19 => header with { WantsReceipt = reader.Boolean() },
                20 => header with { FromPhase = reader.Number(int.MaxValue) },
                _ => header,
            };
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
                    name = ReadText(ref reader);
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
        var read = default(ReplicaIncarnation);
        while (reader.Next())
        {
            read = reader.Field switch
            {
                1 => read with { Store = reader.Identity() },
                2 => read with { OpenCounter = reader.Number() },
                3 => read with { Activation = reader.Number() },
                _ => read,
            };
        }

        return read.Store == default ? read with { Store = store, OpenCounter = openCounter } : read;
    }

    private static string ReadText(ref WireReader reader)
    {
        var bytes = reader.Bytes().Span;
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
