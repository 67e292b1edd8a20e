using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Whether this silo's own voter takes part. While it does not, the silo works through the other voters, so only this
/// check shows that the membership table is one failure closer to losing its majority.
/// </summary>
internal sealed class ClusteringHealthCheck(ClusteringNode node) : IHealthCheck
{
    /// <inheritdoc/>
    public Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(context);
        if (node.Voter is not { } voter)
        {
            return Task.FromResult(HealthCheckResult.Healthy($"{node.Name} is not a clustering voter."));
        }

        var trouble =
            voter.Trouble.Length > 0 ? voter.Trouble
            : voter.HasLeader ? ""
            : "it knows no leader. It has no vote yet, or no majority of the voters answers it, or another one took its "
                + "place while it was away";
        return Task.FromResult(
            trouble.Length == 0
                ? HealthCheckResult.Healthy($"The clustering voter {node.Name} takes part.")
                : new HealthCheckResult(
                    context.Registration.FailureStatus,
                    $"The clustering voter {node.Name} does not vote: {trouble}"
                )
        );
    }
}
