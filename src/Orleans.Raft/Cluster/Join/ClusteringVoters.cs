namespace Orleans.Raft.Cluster;

/// <summary>
/// The silos that hold the membership table, where the silos themselves do. Those of them that have Raft storage begin
/// the cluster if no initial silos are configured.
/// </summary>
/// <param name="Names">Their names as configured; letter case may differ from the silos' own spelling.</param>
/// <param name="OwnName">This silo's name in clustering, where it was given one for that purpose.</param>
internal sealed record ClusteringVoters(IReadOnlyCollection<string> Names, string? OwnName = null)
{
    /// <summary>The voters, this silo among them under the name that Orleans has for it.</summary>
    public IReadOnlyCollection<string> SeenBy(string silo) =>
        [.. Names.Select(name => name.Equals(OwnName, StringComparison.OrdinalIgnoreCase) ? silo : name)];
}
