using System.Buffers.Binary;
using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Storage.Backup;

/// <summary>Records that a <see cref="RecordSorter"/> has in memory, encoded one after the other.</summary>
/// <remarks>
/// A record begins with its length (4), that of its sort key (4), and its serializer (4). The sort key is the rank
/// (2, big-endian) and the <see cref="RecordKey"/>. The payload follows.
/// </remarks>
/// <param name="maxBytes">Its size, unless one record is larger.</param>
internal sealed class SortBuffer(int maxBytes)
{
    private const int HeaderBytes = 3 * sizeof(int);
    private const int Growth = 8;

    private readonly List<int> _ranked = [];
    private readonly List<int> _unranked = [];
    private byte[] _bytes = [];

    public int Length { get; private set; }

    /// <summary>The records without a rank, in the order of their arrival.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Unranked => _unranked.Select(At);

    public static ReadOnlyMemory<byte> FirstIn(ReadOnlyMemory<byte> records) => records[..NumberAt(records.Span, 0)];

    public static ReadOnlySpan<byte> SortKeyOf(ReadOnlySpan<byte> record) =>
        record.Slice(HeaderBytes, NumberAt(record, 1));

    /// <summary>The payload is a slice of the bytes.</summary>
    public static RaftStateRecord Decode(ReadOnlyMemory<byte> record)
    {
        var key = SortKeyOf(record.Span);
        _ = RecordKey.TryParse(key[sizeof(ushort)..], out var grain, out var state);
        return new(
            grain,
            state,
            new SerializerId(unchecked((uint)NumberAt(record.Span, 2))),
            record[(HeaderBytes + key.Length)..]
        );
    }

    /// <summary>False if the buffer is full.</summary>
    public bool TryAdd(RaftStateRecord record, ushort? rank)
    {
        var key = RecordKey.Create(record.GrainId, record.StateName);
        var size = HeaderBytes + sizeof(ushort) + key.Length + record.Payload.Length;
        if (Length > 0 && Length + size > maxBytes)
        {
            return false;
        }

        if (Length + size > _bytes.Length)
        {
            Array.Resize(ref _bytes, Math.Max(Length + size, (int)Math.Min(maxBytes, (long)Growth * _bytes.Length)));
        }

        var writer = new ByteWriter(_bytes.AsSpan(Length, size));
        writer.Int32(size);
        writer.Int32(sizeof(ushort) + key.Length);
        writer.Int32(unchecked((int)record.SerializerId.Value));
        writer.UInt16(BinaryPrimitives.ReverseEndianness(rank ?? 0));
        writer.Rest(key);
        writer.Rest(record.Payload.Span);
        (rank is null ? _unranked : _ranked).Add(Length);
        Length += size;
        return true;
    }

    /// <summary>The records with a rank, by their sort keys.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Sort()
    {
        _ranked.Sort((one, other) => SortKeyOf(_bytes.AsSpan(one)).SequenceCompareTo(SortKeyOf(_bytes.AsSpan(other))));
        return _ranked.Select(At);
    }

    public void Clear()
    {
        _ranked.Clear();
        _unranked.Clear();
        Length = 0;
    }

    private static int NumberAt(ReadOnlySpan<byte> record, int place) =>
        BinaryPrimitives.ReadInt32LittleEndian(record[(place * sizeof(int))..]);

    private ReadOnlyMemory<byte> At(int start) => FirstIn(_bytes.AsMemory(start));
}
