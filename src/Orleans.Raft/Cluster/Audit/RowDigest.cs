using System.Buffers.Binary;
using System.Security.Cryptography;
using Google.Protobuf;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// The digest of a replica's rows. A row's key selects a bucket, and each bucket is the sum of its rows' hashes. So two
/// digests also show in which buckets the states differ, and a second pass can list just the rows of those. Silos of
/// different releases compare digests, so the hashes and the number of buckets never change.
/// </summary>
/// <param name="listed">Buckets whose rows are listed.</param>
/// <param name="listBytes">Size at which the list is cut.</param>
internal sealed class RowDigest(IReadOnlyCollection<int> listed, int listBytes) : IDisposable
{
    private const int Buckets = 1024;
    private const int HeadBytes = 32;
    private const int RowOverhead = 24;

    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly ulong[] _sums = new ulong[Buckets];
    private readonly List<DigestRow> _rows = [];
    private long _listed;

    /// <summary>The buckets in which some digests differ.</summary>
    public static IEnumerable<int> FindDifferences(IReadOnlyCollection<Digest> digests) =>
        Enumerable
            .Range(0, Buckets)
            .Where(bucket => digests.Select(digest => digest.Sums[bucket]).Distinct().Skip(1).Any());

    /// <summary>Adds a row.</summary>
    public void Add(in StateRow row)
    {
        Span<byte> bytes = stackalloc byte[SHA256.HashSizeInBytes];
        BinaryPrimitives.WriteInt32LittleEndian(bytes, row.Key.Length);
        _hash.AppendData(bytes[..sizeof(int)]);
        _hash.AppendData(row.Key);
        _hash.AppendData(row.Value);
        _hash.GetHashAndReset(bytes);
        var hash = BinaryPrimitives.ReadUInt64LittleEndian(bytes);
        var bucket = BucketOf(row.Key);
        _sums[bucket] = unchecked(_sums[bucket] + hash);
        if (listed.Contains(bucket) && (_listed += row.Key.Length + HeadBytes + RowOverhead) <= listBytes)
        {
            _rows.Add(
                new DigestRow
                {
                    Key = ByteString.CopyFrom(row.Key),
                    Length = row.Value.Length,
                    Hash = hash,
                    Head = ByteString.CopyFrom(row.Value, 0, Math.Min(row.Value.Length, HeadBytes)),
                }
            );
        }
    }

    /// <summary>The digest of the rows so far.</summary>
    public Digest Finish() =>
        new()
        {
            Sums = { _sums },
            Rows = { _rows },
            IsCut = _listed > listBytes,
        };

    /// <inheritdoc/>
    public void Dispose() => _hash.Dispose();

    // FNV-1a.
    private static int BucketOf(ReadOnlySpan<byte> key)
    {
        var hash = 2166136261;
        foreach (var one in key)
        {
            hash = unchecked((hash ^ one) * 16777619);
        }

        return (int)((hash ^ (hash >> 16)) % Buckets);
    }
}
