using System.Text.Json.Serialization;

namespace Orleans.Raft.Storage.Metadata;

/// <summary>
/// The move of one provider's states, or of the reminders, as the <see cref="ClusterMetadata"/> have it.
/// </summary>
/// <param name="Phase">Which storage serves.</param>
/// <param name="Epoch">Rises with each change of the phase. 0 until a move starts.</param>
/// <param name="FirstEpoch">The epoch with which the latest move began.</param>
/// <param name="IsOutward">Whether that move began in Raft.</param>
internal sealed record MoveState(
    RaftMovePhase Phase,
    [property: JsonPropertyName("turn")] long Epoch,
    [property: JsonPropertyName("firstTurn")] long FirstEpoch,
    bool IsOutward
) : MetadataObject
{
    public static MoveState InOther { get; } = new(RaftMovePhase.InOther, 0, 0, false) { IsSettled = true };

    public static MoveState InRaft { get; } = new(RaftMovePhase.InRaft, 0, 0, true) { IsSettled = true };

    /// <summary>That of the family's groups. When they are dropped, the move state no longer applies.</summary>
    public long Incarnation { get; init; }

    /// <summary>Whether this epoch's work is done.</summary>
    public bool IsSettled { get; init; }

    /// <summary>How many listed states Raft has; null until one pass through the listing has had no failure.</summary>
    public long? Copied { get; init; }

    /// <summary>How many states of that pass did not exist.</summary>
    public long Absent { get; init; }

    /// <summary>
    /// How many states that pass has left to the finish: on the way in those whose keys may not be exact, and on the way
    /// out those that have failed. 0 again once a check has found none.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long Skipped { get; init; }

    /// <summary>False in a move that began below feature level 14, as those of release 0.4.0 did.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsWatched { get; init; }

    /// <summary>Identifies the latest sign that the other storage has lost writes; null once a check has followed.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public Guid? Setback { get; init; }

    /// <summary>Whether Raft serves kept copies, and their differences have yet to be settled.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsResumed { get; init; }

    /// <summary>Whether the groups keep their records when the other storage serves.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool KeepsCopies { get; init; }

    /// <summary>Whether Raft serves because the move was given up. A new declaration then begins anew.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsAbandoned { get; init; }

    /// <summary>In a state of epoch 0, the last epoch of an abandoned move.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("formerTurn")]
    public long FormerEpoch { get; init; }

    /// <summary>The highest epoch that a group's gate can have. Recording a declaration takes one.</summary>
    [JsonIgnore]
    public long GateEpoch => Epoch == 0 ? FormerEpoch + 1 : Epoch;

    /// <summary>Whether the groups have all states.</summary>
    [JsonIgnore]
    public bool IsWhole => Phase is RaftMovePhase.InRaft || (Phase is RaftMovePhase.Moving && IsOutward);

    /// <summary>Whether calls wait, because neither storage serves.</summary>
    [JsonIgnore]
    public bool IsSwitching => Phase is RaftMovePhase.Starting or RaftMovePhase.Returning;

    /// <summary>Whether the groups still have what they had when the other storage took over.</summary>
    [JsonIgnore]
    public bool HasCopies => Phase is RaftMovePhase.InOther && KeepsCopies;

    /// <summary>The state of the next epoch.</summary>
    public MoveState Then(RaftMovePhase phase) => this with { Phase = phase, Epoch = Epoch + 1, IsSettled = false };
}
