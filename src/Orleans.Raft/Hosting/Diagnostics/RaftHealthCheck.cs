using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Orleans.Raft.Hosting;

/// <summary>Raft's health as a health check: whether something is broken, or whether the silo is ready.</summary>
internal sealed class RaftHealthCheck(RaftHost host, bool asksReadiness) : IHealthCheck
{
    /// <inheritdoc/>
    public Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(context);
        var health = host.GetHealth();
        var data = new Dictionary<string, object>(StringComparer.Ordinal)
        {
            ["silo"] = health.Silo,
            ["oldestWriteMs"] = health.OldestWrite.TotalMilliseconds,
        };
        foreach (var (group, fault) in health.Faulted)
        {
            data[$"faulted {group}"] = fault;
        }

        foreach (var (group, why) in health.NotReady)
        {
            data[$"not ready {group}"] = why;
        }

        var isWell = asksReadiness ? health.IsReady : !health.IsBroken;

        // A silo that fails the liveness check is restarted. So a fault that survives restarts only degrades the check:
        // otherwise all silos, which stop at the same command, would be restarted for ever.
        var status =
            isWell ? (asksReadiness || health.FewCopies is null ? HealthStatus.Healthy : HealthStatus.Degraded)
            : asksReadiness || health.MayRestartHelp ? context.Registration.FailureStatus
            : HealthStatus.Degraded;
        return Task.FromResult(new HealthCheckResult(status, health.Describe(), data: data));
    }
}
