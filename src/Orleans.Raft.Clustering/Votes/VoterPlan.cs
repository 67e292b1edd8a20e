using System.Collections.Immutable;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>What <see cref="VoterPlanner"/> makes of the voters' group at one moment.</summary>
internal sealed record VoterPlan
{
    /// <summary>What is to be written into the group's catalog.</summary>
    public ImmutableArray<CatalogStep> Steps { get; init; } = [];

    /// <summary>The move among those steps and its reason, for operators; null if no vote moves.</summary>
    public string? Move { get; init; }

    /// <summary>What can't be done now, and what helps; null if nothing.</summary>
    public string? Obstacle { get; init; }

    /// <summary>A silo without a vote that has left with older binaries, and holds the feature level down.</summary>
    public string? SetAside { get; init; }

    /// <summary>The silo that the move gives up because its new replica does not catch up; null if none.</summary>
    public SiloBinding? Lagging { get; init; }

    /// <summary>A plan that only says why it has no step.</summary>
    public static VoterPlan Wait(string obstacle) => new() { Obstacle = obstacle };
}
