namespace Orleans.Raft;

/// <summary>How far the move of a provider's states is.</summary>
public sealed record RaftMoveStatus
{
    internal const int MaxCount = 100_000;

    /// <summary>The Raft provider.</summary>
    public required string Provider { get; init; }

    /// <summary>The grain storage from or to which the states move.</summary>
    public required string OtherProvider { get; init; }

    /// <summary>Whether the states move out of Raft.</summary>
    public bool IsOutward { get; init; }

    /// <summary>Which storage serves.</summary>
    public RaftMovePhase Phase { get; init; }

    /// <summary>
    /// Whether the phase's background work is done: the pass through the listing while the states are moving, and the
    /// deletion of what is no longer needed afterwards.
    /// </summary>
    public bool IsSettled { get; init; }

    /// <summary>Whether Raft keeps what it had when the other storage took over.</summary>
    public bool HasCopies { get; init; }

    /// <summary>The listed states that Raft has so far. 0 on the way out.</summary>
    public long Copied { get; init; }

    /// <summary>The listed states that were cleared or do not exist.</summary>
    public long Absent { get; init; }

    /// <summary>
    /// The listed states that the completed copy has left out, because they lacked a rule of
    /// <see cref="RaftMove.WithKeys"/>. On the way out, those that Raft lacks or that could not be checked. A rehearsal
    /// or a comparison that finds none resets it.
    /// </summary>
    public long Skipped { get; init; }

    /// <summary>The listed states that have failed. They are tried again every ten seconds.</summary>
    public long Failed { get; init; }

    /// <summary>The states whose last change the other storage lacks, counted up to 100,000.</summary>
    public long Pending { get; init; }

    /// <summary>The states that were copied for a grain and that the listing has not had, counted up to 100,000.</summary>
    public long Unlisted { get; init; }

    /// <summary>Up to 20 reasons why the move does not advance, or why this status may be incomplete.</summary>
    public IReadOnlyList<RaftMoveProblem> Problems { get; init; } = [];
}
