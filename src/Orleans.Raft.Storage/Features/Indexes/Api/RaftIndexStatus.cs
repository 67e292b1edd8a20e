namespace Orleans.Raft;

/// <summary>One version of an index or of an expiry, and how far it is built.</summary>
public sealed record RaftIndexStatus
{
    internal RaftIndexStatus() { }

    /// <summary>The index's name.</summary>
    public string Name { get; internal init; } = "";

    /// <summary>Its version.</summary>
    public int Version { get; internal init; }

    /// <summary>The type of the grains whose states it covers.</summary>
    public GrainType GrainType { get; internal init; }

    /// <summary>The name of those states.</summary>
    public string StateName { get; internal init; } = "";

    /// <summary>Its columns.</summary>
    public IReadOnlyList<RaftIndexColumn> Columns { get; internal init; } = [];

    /// <summary>The values that it includes.</summary>
    public IReadOnlyList<RaftIndexColumn> Included { get; internal init; } = [];

    /// <summary>The span of an expiry; null for an index.</summary>
    public TimeSpan? ExpireAfter { get; internal init; }

    /// <summary>Whether the silo that was asked declares it.</summary>
    public bool IsDeclared { get; internal init; }

    /// <summary>Whether it is complete, so that queries can be answered.</summary>
    public bool IsReady { get; internal init; }

    /// <summary>The number of the provider's groups.</summary>
    public int Groups { get; internal init; }

    /// <summary>The number of groups in which the build has finished.</summary>
    public int BuiltGroups { get; internal init; }

    /// <summary>How many states the build has visited.</summary>
    public long BuiltStates { get; internal init; }

    /// <summary>
    /// How many states wait for their entries, because a silo without the declaration wrote them, or because a selector
    /// fails on them.
    /// </summary>
    public long PendingStates { get; internal init; }

    /// <summary>Some of the pending states on which a selector fails.</summary>
    public IReadOnlyList<RaftIndexFinding> Failures { get; internal init; } = [];

    /// <summary>
    /// Whether it is declared with <see cref="RaftIndex{TState}.Unique"/>, no two states have the same value, and all
    /// groups reject a write that would change that.
    /// </summary>
    public bool IsUnique { get; internal init; }

    /// <summary>Why an index that is declared unique is not so yet; null if it is, and for any other index.</summary>
    public string? WhyNotUnique { get; internal init; }

    /// <summary>Up to 20 states whose value another state has too, so that it can't become unique.</summary>
    public IReadOnlyList<RaftIndexFinding> Duplicates { get; internal init; } = [];

    /// <summary>Why it is not ready; null if it is.</summary>
    public string? Reason { get; internal init; }
}
