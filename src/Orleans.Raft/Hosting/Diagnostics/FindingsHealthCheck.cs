using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Orleans.Raft.Hosting;

/// <summary>Adds what the silo's features have found to a health check.</summary>
internal sealed class FindingsHealthCheck(IHealthCheck check, IEnumerable<IHealthFindings> features) : IHealthCheck
{
    /// <inheritdoc/>
    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        var result = await check.CheckHealthAsync(context, cancellationToken);
        var found = string.Join(' ', features.SelectMany(static feature => feature.Find()));
        return found.Length == 0 ? result
            : result.Status is HealthStatus.Healthy ? HealthCheckResult.Degraded(found, data: result.Data)
            : new HealthCheckResult(result.Status, $"{result.Description} {found}", result.Exception, result.Data);
    }
}
