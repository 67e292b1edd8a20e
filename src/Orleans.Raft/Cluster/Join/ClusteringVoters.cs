namespace Orleans.Raft.Cluster;

/// <summary>
/// The voters of the membership table, if the silos hold that table themselves. The voters that have Raft storage
/// bootstrap the cluster if no initial silos are configured.
/// </summary>
/// <param name="Names">Their names as configured; letter case may differ from the silos' own spelling.</param>
/// <param name="OwnName">This silo's name in clustering, where it was given one for that purpose.</param>
internal sealed record ClusteringVoters(IReadOnlyCollection<string> Names, string? OwnName = null)
{
    /// <summary>The voters' names, with this silo's name in clustering replaced by its name in Orleans.</summary>
    public IReadOnlyCollection<string> SeenBy(string silo) =>
        [.. Names.Select(name => name.Equals(OwnName, StringComparison.OrdinalIgnoreCase) ? silo : name)];
}
