using System.Text.Json;
using System.Text.Json.Serialization;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Admin;

/// <summary>A state with its value, as the HTTP API shows it.</summary>
/// <param name="State">Which state it is.</param>
/// <param name="Serializer">The serializer that wrote it, for people.</param>
/// <param name="SerializerId">The same for the route that restores a state.</param>
/// <param name="ValueType">The type that its grain declares.</param>
/// <param name="Value">The state as JSON.</param>
/// <param name="Note">Why there is no JSON.</param>
/// <param name="Payload">The stored bytes.</param>
internal sealed record StateValueView(
    StateView State,
    string Serializer,
    uint SerializerId,
    string? ValueType,
    JsonElement? Value,
    string? Note,
    ReadOnlyMemory<byte>? Payload
)
{
    /// <summary>Says that the key has another reading, which has a state too.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Ambiguity { get; init; }

    /// <summary>Says that the grain may have been erased since the backup.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? ErasureWarning { get; init; }

    /// <summary>In an export: the number of an event-sourced state's events.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public int? Version { get; init; }

    /// <summary>The name and the time of the backup that it is from.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public object? Backup { get; init; }

    /// <summary>Shows a record.</summary>
    /// <param name="view">Which state it is.</param>
    /// <param name="record">Its bytes.</param>
    /// <param name="keys">Knows the grains' classes.</param>
    public static StateValueView Of(StateView view, RaftStateRecord record, GrainKeys keys) =>
        Of(view, record, StateJson.ClassOf(keys.ClassOf(view.Type), record.StateName, keys.Services));

    /// <summary>Shows a record whose class has been looked up.</summary>
    public static StateValueView Of(StateView view, RaftStateRecord record, ShownClass shownClass)
    {
        var (value, type, note) = StateJson.Read(record, shownClass);
        return new(
            view with
            {
                Bytes = record.Payload.Length,
            },
            record.SerializerId.ToString(),
            record.SerializerId.Value,
            type?.ToString(),
            value,
            note,
            record.Payload
        );
    }
}
