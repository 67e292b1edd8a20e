using System.Collections.Immutable;
using Orleans.Configuration;

namespace Orleans.Raft;

/// <summary>What the autopilot is doing, what it would do next, and what it can't do, as of a moment.</summary>
[GenerateSerializer]
[Immutable]
[Alias("Orleans.Raft.RaftPlan")]
public sealed class RaftPlan
{
    /// <summary>The mode in force: the most cautious one among the silos that hold replicas or may get some.</summary>
    [Id(0)]
    public RaftAutopilotMode Mode { get; init; }

    /// <summary>Moves that are stored and not finished, including those that an operator has requested.</summary>
    [Id(1)]
    public ImmutableArray<RaftPlanStep> UnderWay { get; init; } = [];

    /// <summary>
    /// The next steps, at most 16, the most urgent first. In mode <see cref="RaftAutopilotMode.On"/> they are taken
    /// within seconds. In mode <see cref="RaftAutopilotMode.Advise"/> they are only shown.
    /// </summary>
    [Id(2)]
    public ImmutableArray<RaftPlanStep> Advised { get; init; } = [];

    /// <summary>What can't be done now, and why.</summary>
    [Id(3)]
    public ImmutableArray<RaftPlanObstacle> Obstacles { get; init; } = [];

    /// <summary>True when nothing moves, nothing is to be done, and nothing is in the way.</summary>
    public bool IsAtRest => UnderWay.IsEmpty && Advised.IsEmpty && Obstacles.IsEmpty;

    /// <summary>One line for the mode, and one for each step and obstacle.</summary>
    public override string ToString() =>
        string.Join(
            '\n',
            [
                $"autopilot: {Mode}{(IsAtRest ? ", at rest" : "")}",
                .. UnderWay.Select(static step => $"under way: {step}"),
                .. Advised.Select(static step => $"next: {step}"),
                .. Obstacles.Select(static obstacle => $"obstacle: {obstacle}"),
            ]
        );
}

/// <summary>Something that the autopilot can't do now.</summary>
[GenerateSerializer]
[Immutable]
[Alias("Orleans.Raft.RaftPlanObstacle")]
public sealed class RaftPlanObstacle
{
    /// <summary>What is in the way, and what helps.</summary>
    [Id(0)]
    public string Reason { get; init; } = "";

    /// <summary>The groups that it concerns, such as <c>orders/3</c>; empty if it is about the cluster or a silo.</summary>
    [Id(1)]
    public ImmutableArray<string> Groups { get; init; } = [];

    /// <summary>One line with the first groups and the reason.</summary>
    public override string ToString() => Groups.IsEmpty ? Reason : $"{Cluster.MessageText.List(Groups)}: {Reason}";
}
