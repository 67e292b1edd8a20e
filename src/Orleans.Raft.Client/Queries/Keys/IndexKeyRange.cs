namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// The index keys from one byte string, which is included, up to another, which is not. No index key is a proper prefix
/// of a bound, so an index key with a grain's key appended lies in the range exactly if the index key does.
/// </summary>
internal readonly record struct IndexKeyRange(ReadOnlyMemory<byte> From, ReadOnlyMemory<byte> To)
{
    /// <summary>All index keys. None begins with the byte 255.</summary>
    public static IndexKeyRange All { get; } = new(default, new[] { byte.MaxValue });

    public bool IsEmpty => From.Span.SequenceCompareTo(To.Span) >= 0;

    /// <summary>The index keys that begin with some bytes.</summary>
    public static IndexKeyRange OfPrefix(byte[] prefix)
    {
        if (prefix.Length == 0)
        {
            return All;
        }

        var to = prefix.AsSpan().TrimEnd(byte.MaxValue).ToArray();
        to[^1]++;
        return new(prefix, to);
    }

    public bool Contains(ReadOnlySpan<byte> indexKey) =>
        indexKey.SequenceCompareTo(From.Span) >= 0 && indexKey.SequenceCompareTo(To.Span) < 0;

    public IndexKeyRange Intersect(IndexKeyRange other) =>
        new(
            From.Span.SequenceCompareTo(other.From.Span) >= 0 ? From : other.From,
            To.Span.SequenceCompareTo(other.To.Span) <= 0 ? To : other.To
        );

    public override string ToString() => $"{Convert.ToHexString(From.Span)}..{Convert.ToHexString(To.Span)}";
}
