using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Raft.Storage.SingleActivation;

namespace Orleans.Hosting;

/// <summary>Registers the health check of the silo's lease.</summary>
public static class RaftSingleActivationHealthChecksBuilderExtensions
{
    /// <summary>
    /// Adds the check <c>raft-single-activation</c>, tagged <c>ready</c> and <c>traffic</c>. It is unhealthy while the
    /// silo has no lease, and says why; otherwise it says how long the silo serves without a further
    /// confirmation.
    /// </summary>
    /// <param name="builder">The health checks of a host whose silo has Raft clustering or a Raft grain storage.</param>
    public static IHealthChecksBuilder AddRaftSingleActivation(this IHealthChecksBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Add(
            new HealthCheckRegistration(
                "raft-single-activation",
                static services => new SingleActivationHealthCheck(
                    services.GetService<SiloLease>()
                        ?? throw new OrleansConfigurationException(
                            "The health check raft-single-activation needs UseRaft() on the silo. "
                                + "Add that call, or remove AddRaftSingleActivation()."
                        )
                ),
                HealthStatus.Unhealthy,
                ["raft", "ready", "traffic"]
            )
        );
    }
}
