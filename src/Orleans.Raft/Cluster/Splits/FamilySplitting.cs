using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>What a silo's configuration says about splitting a family whose rows are in slots.</summary>
/// <param name="ReadGroups">Returns the configured number of groups as of now.</param>
/// <param name="Refusal">Why the family's state machine on this silo can't take part in splits; null if it can.</param>
internal sealed record FamilySplitting(Func<int> ReadGroups, string? Refusal = null)
{
    private const string WasBacked =
        "the provider has had a backing storage, which may still keep payloads. To get more groups, copy its states to "
        + "a new provider";

    private volatile bool _wasBacked;

    /// <summary>Whether a backup is being restored.</summary>
    public Func<bool> IsRestoring { get; init; } = static () => false;

    /// <summary>Whether grains are activated on the silos that lead the family's groups.</summary>
    public Func<bool> PlacesGrains { get; init; } = static () => false;

    /// <summary>Records that a replica has run with a backing storage. A copy of its rows would lack their payloads.</summary>
    public void RecordBacked() => _wasBacked = true;

    /// <summary>The same for the planner. The number of groups is 0 if a reload has made the options invalid.</summary>
    public SplitFacts Report()
    {
        var facts = new SplitFacts
        {
            Refusal = Refusal ?? (_wasBacked ? WasBacked : ""),
            PlacesGrains = PlacesGrains(),
        };
        try
        {
            var groups = ReadGroups();
            facts.Groups = groups is FamilySettings.AutomaticGroups or (>= 1 and <= SlotMap.Count) ? groups : 0;
        }
        catch (Exception)
        {
            // Binding and validating run the application's code. The plan shows the 0 as an obstacle.
            facts.Groups = 0;
        }

        return facts;
    }
}
