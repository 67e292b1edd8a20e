using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Raft.Hosting;

namespace Orleans.Hosting;

/// <summary>Registers Raft's health checks.</summary>
public static class RaftHealthChecksBuilderExtensions
{
    /// <summary>
    /// Adds three checks. <c>raft</c>, tagged <c>live</c>, fails when a restart may help: the log store has failed, the
    /// disk hangs, or a replica of this silo has faulted. It is degraded until the silo has joined, when a replica
    /// would fault again, while any group of the cluster lacks a working copy or a majority, while groups have fewer
    /// copies than configured although there are enough silos, and while replicas are on silos that are not holders.
    /// <c>raft-ready</c>, tagged <c>ready</c>, fails besides before the cluster has begun and until every replica
    /// of this silo is a caught-up voter of a group with a leader: take the next silo down only then. It also fails
    /// while the cluster waits for the restore of a backup.
    /// <c>raft-traffic</c>, tagged <c>traffic</c>, is for load balancers and Kubernetes' readiness probe. It fails until
    /// the silo has caught up after its start, during a restore, and for the silo's own faults. It ignores groups that
    /// have lost their majority, so that the other groups remain reachable.
    /// </summary>
    /// <example>
    /// <code>
    /// using Microsoft.Extensions.DependencyInjection;
    ///
    /// builder.Services.AddHealthChecks().AddRaft();
    /// </code>
    /// </example>
    /// <param name="builder">The health checks of a host with a silo that has Raft.</param>
    public static IHealthChecksBuilder AddRaft(this IHealthChecksBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.TryAddSingleton<TrafficHealthCheck>();
        return builder
            .Add(Check("raft", "live", asksReadiness: false))
            .Add(Check("raft-ready", "ready", asksReadiness: true))
            .AddCheck<TrafficHealthCheck>("raft-traffic", HealthStatus.Unhealthy, ["traffic"]);
    }

    /// <summary>
    /// Adds two checks for deployment scripts. <c>raft-can-stop</c>, tagged <c>can-stop</c>, is healthy when every group
    /// and the membership table keep a majority without this silo. <c>raft-removable</c>, tagged <c>removable</c>, is
    /// healthy when this silo has no replica and no vote, and is no holder. Both fail on silos that work well, so keep
    /// them out of liveness and readiness probes, and out of endpoints that run all checks.
    /// </summary>
    /// <example>
    /// <code>
    /// using Microsoft.Extensions.DependencyInjection;
    ///
    /// builder.Services.AddHealthChecks().AddRaft().AddRaftMaintenance();
    /// </code>
    /// </example>
    /// <param name="builder">The health checks of a host with a silo that has Raft.</param>
    public static IHealthChecksBuilder AddRaftMaintenance(this IHealthChecksBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Add(Departure("can-stop", isForGood: false)).Add(Departure("removable", isForGood: true));
    }

    private static HealthCheckRegistration Departure(string tag, bool isForGood) =>
        new(
            $"raft-{tag}",
            services => new DepartureHealthCheck(services.GetRequiredService<LocalRaft>(), isForGood),
            HealthStatus.Unhealthy,
            [tag]
        );

    private static HealthCheckRegistration Check(string name, string tag, bool asksReadiness) =>
        new(
            name,
            services => new RaftHealthCheck(services.GetRequiredService<LocalRaft>(), asksReadiness),
            HealthStatus.Unhealthy,
            ["raft", tag]
        );
}
