using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Runs <see cref="ClusterPlanner"/> while this silo leads the control group, and proposes its steps. The proposal names
/// the catalog's version, so a plan is dropped if an operator or another leader has changed the catalog meanwhile.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="control">Changes the catalog.</param>
/// <param name="survey">Asks the silos.</param>
/// <param name="progress">Shows whether the catalog is as new as the silo's start.</param>
internal sealed partial class Autopilot(
    RaftSiloSettings settings,
    ControlGroup control,
    ReplicaSurvey survey,
    SiloJoinProgress progress
)
{
    private static readonly TimeSpan RestingPause = TimeSpan.FromSeconds(2);

    // While replicas move, the next move should follow soon after one has ended.
    private static readonly TimeSpan WorkingPause = TimeSpan.FromMilliseconds(400);

    // An obstacle is logged when it has lasted this long. Restarts and elections cause shorter ones.
    private static readonly TimeSpan LoggedAfter = TimeSpan.FromSeconds(30);

    private Dictionary<string, TimeSpan?> _obstacles = new(StringComparer.Ordinal);
    private TimeSpan _pause = RestingPause;

    /// <summary>Plans until the silo stops.</summary>
    public Task RunAsync(CancellationToken stopping) =>
        RoundLoop.RunAsync(
            WaitAsync,
            RunOnceAsync,
            exception => RoundLoop.LogFailed(settings.Logger, settings.Silo, "planning where replicas go", exception),
            stopping
        );

    /// <summary>The plan as this silo would make it now; null while it has no catalog.</summary>
    public async Task<ClusterPlan?> PlanAsync(CancellationToken cancellationToken) =>
        await survey.ObserveAsync(cancellationToken) is var (catalog, seen) ? ClusterPlanner.Plan(catalog, seen) : null;

    private async ValueTask<bool> WaitAsync(CancellationToken stopping)
    {
        await Task.Delay(_pause, settings.Time, stopping);
        _pause = RestingPause;
        return true;
    }

    private async Task RunOnceAsync(CancellationToken stopping)
    {
        if (!control.IsLeader || !progress.IsSettled || await PlanAsync(stopping) is not { } plan)
        {
            _obstacles.Clear();
            return;
        }

        LogObstacles(plan);
        if (plan.ToChange(settings.Time.GetUtcNow()) is { } change && control.IsLeader)
        {
            _pause = WorkingPause;
            if (await control.TryProposeAsync(change, stopping) is (true, null))
            {
                foreach (var step in plan.Due)
                {
                    var level = step.Event.Kind is StepKind.Death ? LogLevel.Warning : LogLevel.Information;
                    LogStep(settings.Logger, level, settings.Silo, step.Event);
                }
            }
        }
        else if (plan is { Mode: AutopilotMode.On, IsAdvancing: true })
        {
            _pause = WorkingPause;
        }
    }

    // Keeps for each obstacle when it appeared, or null once it is logged.
    private void LogObstacles(ClusterPlan plan)
    {
        var now = settings.Clock.Now;
        var present = new Dictionary<string, TimeSpan?>(StringComparer.Ordinal);
        foreach (var obstacle in plan.Obstacles)
        {
            var since = _obstacles.GetValueOrDefault(obstacle.Reason, now);
            if (now - since >= LoggedAfter)
            {
                LogObstacle(settings.Logger, settings.Silo, obstacle);
                since = null;
            }

            present[obstacle.Reason] = since;
        }

        _obstacles = present;
    }

    [LoggerMessage(EventId = (int)RaftEvent.AutopilotStep, Message = "Raft on {Silo}: autopilot: {Step}.")]
    private static partial void LogStep(ILogger logger, LogLevel level, string silo, PlanEvent step);

    [LoggerMessage(
        EventId = (int)RaftEvent.AutopilotWaits,
        Level = LogLevel.Information,
        Message = "Raft on {Silo}: autopilot waits: {Obstacle}."
    )]
    private static partial void LogObstacle(ILogger logger, string silo, PlanObstacle obstacle);
}
