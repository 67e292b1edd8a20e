using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Raft.Storage.Clustering;

namespace Orleans.Hosting;

/// <summary>Registers the health check of <c>UseRaftClustering</c>.</summary>
public static class RaftClusteringHealthChecksBuilderExtensions
{
    /// <summary>
    /// Adds the check <c>raft-clustering</c>, tagged <c>ready</c>. It is degraded while this silo is a clustering voter
    /// and does not vote: its directory was lost, it has stopped, or it knows no leader. The silo serves all the same;
    /// the description says what to do, and until that is done no other voter should be taken down.
    /// </summary>
    /// <param name="builder">The health checks of a host whose silo has <c>UseRaftClustering</c>.</param>
    public static IHealthChecksBuilder AddRaftClustering(this IHealthChecksBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.AddCheck<ClusteringHealthCheck>("raft-clustering", HealthStatus.Degraded, ["raft", "ready"]);
    }
}
