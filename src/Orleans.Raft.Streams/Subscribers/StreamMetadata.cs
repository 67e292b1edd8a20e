using System.Text.Json.Serialization;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Storage.Streams;

/// <summary>The cluster's metadata with the section of the stream providers.</summary>
internal sealed record StreamMetadata : ClusterMetadata
{
    /// <summary>The grain classes that subscribe implicitly, by provider and grain type; null if there have been none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public Dictionary<string, Dictionary<string, SubscriberRecord>>? ImplicitSubscribers { get; init; }

    public Dictionary<string, SubscriberRecord> SubscribersOf(string provider) =>
        ImplicitSubscribers?.GetValueOrDefault(provider) ?? [];

    /// <summary>Returns this object if nothing changes.</summary>
    public StreamMetadata WithSubscribers(string provider, Dictionary<string, SubscriberRecord> subscribers) =>
        subscribers.Count == SubscribersOf(provider).Count && !subscribers.Except(SubscribersOf(provider)).Any()
            ? this
            : this with
            {
                ImplicitSubscribers = new(ImplicitSubscribers ?? []) { [provider] = subscribers },
            };
}

/// <summary>What the cluster remembers of a grain class that subscribes implicitly.</summary>
/// <param name="Bindings">Its stream bindings in Orleans' manifest, as a JSON array of objects.</param>
internal sealed record SubscriberRecord(string Bindings) : MetadataObject
{
    /// <summary>The <see cref="Ended"/> of a class whose waiting events an operator has given up.</summary>
    public static readonly DateTimeOffset Discarded = DateTimeOffset.MinValue;

    /// <summary>Since when no silo has had the class; null if one has, or if the absence has been short so far.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public DateTimeOffset? AbsentSince { get; init; }

    /// <summary>
    /// When its subscriptions have ended; null if they have not. Events that were published until then become dead
    /// letters, and later ones are not for this class.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public DateTimeOffset? Ended { get; init; }
}

/// <summary>Reads and changes the <see cref="StreamMetadata"/>.</summary>
internal sealed class StreamMetadataStore(IFeatureHost raft)
    : MetadataStore<StreamMetadata>(raft, waitsForRestore: false);
