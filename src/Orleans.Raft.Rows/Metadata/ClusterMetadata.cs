using System.Text.Json;
using System.Text.Json.Serialization;

namespace Orleans.Raft.Storage.Metadata;

/// <summary>
/// What all silos must know about restores, expiry and moves, also after restarts. The catalog has it as one JSON object,
/// so names and numbers must not change. A feature with sections that no other one reads adds them in a derived record.
/// </summary>
internal record ClusterMetadata : MetadataObject
{
    /// <summary>The latest restore.</summary>
    public RestoreStatus? Restore { get; init; }

    /// <summary>Why expiry was paused, unless that was by <see cref="Restore"/>; null if it was not.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? ExpiryPause { get; init; }

    /// <summary>The run of the last restore after which expiry was resumed.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public Guid? ExpiryResumedAfter { get; init; }

    /// <summary>The moves of states, by Raft provider; null if there has never been one.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyDictionary<string, MoveState>? Moves { get; init; }

    // Most clusters have none, and their starts are spared the serializer's first use.
    public static TMetadata Parse<TMetadata>(string text)
        where TMetadata : ClusterMetadata, new() =>
        text.Length == 0 ? new() : JsonSerializer.Deserialize<TMetadata>(text, JsonSerializerOptions.Web)!;

    public string Encode() => JsonSerializer.Serialize(this, GetType(), JsonSerializerOptions.Web);

    /// <summary>Why no state may expire; null if states may (docs/safety/expiry.md#expiry-pause).</summary>
    public string? WhyExpiryPaused() =>
        ExpiryPause
        ?? (
            Restore is { } restore && restore.Run != ExpiryResumedAfter
                ? $"the backup '{restore.Name}' was restored"
                : null
        );

    public MoveState? MoveOf(string provider) => Moves?.GetValueOrDefault(provider);

    public ClusterMetadata WithMove(string provider, MoveState move) =>
        this with
        {
            Moves = new Dictionary<string, MoveState>(Moves ?? new Dictionary<string, MoveState>())
            {
                [provider] = move,
            },
        };
}
