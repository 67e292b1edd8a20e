namespace Orleans.Raft;

/// <summary>The states of one expiry, by their deadlines. The numbers include the states of active grains.</summary>
public sealed record RaftExpiryCount
{
    internal RaftExpiryCount() { }

    /// <summary>The name of the grain storage provider.</summary>
    public string Provider { get; internal init; } = "";

    /// <summary>The type of the grains whose states expire.</summary>
    public GrainType GrainType { get; internal init; }

    /// <summary>The name of those states.</summary>
    public string StateName { get; internal init; } = "";

    /// <summary>The declared span.</summary>
    public TimeSpan ExpireAfter { get; internal init; }

    /// <summary>The states whose deadline has passed; null if they could not be counted.</summary>
    public long? Overdue { get; internal init; }

    /// <summary>The other states whose deadline is within the given time; null if they could not be counted.</summary>
    public long? Upcoming { get; internal init; }

    /// <summary>All states that have a deadline; null if they could not be counted.</summary>
    public long? Total { get; internal init; }

    /// <summary>
    /// The states that do not expire because the selector fails on them; null if they could not be counted. They are
    /// not part of the other numbers.
    /// </summary>
    public long? Failed { get; internal init; }

    /// <summary>Why they could not be counted, for example because the index is being built; else null.</summary>
    public string? Problem { get; internal init; }
}
