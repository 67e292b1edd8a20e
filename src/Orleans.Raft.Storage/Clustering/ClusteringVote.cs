using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Clustering;

/// <inheritdoc cref="IClusteringVote"/>
internal sealed class ClusteringVote(ClusteringNode node) : IClusteringVote
{
    /// <inheritdoc/>
    public VoteReport Report() =>
        new()
        {
            Name = node.Name,
            Voters = { node.Table?.Voters.Values.Select(static voter => voter.Name) ?? [] },
            IsWorking = node.Voter is { HasLeader: true, Trouble.Length: 0 },
        };
}
