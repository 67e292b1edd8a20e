using Google.Protobuf;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Unique;

/// <summary>What one write must reserve in one unique index.</summary>
/// <param name="Index">The index.</param>
/// <param name="Wanted">The values that are new, in ascending order.</param>
/// <param name="Mask">The write's mask in its <see cref="ReservedPart"/>, once they are reserved.</param>
internal sealed record UniqueValues(LocalIndex Index, List<Reservation> Wanted, byte[] Mask)
{
    /// <summary>Compares a write with the index keys that its record is believed to have.</summary>
    /// <param name="index">The index.</param>
    /// <param name="command">The write.</param>
    /// <param name="held">The index keys of the record.</param>
    /// <param name="stamp">The write's stamp.</param>
    public static UniqueValues Of(LocalIndex index, in GrainCommand command, IndexKeyList held, long stamp)
    {
        var wanted = new List<Reservation>();
        var areReserved = new List<bool>();
        foreach (var indexKey in StateIndexKeys.Find(command.IndexKeys, index.Id) ?? default)
        {
            var isNew = !held.Contains(indexKey.Span);
            var isExempt = IsExempt(index, indexKey.Span[1..]);
            areReserved.Add(isNew || isExempt);
            if (isNew && !isExempt)
            {
                wanted.Add(
                    new()
                    {
                        Value = ByteString.CopyFrom(indexKey.Span[1..]),
                        Grain = ByteString.CopyFrom(command.Key.Span[index.Stored.States.Length..]),
                        Slot = command.Slot,
                        Stamp = stamp,
                    }
                );
            }
        }

        wanted.Sort(static (left, right) => left.Value.Span.SequenceCompareTo(right.Value.Span));
        return new(index, wanted, ReservedPart.MaskOf(areReserved));
    }

    /// <summary>Whether any number of states may have a value, because one of its columns is null.</summary>
    public static bool IsExempt(LocalIndex index, ReadOnlySpan<byte> value) =>
        index.Declared.Columns is [var only]
            ? value[0] == (only.IsDescending ? byte.MaxValue - IndexKey.Null : IndexKey.Null)
            : Array.IndexOf(IndexKey.Decode(index.Declared.Columns, value), null) >= 0;

    /// <summary>The part of a write whose values are reserved.</summary>
    public static byte[] PartOf(IEnumerable<UniqueValues> all, long stamp) =>
        new ReservedPart(stamp, [.. all.Select(static one => (one.Index.Id, (ReadOnlyMemory<byte>)one.Mask))]).Encode();
}
