using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Whether a load balancer should send requests to this silo.
/// <para>
/// A group without a majority leaves all its replicas without a leader, on all its silos at once. A check that fails for
/// that takes every silo out of the load balancer, although the other groups work. So this check ignores such groups. But
/// Kubernetes has one readiness probe for traffic and for rolling updates, so a silo that has just started passes only when
/// its other replicas have caught up and its voter votes. After that, only its own faults count,
/// and that it can serve nothing while <see cref="ServingSiloFinder"/> finds a silo that can.
/// </para>
/// </summary>
internal sealed class TrafficHealthCheck(LocalRaft raft) : IHealthCheck
{
    private readonly ServingSiloFinder _others = new(raft);
    private volatile bool _hasCaughtUp;

    /// <inheritdoc/>
    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(context);
        var health = raft.GetHealth();
        if (!health.IsReady && raft.IsOpen)
        {
            var cluster = await raft.Opened.Survey.JudgeAnewAsync(cancellationToken);
            health = raft.GetHealth() with { Cluster = cluster };
        }

        var isInService = raft.IsOpen && raft.Opened.IsInService;
        var reason = isInService ? WhyNot(health, _hasCaughtUp, raft.LacksVote) : "it is starting or stopping";
        _hasCaughtUp = reason is null || (_hasCaughtUp && health.Waits is null);
        if (reason is null && await _others.FindBetterAsync(cancellationToken) is { } other)
        {
            reason = $"its storage calls can't succeed, while {other} serves callers. Check this silo's network.";
        }

        return reason is null
            ? HealthCheckResult.Healthy($"{health.Silo} takes requests.")
            : new(context.Registration.FailureStatus, $"{health.Silo} takes no requests: {reason}");
    }

    /// <summary>Why a silo in service should get no requests; null if it should.</summary>
    /// <param name="health">The silo and the cluster.</param>
    /// <param name="hasCaughtUp">It has passed this check since it got its replicas.</param>
    /// <param name="lacksVote">It is a voter of the membership table, and does not vote.</param>
    public static string? WhyNot(RaftHealth health, bool hasCaughtUp, bool lacksVote)
    {
        var lost = health.Cluster.WithoutMajority.Select(static group => group.ToString()).ToArray();
        var isUnfit =
            health is not { StoreFailure: null, Rejection: null, Closure: null }
            || health.Faulted.Keys.Except(lost).Any()
            || (health.Waits is not null && !health.Cluster.IsCatalogStopped)
            || (!hasCaughtUp && health.NotReady.Keys.Except(lost).Any());
        if (isUnfit)
        {
            return health.Advise();
        }

        if (!hasCaughtUp && lacksVote && health.Voters is not { HasMajority: false })
        {
            return "it does not vote in the membership table yet.";
        }

        return null;
    }
}
