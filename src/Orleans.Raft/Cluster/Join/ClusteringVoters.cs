namespace Orleans.Raft.Cluster;

/// <summary>
/// The voters of the membership table, if the silos hold that table themselves. The voters that have Raft storage
/// bootstrap the cluster if no initial silos are configured.
/// </summary>
/// <param name="Names">Their names as configured; letter case may differ from the silos' own spelling.</param>
/// <param name="OwnName">This silo's name in clustering, where it was given one for that purpose.</param>
internal sealed record ClusteringVoters(IReadOnlyCollection<string> Names, string? OwnName = null)
{
    /// <summary>How many of them vote.</summary>
    public int Count { get; init; } = Names.Count;

    /// <summary>Where this silo's voter keeps its data; null if that is with the silo's other data.</summary>
    public string? DataDirectory { get; init; }

    /// <summary>
    /// How many of them found the cluster. The control group keeps a replica for each founder, so a dead spare among the
    /// founders would weaken it for good. But three silos give it three replicas, even if only one of them votes.
    /// </summary>
    public int FounderCount => Math.Max(Count, Names.Count >= 3 ? 3 : 1);

    /// <summary>The voters' names, with this silo's name in clustering replaced by its name in Orleans.</summary>
    public IReadOnlyCollection<string> SeenBy(string silo) =>
        [.. Names.Select(name => name.Equals(OwnName, StringComparison.OrdinalIgnoreCase) ? silo : name)];
}
