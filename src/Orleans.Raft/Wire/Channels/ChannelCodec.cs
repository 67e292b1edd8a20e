using System.Text;
using Orleans.Raft.Core;

namespace Orleans.Raft.Wire;

/// <summary>
/// Batches of a channel as protocol buffers (<c>channels.proto</c>). Writing leaves out what is 0, as version 3 of the
/// language does. The same contract as <see cref="RaftCodec"/>: reading throws nothing but
/// <see cref="WireFormatException"/>.
/// </summary>
internal static class ChannelCodec
{
    /// <summary>
    /// The version that this code writes, and the only one that it reads. With version 1 every batch was answered.
    /// </summary>
    public const int ProtocolVersion = 2;

    private const int MaxNameBytes = 1024;
    private const int ItemsField = 10;

    // Invalid UTF-8 is an error and not replaced: two names could become one.
    private static readonly UTF8Encoding StrictUtf8 = new(
        encoderShouldEmitUTF8Identifier: false,
        throwOnInvalidBytes: true
    );

    // An item's own fields; its two incarnations cannot be resolved before the batch's head is complete.
    private const int MinItemBytes = 8;

    /// <summary>Encodes a batch.</summary>
    public static byte[] Encode(in ChannelHeader header, ReadOnlySpan<ChannelItem> items)
    {
        var bytes = new byte[Size(header, items)];
        Write(header, items, bytes);
        return bytes;
    }

    /// <summary>Encoded length of a batch.</summary>
    public static int Size(in ChannelHeader header, ReadOnlySpan<ChannelItem> items)
    {
        var measured = WireWriter.Measuring;
        WriteBatch(ref measured, header, items);
        return measured.Length;
    }

    /// <summary>Writes a batch into a span of at least its <see cref="Size"/>.</summary>
    public static void Write(in ChannelHeader header, ReadOnlySpan<ChannelItem> items, Span<byte> output)
    {
        var writer = new WireWriter(output);
        WriteBatch(ref writer, header, items);
    }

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

    private static void WriteBatch(ref WireWriter writer, in ChannelHeader header, ReadOnlySpan<ChannelItem> items)
    {
        writer.OptionalNumber(1, header.ProtocolVersion);
        writer.OptionalIdentity(2, header.ClusterIncarnation);
        writer.OptionalText(3, header.FromSilo);
        writer.OptionalIdentity(4, header.FromStore);
        writer.OptionalNumber(5, header.FromOpenCounter);
        writer.OptionalIdentity(6, header.ToStore);
        writer.OptionalNumber(7, header.ToOpenCounter);
        writer.OptionalNumber(8, header.Session);
        writer.OptionalNumber(9, header.Sequence);
        writer.OptionalText(11, header.FromAddress);
        writer.OptionalIdentity(12, header.FromProcess);
        writer.OptionalNumber(13, header.FromRegistered + 1 ?? 0);
        writer.OptionalNumber(14, header.Receipt.Session);
        writer.OptionalNumber(15, header.Receipt.Sequence);
        writer.OptionalNumber(16, header.Receipt.Missing);
        writer.OptionalNumber(17, header.Receipt.Part);
        writer.OptionalNumber(18, header.Part);
        writer.OptionalNumber(19, header.WantsReceipt ? 1 : 0);
        writer.OptionalNumber(20, header.FromPhase);
        if (header.FromLog is { } log)
        {
            writer.OptionalNumber(21, log.Opened + 1);
            writer.OptionalNumber(22, log.Durable);
            writer.OptionalNumber(23, log.ListedIn);
        }

        writer.OptionalNumber(24, header.ToShortOf);
        writer.OptionalNumber(25, header.FromLoad.Debt);
        writer.OptionalNumber(26, header.FromLoad.DiskWait);
        writer.OptionalNumber(27, header.FromLoad.Restraint);
        writer.OptionalNumber(28, (int)header.FromLoad.Gathering);
        writer.OptionalNumber(29, header.FromLoad.IsMachineBusy ? 1 : 0);
        foreach (ref readonly var item in items)
        {
            writer.Nested(ItemsField, (header, item), WriteItem);
        }
    }

    private static void WriteItem(ref WireWriter writer, in (ChannelHeader Header, ChannelItem Item) value)
    {
        ref readonly var header = ref value.Header;
        ref readonly var item = ref value.Item;
        writer.OptionalText(1, item.GroupName);
        writer.OptionalNumber(2, item.GroupIndex);
        writer.OptionalNumber(3, item.GroupIncarnation);
        writer.OptionalNumber(4, item.From.Value);
        writer.OptionalNumber(5, item.To.Value);
        OptionalIncarnation(ref writer, 6, item.FromIncarnation, header.FromStore, header.FromOpenCounter);
        OptionalIncarnation(ref writer, 7, item.ToIncarnation, header.ToStore, header.ToOpenCounter);
        if (item.Kind != ChannelItemKind.Message)
        {
            writer.Number(9, (long)item.Kind);
            writer.Bytes(10, item.Body.Span);
        }
        else if (item.Message is { } message)
        {
            writer.Nested(8, message, RaftCodec.WriteMessage);
        }
        else
        {
            writer.Bytes(8, item.Body.Span);
        }
    }

    // An unknown incarnation is left out altogether, which differs from an empty one.
    private static void OptionalIncarnation(
        ref WireWriter writer,
        int field,
        in ReplicaIncarnation incarnation,
        Guid store,
        long openCounter
    )
    {
        if (incarnation == default)
        {
            return;
        }

        if (incarnation.Store == default)
        {
            throw new ArgumentException(
                $"Incarnation {incarnation} has no store, so the reader would take it for one in the batch's store.",
                nameof(incarnation)
            );
        }

        // An incarnation in the silo's present one names only its activation: nearly all do, and there are many items
        // in a batch.
        var isPresent = incarnation.Store == store && incarnation.OpenCounter == openCounter;
        var written = isPresent ? incarnation with { Store = default, OpenCounter = 0 } : incarnation;
        writer.Nested(field, written, WriteIncarnation);
    }

    private static void WriteIncarnation(ref WireWriter writer, in ReplicaIncarnation incarnation)
    {
        writer.OptionalIdentity(1, incarnation.Store);
        writer.OptionalNumber(2, incarnation.OpenCounter);
        writer.OptionalNumber(3, incarnation.Activation);
    }

    private static ChannelHeader ReadHeader(ReadOnlyMemory<byte> input, out int items)
    {
        var reader = new WireReader(input, "ChannelBatch");
        var header = new ChannelHeader { FromSilo = "" };
        var log = new LogSequences(Opened: -1, 0, 0);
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
                13 => header with { FromRegistered = reader.Number() - 1 },
                14 => header with { Receipt = header.Receipt with { Session = reader.Number() } },
                15 => header with { Receipt = header.Receipt with { Sequence = reader.Number() } },
                16 => header with { Receipt = header.Receipt with { Missing = reader.Number() } },
                17 => header with { Receipt = header.Receipt with { Part = reader.Number() } },
                18 => header with { Part = reader.Number() },
                19 => header with { WantsReceipt = reader.Boolean() },
                20 => header with { FromPhase = reader.Number(int.MaxValue) },
                24 => header with { ToShortOf = reader.Number() },
                25 => header with { FromLoad = header.FromLoad with { Debt = reader.Number(SiloLoad.MostDebt) } },
                26 => header with { FromLoad = header.FromLoad with { DiskWait = reader.Number(int.MaxValue) } },
                27 => header with
                {
                    FromLoad = header.FromLoad with { Restraint = reader.Number(SiloLoad.MostRestraint) },
                },
                28 => header with
                {
                    FromLoad = header.FromLoad with { Gathering = (Gathering)reader.Number((int)Gathering.Wanted) },
                },
                29 => header with { FromLoad = header.FromLoad with { IsMachineBusy = reader.Boolean() } },
                _ => header,
            };
            log = reader.Field switch
            {
                21 => log with { Opened = reader.Number() - 1 },
                22 => log with { Durable = reader.Number() },
                23 => log with { ListedIn = reader.Number() },
                _ => log,
            };
        }

        return log.Opened < 0 ? header : header with { FromLog = log };
    }

    private static ChannelItem ReadItem(ReadOnlyMemory<byte> input, in ChannelHeader header)
    {
        var reader = new WireReader(input, "ChannelItem");
        var name = "";
        var index = 0;
        var groupIncarnation = 0L;
        var from = ReplicaId.None;
        var to = ReplicaId.None;
        var fromIncarnation = default(ReplicaIncarnation);
        var toIncarnation = default(ReplicaIncarnation);
        var kind = ChannelItemKind.Message;
        var message = default(ReadOnlyMemory<byte>);
        var body = default(ReadOnlyMemory<byte>);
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
        if (InternedNames.TryFind(bytes, out var known))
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
            InternedNames.Add(bytes, text);
            return text;
        }
        catch (ArgumentException)
        {
            reader.Fail("text in UTF-8", "other bytes");
            return "";
        }
    }
}
