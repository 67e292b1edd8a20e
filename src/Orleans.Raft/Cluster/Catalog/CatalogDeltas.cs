using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Google.Protobuf;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Lets silos pass the catalog on without repeating what the receiver has.
/// <para>
/// Most of a large catalog is one placement and one audit for each group, and a change touches few of them. So a silo
/// records for each of these values the version in which it first saw it. A <b>delta</b> is the catalog without the values
/// that are no newer than the receiver's version, and the receiver fills them in from its own catalog.
/// </para>
/// <para>
/// That is a guess: the sender has not seen every version, and a value may have been removed, or changed and changed
/// back. So a delta comes with a checksum of all the sender's placements and audits, and the receiver takes only a result
/// with the same checksum (docs/safety/commands.md#catalog-changes).
/// </para>
/// </summary>
internal sealed class CatalogDeltas
{
    private readonly Lock _gate = new();
    private readonly VersionTable<GroupPlacement> _placements = new(MetaCodec.Encode);
    private readonly VersionTable<GroupAudit> _audits = new(MetaCodec.Encode);

    /// <summary>The delta for a silo that has <paramref name="knownVersion"/>, and the checksum.</summary>
    public (Catalog Delta, ByteString Checksum) Make(Catalog catalog, long knownVersion)
    {
        lock (_gate)
        {
            var checksum = Record(catalog);
            var delta = catalog with
            {
                Placements = _placements.After(knownVersion),
                Audits = _audits.After(knownVersion),
            };
            return (delta, checksum);
        }
    }

    /// <summary>The sender's catalog; null if <paramref name="known"/> does not have what the delta leaves out.</summary>
    public Catalog? Apply(Catalog known, Catalog delta, ByteString checksum)
    {
        var whole = delta with
        {
            Placements = known.Placements.SetItems(delta.Placements),
            Audits = known.Audits.SetItems(delta.Audits),
        };
        lock (_gate)
        {
            return Record(whole) == checksum ? whole : null;
        }
    }

    // Returns the checksum, which does not depend on the catalogs that were recorded before.
    private ByteString Record(Catalog catalog)
    {
        Span<byte> checksum = stackalloc byte[32];
        BinaryPrimitives.WriteUInt128LittleEndian(checksum, _placements.Record(catalog.Placements, catalog.Version));
        BinaryPrimitives.WriteUInt128LittleEndian(checksum[16..], _audits.Record(catalog.Audits, catalog.Version));
        return ByteString.CopyFrom(checksum);
    }

    private sealed class VersionTable<TValue>(Func<TValue, byte[]> encode)
        where TValue : class
    {
        private readonly Dictionary<RaftGroupId, (TValue Value, UInt128 Hash, long Since)> _versions = [];
        private ImmutableDictionary<RaftGroupId, TValue> _values = ImmutableDictionary<RaftGroupId, TValue>.Empty;
        private UInt128 _sum;

        // Returns the sum of the values' hashes. Only new values are encoded.
        public UInt128 Record(ImmutableDictionary<RaftGroupId, TValue> values, long version)
        {
            if (ReferenceEquals(values, _values))
            {
                return _sum;
            }

            var sum = UInt128.Zero;
            foreach (var (group, value) in values)
            {
                ref var tracked = ref CollectionsMarshal.GetValueRefOrAddDefault(_versions, group, out _);
                if (!ReferenceEquals(tracked.Value, value))
                {
                    var hash = BinaryPrimitives.ReadUInt128LittleEndian(SHA256.HashData(encode(value)));
                    tracked = (value, hash, hash == tracked.Hash ? tracked.Since : version);
                }

                sum = unchecked(sum + tracked.Hash);
            }

            _values = values;
            _sum = sum;
            return sum;
        }

        public ImmutableDictionary<RaftGroupId, TValue> After(long version) =>
            _versions
                .Where(tracked => tracked.Value.Since > version && _values.ContainsKey(tracked.Key))
                .ToImmutableDictionary(static tracked => tracked.Key, static tracked => tracked.Value.Value);
    }
}
