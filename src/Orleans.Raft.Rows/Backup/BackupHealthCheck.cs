using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Raft.Cluster;

namespace Orleans.Raft.Storage.Backup;

/// <summary>Whether the cluster has a recent backup, no damaged one, and no incomplete restore.</summary>
internal sealed class BackupHealthCheck(BackupService? service) : IHealthCheck
{
    /// <inheritdoc/>
    public Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(context);
        var failure = context.Registration.FailureStatus;
        try
        {
            return Task.FromResult(Check(failure));
        }
        catch (RaftUnavailableException exception)
        {
            return Task.FromResult(new HealthCheckResult(failure, exception.Message));
        }
    }

    private HealthCheckResult Check(HealthStatus failure)
    {
        if (service is null)
        {
            return new(failure, "This silo has neither Raft grain storage nor Raft reminders.");
        }

        if (service.Silo.MetadataStore.Closure is var (reason, remedy))
        {
            return new(failure, $"{reason} {remedy}");
        }

        return service.Condition is { } condition
            ? ResultOf(condition, service, failure)
            : new(failure, "This silo has not joined its cluster yet.");
    }

    private static HealthCheckResult ResultOf(BackupCondition condition, BackupService service, HealthStatus failure)
    {
        var data = condition.Age is { } age
            ? new Dictionary<string, object> { ["ageSeconds"] = age.TotalSeconds }
            : null;
        var findings = service
            .Find()
            .Concat(
                condition is { Age: null, IsOverdue: false }
                    ? [Finding.Degraded(condition.Description, service.Remedy)]
                    : []
            );
        return string.Join(' ', findings.Select(static one => $"{one.Message} {one.Remedy}")) is { Length: > 0 } text
            ? new(failure, text, data: data)
            : new(HealthStatus.Healthy, condition.Description, data: data);
    }
}
