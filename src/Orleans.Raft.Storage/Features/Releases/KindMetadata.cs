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

    /// <summary>The encoded history of the <see cref="CatalogGuard"/>, in Base64.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Layouts { get; init; }

    [JsonIgnore]
    public ReleaseHistory History =>
        Layouts is null ? ReleaseHistory.Empty : ReleaseHistory.Decode(Convert.FromBase64String(Layouts));

    public KindMetadata With(ReleaseHistory history) =>
        this with
        {
            Layouts = Convert.ToBase64String(history.Encode()),
        };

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
