using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Orleans.Raft.Hosting;

/// <summary>Whether this silo can be stopped now, or removed for good, as a health check.</summary>
internal sealed class DepartureHealthCheck(LocalRaft raft, bool isForGood) : IHealthCheck
{
    /// <inheritdoc/>
    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(context);
        try
        {
            var check = await raft.Management.Plans.CheckAsync(raft.Silo, isForGood, cancellationToken);
            return new(check.IsSafe ? HealthStatus.Healthy : context.Registration.FailureStatus, check.Description);
        }
        catch (RaftUnavailableException exception)
        {
            return new(context.Registration.FailureStatus, exception.Message);
        }
    }
}
