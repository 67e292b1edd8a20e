using System.Buffers.Text;
using System.IO.Hashing;
using System.Text;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// Where the next page of a query begins. It names no group and keeps nothing open, so any silo can continue it at any
/// time. Base64url of: format byte, a hash of the query (8), the position, and a checksum of all that (8).
/// </summary>
internal static class PageToken
{
    private const byte Format = 1;
    private const int FixedSize = 1 + (2 * sizeof(ulong));

    // More than the longest index key and grain key take, even if that consists of zeros, which are escaped.
    private const int MaxLength = 256 << 10;

    public static string Encode(string provider, IndexRead query, ReadOnlySpan<byte> last)
    {
        // The end of a range is left out, and its beginning is not.
        var next = query.Wants(IndexReadFlags.Reversed) ? last.ToArray() : IndexRowKeys.After(last);
        var writer = new ByteWriter();
        writer.Byte(Format);
        writer.UInt64(HashOf(provider, query));
        writer.Rest(next);
        writer.UInt64(XxHash64.HashToUInt64(writer.Written));
        return Base64Url.EncodeToString(writer.Written);
    }

    /// <summary>The part of a query that follows a token.</summary>
    /// <exception cref="ArgumentException">The token is damaged, or belongs to another query.</exception>
    public static IndexRead Decode(string provider, IndexRead query, string token)
    {
        var bytes = token.Length <= MaxLength && Base64Url.IsValid(token) ? Base64Url.DecodeFromChars(token) : [];
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        var hash = reader.UInt64();
        var next = reader.Bytes(bytes.Length - FixedSize);
        var checksum = reader.UInt64();
        if (!reader.IsAtEnd || format != Format || checksum != XxHash64.HashToUInt64(bytes.AsSpan(..^sizeof(ulong))))
        {
            throw new ArgumentException(
                "The page token is damaged. Pass it on exactly as the previous page gave it.",
                nameof(token)
            );
        }

        var (from, to) = query.Range;
        return
            hash == HashOf(provider, query)
            && next.Span.SequenceCompareTo(from.Span) >= 0
            && next.Span.SequenceCompareTo(to.Span) <= 0
            ? query with
            {
                Range = query.Wants(IndexReadFlags.Reversed) ? new(from, next) : new(next, to),
            }
            : throw new ArgumentException(
                "The page token belongs to another query. The index, its version, the conditions and the direction "
                    + "must be those of the previous page.",
                nameof(token)
            );
    }

    private static ulong HashOf(string provider, IndexRead query)
    {
        var name = Encoding.UTF8.GetBytes(provider);
        var range = query.Range;
        var more = query.IsExtended
            ? new IndexRead(IndexReadKind.Entries, Flags: query.Flags & IndexReadFlags.Reversed)
            {
                Parts = query.Parts,
            }.Encode()
            : [];
        var writer = new ByteWriter();
        writer.UInt64(query.Index);
        writer.Bytes(name);
        writer.Bytes(range.From.Span);
        writer.Rest(range.To.Span);
        writer.Rest(more);
        return XxHash64.HashToUInt64(writer.Written);
    }
}
