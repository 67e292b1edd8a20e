using System.Text.Json;
using System.Text.Json.Serialization;

namespace Orleans.Raft.Storage.Metadata;

/// <summary>
/// A JSON object in the cluster's metadata. Each change rewrites all metadata, so an object keeps the members that it
/// does not know, which belong to another feature or to a later release.
/// </summary>
internal abstract record MetadataObject
{
    [JsonExtensionData]
    public UnknownMembers? Unknown { get; init; }
}

/// <summary>Members that compare by value, as the records that hold them do.</summary>
internal sealed class UnknownMembers : Dictionary<string, JsonElement>
{
    public override bool Equals(object? obj) =>
        obj is UnknownMembers other
        && Count == other.Count
        && this.All(one => other.TryGetValue(one.Key, out var value) && JsonElement.DeepEquals(one.Value, value));

    public override int GetHashCode() => Count;
}
