using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Raft.Cluster;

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
        if ((node.Vacancy ?? node.Voter?.Damage) is { } damage)
        {
            return Task.FromResult(
                HealthCheckResult.Degraded($"The clustering voter {node.Name} is damaged: {damage}")
            );
        }

        if (node.Voter is not { } voter)
        {
            return Task.FromResult(
                node.Table?.HasVoter(node.Name) is true
                    ? new HealthCheckResult(
                        context.Registration.FailureStatus,
                        $"The clustering voter {node.Name} does not vote: Voters does not name it, and it has not "
                            + "opened its folder clustering. Name it in Voters again until its vote has moved"
                    )
                    : HealthCheckResult.Healthy($"{node.Name} is not a clustering voter.")
            );
        }

        // Also if the spare waits for a vote: that needs the rolling restart to go on, which may wait for this check.
        if (voter is { IsSpare: true, Finding.Length: 0 })
        {
            return Task.FromResult(HealthCheckResult.Healthy($"{node.Name} is a spare for the clustering voters."));
        }

        var finding = voter.Finding;
        if (finding.Length == 0 && !voter.HasLeader)
        {
            finding =
                "it knows no leader. It has no vote yet, or no majority of the voters answers it, or another one took its "
                + "place while it was away";
        }

        return Task.FromResult(
            finding.Length == 0
                ? HealthCheckResult.Healthy($"The clustering voter {node.Name} takes part.")
                : new HealthCheckResult(
                    context.Registration.FailureStatus,
                    $"The clustering voter {node.Name} does not vote: {finding.TrimEnd('.')}. {Remedies.VoterIdle(node.Name)}"
                )
        );
    }
}
