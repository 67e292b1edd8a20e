using System.Collections.Immutable;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>The planner's plan and events, and the checks before a silo goes, as operators get them.</summary>
/// <param name="settings">This silo.</param>
/// <param name="raft">Its Raft.</param>
internal sealed class PlanReports(RaftSiloSettings settings, RaftSilo raft)
{
    /// <summary>The plan as of now.</summary>
    public async Task<RaftPlan> GetPlanAsync(CancellationToken cancellationToken)
    {
        var plan = await raft.Autopilot.PlanAsync(cancellationToken) ?? throw NoCatalog();
        return new RaftPlan
        {
            Mode = (RaftAutopilotMode)plan.Mode,
            UnderWay = [.. plan.UnderWay.Select(Show)],
            Advised = [.. plan.Steps.Select(static step => Show(step.Event))],
            Obstacles =
            [
                .. plan.Obstacles.Select(static obstacle => new RaftPlanObstacle
                {
                    Reason = obstacle.Reason,
                    Groups = [.. obstacle.Groups.Select(static group => group.ToString())],
                }),
            ],
        };
    }

    /// <summary>The events in this silo's catalog, which is there also while the control group has no majority.</summary>
    public ImmutableArray<RaftPlanStep> GetEvents() =>
        [.. (raft.Catalog.Current ?? throw NoCatalog()).Events.Select(Show)];

    /// <summary>Whether a silo can be stopped now, or removed for good.</summary>
    public async Task<RaftSiloCheck> CheckAsync(string silo, bool isForGood, CancellationToken cancellationToken)
    {
        ArgumentException.ThrowIfNullOrEmpty(silo);
        var (reasons, remark) = await (
            isForGood
                ? raft.Departures.WhyNotRemoveAsync(silo, cancellationToken)
                : raft.Departures.WhyNotStopAsync(silo, cancellationToken)
        );
        var what = isForGood ? "be removed permanently" : "be stopped now";
        return new RaftSiloCheck
        {
            IsSafe = reasons.Length == 0,
            Description =
                reasons.Length == 0
                    ? $"{silo} can {what}.{remark}"
                    : $"{silo} can't {what}: {string.Join("; ", reasons)}.",
        };
    }

    private static RaftPlanStep Show(PlanEvent step) =>
        new()
        {
            Kind = (RaftPlanStepKind)step.Kind,
            Reason = step.Reason,
            Time = step.Time == default ? null : step.Time,
            Group = step.Change?.Group.ToString(),
            From = step.Change?.Leave ?? [],
            To = step.Change?.Add ?? [],
            Silo = step.Silo.Length == 0 ? null : step.Silo,
        };

    private RaftUnavailableException NoCatalog() =>
        new($"The silo {settings.Silo} does not know the cluster's groups yet; it waits: {raft.Progress.WaitsFor}.");
}
