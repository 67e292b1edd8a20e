using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Clustering;

namespace Orleans.Raft.Testing;

/// <summary>What the rig's application cannot learn from the public API.</summary>
internal static class LocalVoter
{
    public static bool Leads(IServiceProvider services) =>
        services.GetService<ClusteringNode>()?.Voter is Voter { IsLeader: true };
}
