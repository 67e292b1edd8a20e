using System.Collections.Immutable;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>One decision of the planner.</summary>
/// <param name="Event">What operators are shown.</param>
/// <param name="Steps">What is written into the catalog.</param>
internal sealed record PlannedStep(PlanEvent Event, ImmutableArray<CatalogStep> Steps)
{
    /// <summary>It only records a silo's condition, which is done in every mode.</summary>
    public bool IsRecordOnly => Event.Kind is StepKind.Death or StepKind.Return;
}

/// <summary>Something that the planner can't do now.</summary>
/// <param name="Reason">What and why, and what helps.</param>
/// <param name="Groups">The groups that it concerns; empty if it is about the cluster or a silo.</param>
internal sealed record PlanObstacle(string Reason, ImmutableArray<RaftGroupId> Groups)
{
    /// <inheritdoc/>
    public override string ToString() => Groups.IsEmpty ? Reason : $"{MessageText.List(Groups)}: {Reason}";
}

/// <summary>What the planner makes of a cluster at one moment.</summary>
/// <param name="Mode">The mode in force.</param>
/// <param name="Version">The version of the catalog from which it was made.</param>
/// <param name="Steps">The next steps, the most urgent first.</param>
/// <param name="UnderWay">Moves and splits that are stored and not finished.</param>
/// <param name="Obstacles">What can't be done now.</param>
internal sealed record ClusterPlan(
    AutopilotMode Mode,
    long Version,
    ImmutableArray<PlannedStep> Steps,
    ImmutableArray<PlanEvent> UnderWay,
    ImmutableArray<PlanObstacle> Obstacles
)
{
    /// <summary>A step is under way that has no obstacle, so it may end at any moment.</summary>
    public bool IsAdvancing =>
        UnderWay.Any(step =>
            step.Change is { } move ? !Obstacles.Any(one => one.Groups.Contains(move.Group)) : Obstacles.IsEmpty
        );

    /// <summary>The steps that the mode allows to be stored.</summary>
    public IEnumerable<PlannedStep> Due => Steps.Where(step => Mode is AutopilotMode.On || step.IsRecordOnly);

    /// <summary>The command that stores those steps and their events, unless the catalog has changed; null for none.</summary>
    public CatalogChange? ToChange(DateTimeOffset now) =>
        Due.Any()
            ? new(
                Version,
                [.. Due.SelectMany(step => step.Steps.Add(new CatalogStep.RecordEvent(step.Event with { Time = now })))]
            )
            : null;
}
