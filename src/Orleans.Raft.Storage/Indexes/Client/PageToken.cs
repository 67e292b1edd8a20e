using System.Buffers.Text;
using System.IO.Hashing;
using System.Text;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Where the next page of a query begins. It names no group and keeps nothing open, so any silo can continue it at any
/// time. Base64url of: format byte, a hash of the query (8), the position, and a checksum of all that (8).
/// </summary>
internal static class PageToken
{
    private const byte Format = 1;
    private const int FixedSize = 1 + (2 * sizeof(ulong));

    // Far more than the longest term and grain key take.
    private const int MaxLength = 4096;

    public static string Encode(string provider, ulong index, KeyRange range, ReadOnlySpan<byte> next)
    {
        var bytes = new byte[FixedSize + next.Length];
        var writer = new ByteWriter(bytes);
        writer.Byte(Format);
        writer.UInt64(HashOf(provider, index, range));
        writer.Rest(next);
        writer.UInt64(XxHash64.HashToUInt64(bytes.AsSpan(..^sizeof(ulong))));
        return Base64Url.EncodeToString(bytes);
    }

    /// <summary>The position in a token, which lies within the range.</summary>
    /// <exception cref="ArgumentException">The token is damaged, or belongs to another query.</exception>
    public static ReadOnlyMemory<byte> Decode(string provider, ulong index, KeyRange range, string token)
    {
        var bytes = token.Length <= MaxLength && Base64Url.IsValid(token) ? Base64Url.DecodeFromChars(token) : [];
        var reader = new ByteReader(bytes);
        var (format, query, next) = (reader.Byte(), reader.UInt64(), reader.Bytes(bytes.Length - FixedSize));
        if (
            reader.UInt64() is var checksum && !reader.IsAtEnd
            || format != Format
            || checksum != XxHash64.HashToUInt64(bytes.AsSpan(..^sizeof(ulong)))
        )
        {
            throw new ArgumentException(
                "The page token is damaged. Pass it on exactly as the previous page gave it.",
                nameof(token)
            );
        }

        return query == HashOf(provider, index, range) && next.Span.SequenceCompareTo(range.From.Span) >= 0
            ? next
            : throw new ArgumentException(
                "The page token belongs to another query. The index, its version and the conditions must be those of "
                    + "the previous page.",
                nameof(token)
            );
    }

    private static ulong HashOf(string provider, ulong index, KeyRange range)
    {
        var name = Encoding.UTF8.GetBytes(provider);
        var bytes = new byte[sizeof(ulong) + (2 * sizeof(int)) + name.Length + range.From.Length + range.To.Length];
        var writer = new ByteWriter(bytes);
        writer.UInt64(index);
        writer.Bytes(name);
        writer.Bytes(range.From.Span);
        writer.Rest(range.To.Span);
        return XxHash64.HashToUInt64(bytes);
    }
}
