using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Orleans.Raft.Hosting;

/// <summary>Raft's health as a health check: whether something is broken, or whether the silo is ready.</summary>
internal sealed class RaftHealthCheck(LocalRaft raft, bool asksReadiness) : IHealthCheck
{
    /// <inheritdoc/>
    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(context);
        var health = asksReadiness ? raft.GetHealth() : await raft.GetHealthWithClusterAsync(cancellationToken);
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

        foreach (var (silo, cause) in health.Cluster.Silos)
        {
            data[$"silo {silo}"] = cause;
        }

        if (!asksReadiness)
        {
            data["underReplicated"] = health.Cluster.UnderReplicated.Length;
            data["withoutMajority"] = health.Cluster.WithoutMajority.Length;
            data["disputed"] = health.Cluster.Disputed.Length;
        }

        var isWell = asksReadiness ? health.IsReady : !health.IsBroken;

        // A silo that fails the liveness check is restarted. So a fault that survives restarts only degrades the check:
        // otherwise all silos, which stop at the same command, would be restarted for ever.
        var isFlawless = health is { Waits: null, Rejection: null, IsDamaged: false, Findings.Count: 0 };
        var status = HealthStatus.Degraded;
        if (isWell && (asksReadiness || isFlawless))
        {
            status = HealthStatus.Healthy;
        }
        else if (!isWell && (asksReadiness || health.MayRestartHelp))
        {
            status = context.Registration.FailureStatus;
        }

        return new HealthCheckResult(status, health.Advise(), data: data);
    }
}
