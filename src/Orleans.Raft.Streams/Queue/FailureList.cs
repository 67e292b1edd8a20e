using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// The deliveries of a queue that are failing now. The queue's reader stores them, so that any silo can show them and the
/// next leader keeps counting. Little-endian: the total (4), and each failure (4 + n).
/// </summary>
/// <param name="Total">How many there are.</param>
/// <param name="Oldest">Those that have been failing for the longest time, as many as fit.</param>
internal sealed record FailureList(int Total, IReadOnlyList<DeliveryFailure> Oldest)
{
    private const int MaxFailures = 200;
    private const int MaxBytes = 128 << 10;

    public static FailureList Decode(ReadOnlyMemory<byte> row)
    {
        var reader = new ByteReader(row);
        var total = reader.Int32();
        var oldest = new List<DeliveryFailure>();
        while (!reader.IsBroken && !reader.IsAtEnd)
        {
            oldest.Add(DeliveryFailure.Decode(reader.Bytes()));
        }

        return new FailureList(total, oldest);
    }

    /// <summary>The row for some failures; empty if there are none.</summary>
    public static byte[] Encode(IReadOnlyCollection<DeliveryFailure> failures)
    {
        if (failures.Count == 0)
        {
            return [];
        }

        var size = sizeof(int);
        var fitting = failures
            .OrderBy(static one => one.Since)
            .Take(MaxFailures)
            .Select(static one => one.Encode())
            .TakeWhile(one => (size += sizeof(int) + one.Length) <= MaxBytes)
            .ToList();
        var writer = new ByteWriter();
        writer.Int32(failures.Count);
        foreach (var one in fitting)
        {
            writer.Bytes(one);
        }

        return writer.ToArray();
    }
}
