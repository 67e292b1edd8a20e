namespace Orleans.Raft.Storage.Clustering;

/// <summary>All that <see cref="EvictionRules"/> know about one eviction.</summary>
/// <param name="Table">The version that the write names. Its ETag puts concurrent evictions in order.</param>
/// <param name="Target">The row of the silo that would be evicted.</param>
/// <param name="SiloContact">What this silo has heard of it through Orleans' connections.</param>
/// <param name="Heard">The voters that answer on their clustering ports, including this silo's own.</param>
/// <param name="EvictAfter">Null if the application's own probe settings decide.</param>
internal sealed record EvictionFacts(
    TableView Table,
    SiloRow Target,
    SiloContact SiloContact,
    IReadOnlyCollection<VoterBinding> Heard,
    TimeSpan? EvictAfter
)
{
    public DateTimeOffset Now { get; init; }

    /// <summary>For how long this silo has kept voting against the target, while the table kept answering.</summary>
    public TimeSpan SuspectedFor { get; init; }

    /// <summary>The target may stand at a breakpoint.</summary>
    public bool MayBeDebugged { get; init; }

    /// <summary>The addresses of the silos that have been silent for some seconds, and so may be lost too.</summary>
    public IReadOnlyCollection<string> Silent { get; init; } = [];

    /// <summary>For each Raft group, the names of the silos with its replicas.</summary>
    public IEnumerable<string[]> Groups { get; init; } = [];
}

/// <summary>Why an eviction has to wait.</summary>
internal enum EvictionDelayReason
{
    RecentlyHeard,
    VoterAnswers,
    Breakpoint,
    TableNeedsIt,
    GroupNeedsIt,
    TooManyEvicted,
}
