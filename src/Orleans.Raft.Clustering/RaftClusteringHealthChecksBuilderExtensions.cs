using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Raft.Storage.Clustering;

namespace Orleans.Hosting;

/// <summary>Registers the health check of <c>UseRaftClustering</c>.</summary>
public static class RaftClusteringHealthChecksBuilderExtensions
{
    /// <summary>
    /// Adds the check <c>raft-clustering</c>, tagged <c>ready</c>. The check is degraded while this silo is a
    /// clustering voter and does not vote: the voter has lost its directory, has stopped, or knows no leader. The silo
    /// still serves. The description says what to do; until that is done, no other voter should be taken down.
    /// </summary>
    /// <param name="builder">The health checks of a host whose silo has <c>UseRaftClustering</c>.</param>
    public static IHealthChecksBuilder AddRaftClustering(this IHealthChecksBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Add(
            new HealthCheckRegistration(
                "raft-clustering",
                static services => new ClusteringHealthCheck(
                    services.GetService<ClusteringNode>()
                        ?? throw new OrleansConfigurationException(
                            "The health check raft-clustering needs UseRaftClustering() on the silo. "
                                + "Add that call, or remove AddRaftClustering()."
                        )
                ),
                HealthStatus.Degraded,
                ["raft", "ready"]
            )
        );
    }
}
