using System.Text.Json.Serialization;

namespace Orleans.Raft.Storage.Notes;

/// <summary>
/// The move of one provider's states, or of the reminders, as the <see cref="ClusterNotes"/> have it.
/// </summary>
/// <param name="Phase">Which storage serves.</param>
/// <param name="Turn">Rises with each change of the phase. 0 in a note that is only assumed.</param>
/// <param name="FirstTurn">The turn with which the latest move began.</param>
/// <param name="IsOutward">Whether that move began in Raft.</param>
internal sealed record MoveNote(RaftMovePhase Phase, long Turn, long FirstTurn, bool IsOutward) : StoredNote
{
    /// <summary>The feature level from which the catalog may have such a note.</summary>
    public const int Level = Wire.FeatureLevels.Moves;

    public static MoveNote InOther { get; } = new(RaftMovePhase.InOther, 0, 0, false) { IsSettled = true };

    public static MoveNote InRaft { get; } = new(RaftMovePhase.InRaft, 0, 0, true) { IsSettled = true };

    /// <summary>That of the family's groups. When they are dropped, the note no longer applies.</summary>
    public long Incarnation { get; init; }

    /// <summary>Whether this turn's work is done.</summary>
    public bool IsSettled { get; init; }

    /// <summary>How many listed states Raft has; null until one pass through the listing has had no failure.</summary>
    public long? Copied { get; init; }

    /// <summary>How many states of that pass did not exist.</summary>
    public long Absent { get; init; }

    /// <summary>Whether the groups have all states.</summary>
    [JsonIgnore]
    public bool IsWhole => Phase is RaftMovePhase.InRaft || (Phase is RaftMovePhase.Moving && IsOutward);

    /// <summary>Whether the groups have only some of the states, or outdated ones.</summary>
    [JsonIgnore]
    public bool IsPartial => !IsWhole && this is not { Phase: RaftMovePhase.InOther, IsSettled: true };

    /// <summary>The note of the next turn.</summary>
    public MoveNote Then(RaftMovePhase phase) => this with { Phase = phase, Turn = Turn + 1, IsSettled = false };
}
