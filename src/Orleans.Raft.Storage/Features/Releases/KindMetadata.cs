using System.Text.Json.Serialization;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Storage.Releases;

/// <summary>The cluster's metadata with the section about kinds of state.</summary>
internal sealed record KindMetadata : ClusterMetadata
{
    /// <summary>
    /// By provider, the kinds of which states have been stored. A silo can't ask a provider that it lacks.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public SortedDictionary<string, KindName[]>? StoredKinds { get; init; }

    public bool Has(string provider, KindName kind) => StoredKinds?.GetValueOrDefault(provider)?.Contains(kind) is true;

    public KindMetadata With(string provider, IEnumerable<KindName> kinds) =>
        this with
        {
            StoredKinds = new(StoredKinds ?? [], StringComparer.Ordinal)
            {
                [provider] = [.. (StoredKinds?.GetValueOrDefault(provider) ?? []).Union(kinds)],
            },
        };
}

/// <summary>The metadata store with that section.</summary>
internal sealed class KindMetadataStore(IFeatureHost raft) : MetadataStore<KindMetadata>(raft, waitsForRestore: false);
