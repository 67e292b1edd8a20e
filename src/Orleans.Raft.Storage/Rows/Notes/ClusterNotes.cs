using System.Text.Json;
using System.Text.Json.Serialization;

namespace Orleans.Raft.Storage.Notes;

/// <summary>
/// What all silos must know about restores, expiry and moves, also after restarts. The catalog has it as one JSON object,
/// so names and numbers must not change. A feature with sections that no other one reads adds them in a derived record.
/// </summary>
internal record ClusterNotes : StoredNote
{
    /// <summary>The latest restore.</summary>
    public RestoreNote? Restore { get; init; }

    /// <summary>Why expiry was paused, unless that was by <see cref="Restore"/>; null if it was not.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? ExpiryPause { get; init; }

    /// <summary>The run of the last restore after which expiry was resumed.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public Guid? ExpiryResumedAfter { get; init; }

    /// <summary>The moves of states, by Raft provider; null if there has never been one.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyDictionary<string, MoveNote>? Moves { get; init; }

    public static TNotes Parse<TNotes>(string text)
        where TNotes : ClusterNotes =>
        JsonSerializer.Deserialize<TNotes>(text.Length == 0 ? "{}" : text, JsonSerializerOptions.Web)!;

    public string Encode() => JsonSerializer.Serialize(this, GetType(), JsonSerializerOptions.Web);

    /// <summary>Why no state may expire; null if states may (docs/internals/safety.md#expiry-pause).</summary>
    public string? WhyExpiryPaused() =>
        ExpiryPause
        ?? (
            Restore is { } restore && restore.Run != ExpiryResumedAfter
                ? $"the backup '{restore.Name}' was restored"
                : null
        );

    public MoveNote? MoveOf(string provider) => Moves?.GetValueOrDefault(provider);

    public ClusterNotes WithMove(string provider, MoveNote move) =>
        this with
        {
            Moves = new Dictionary<string, MoveNote>(Moves ?? new Dictionary<string, MoveNote>()) { [provider] = move },
        };
}
