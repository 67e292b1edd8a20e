using Orleans.Raft.Core;

namespace Orleans.Raft.Wire;

/// <summary>
/// Core's values as protocol buffers (<c>raft.proto</c>), for channels.
/// <para>
/// Writing follows etcd's marshaller to the byte: numbers, truth and nested values are written even when they are 0 or
/// empty, empty payloads and absent snapshots are not. Reading takes any protocol buffers encoding of the schema but a
/// nested single value given twice. Payloads that are read are slices of the input: keeping one keeps the input.
/// </para>
/// <para>
/// Reading throws nothing but <see cref="WireFormatException"/>, and allocates no more than a fixed multiple of the
/// input's length. Writing refuses negative numbers with <see cref="ArgumentOutOfRangeException"/> before the first
/// byte.
/// </para>
/// </summary>
internal static partial class RaftCodec
{
    // Fields of raft.proto, by message.
    private const int EntryTypeField = 1;
    private const int EntryTermField = 2;
    private const int EntryIndexField = 3;
    private const int EntryDataField = 4;

    /// <summary>Encoded length of an entry: what size limits of messages, reads and queues count.</summary>
    public static int EntrySize(in Entry entry)
    {
        var data = entry.Data.Length;
        return WireWriter.NumberFieldSize((long)entry.Type)
            + WireWriter.NumberFieldSize(entry.Term)
            + WireWriter.NumberFieldSize(entry.Index)
            + (data == 0 ? 0 : WireWriter.BytesFieldSize(data));
    }

    /// <summary>Writes an entry.</summary>
    /// <returns>Number of bytes written, equal to <see cref="EntrySize"/>.</returns>
    public static int Write(in Entry entry, Span<byte> output)
    {
        var writer = new WireWriter(output[..EntrySize(entry)]);
        writer.Number(EntryTypeField, (long)entry.Type);
        writer.Number(EntryTermField, entry.Term);
        writer.Number(EntryIndexField, entry.Index);
        if (entry.Data.Length > 0)
        {
            writer.Bytes(EntryDataField, entry.Data.Span);
        }

        return writer.Written;
    }

    /// <summary>Reads an entry; its data is a slice of the input.</summary>
    /// <exception cref="WireFormatException">The bytes are no entry.</exception>
    public static Entry ReadEntry(ReadOnlyMemory<byte> input)
    {
        var reader = new WireReader(input, "Entry");
        var type = 0;
        var term = 0L;
        var index = 0L;
        ReadOnlyMemory<byte> data = default;
        while (reader.Next())
        {
            switch (reader.Field)
            {
                case EntryTypeField:
                    type = reader.Number((int)EntryType.EntryConfChangeV2);
                    break;
                case EntryTermField:
                    term = reader.Number();
                    break;
                case EntryIndexField:
                    index = reader.Number();
                    break;
                case EntryDataField:
                    data = reader.Bytes();
                    break;
            }
        }

        return new Entry(term, index, (EntryType)type, data);
    }
}
