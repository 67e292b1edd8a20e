using System.Globalization;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>Whether this silo serves grain calls, and how long without a further confirmation.</summary>
internal sealed class SingleActivationHealthCheck(SiloLease lease) : IHealthCheck
{
    /// <inheritdoc/>
    public Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(context);
        var left = lease.Left;
        return Task.FromResult(
            left > TimeSpan.Zero
                ? HealthCheckResult.Healthy(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"Grain calls are served for {left.TotalSeconds:0.0} s without a further confirmation."
                    )
                )
                : new HealthCheckResult(
                    context.Registration.FailureStatus,
                    $"Grain calls are held or refused. {lease.Reason}"
                )
        );
    }
}
