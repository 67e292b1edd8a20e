using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Options;
using Orleans.DurableJobs;

namespace Orleans.Raft.Journaling;

/// <summary>Reports jobs that will never run. Orleans only logs that once, on the silo that gives them up.</summary>
internal sealed class JobsHealthCheck(IDurableJobsStorageInspector inspector, IOptions<DurableJobsOptions> options)
    : IHealthCheck
{
    /// <inheritdoc/>
    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        var status = await inspector.InspectAsync(options.Value.ActiveProviderName, cancellationToken);
        return status.PoisonedShardCount == 0
            ? HealthCheckResult.Healthy($"Journals of jobs: {status.ShardCount}.")
            : new HealthCheckResult(
                context.Registration.FailureStatus,
                $"The jobs in {status.PoisonedShardCount} of {status.ShardCount} journals will not run, because their "
                    + $"silos died more often than {nameof(DurableJobsOptions)}."
                    + $"{nameof(DurableJobsOptions.MaxAdoptedCount)} allows. To run them, remove the properties "
                    + "DurableJobsPoisoned and DurableJobsAdoptedCount from those journals."
            );
    }
}
