using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>How a silo was found in one round of requests.</summary>
internal enum SiloCondition
{
    /// <summary>It has not answered.</summary>
    Silent,

    /// <summary>It answers, and can't hold replicas until it is repaired or upgraded.</summary>
    Failed,

    /// <summary>It answers, and is starting or stopping.</summary>
    Passing,

    /// <summary>It is in full service.</summary>
    Running,
}

/// <summary>What the planner knows of a silo beyond the catalog.</summary>
/// <param name="Report">Its report in the last round; null if it has not answered.</param>
/// <param name="IsGone">Membership shows it as dead, or not at all.</param>
internal sealed record SiloObservation(SiloReport? Report, bool IsGone)
{
    /// <summary>A silo that has not been asked yet.</summary>
    public static SiloObservation None { get; } = new(null, IsGone: false);

    /// <summary>How long it has been silent or failed, as <see cref="SiloUptimeTracker"/> counts.</summary>
    public TimeSpan DownFor { get; init; }

    /// <summary>How long it has been running without a break.</summary>
    public TimeSpan UpFor { get; init; }

    /// <summary>Why a silo that answers can't hold replicas; empty if it can.</summary>
    public string Failure => Report is null ? "" : Report.Facts?.Failure ?? "it runs an older release";

    /// <summary>It is silent or has failed.</summary>
    public bool IsDown => Condition is SiloCondition.Silent or SiloCondition.Failed;

    /// <summary>How it was found.</summary>
    public SiloCondition Condition
    {
        get
        {
            if (Report is null)
            {
                return SiloCondition.Silent;
            }

            if (Failure.Length > 0)
            {
                return SiloCondition.Failed;
            }

            if (Report is { Waits.Length: 0, Facts.IsInService: true })
            {
                return SiloCondition.Running;
            }

            return SiloCondition.Passing;
        }
    }
}

/// <summary>One round of requests to the silos.</summary>
/// <param name="Silos">The silos that were asked or are gone, by name.</param>
internal sealed record Observations(IReadOnlyDictionary<string, SiloObservation> Silos)
{
    /// <summary>Before the first round.</summary>
    public static Observations None { get; } = new(new Dictionary<string, SiloObservation>());

    /// <summary>The most cautious of the settings that the silos have reported.</summary>
    public PlacementSettings Settings =>
        ObservedCluster.MostCautious([.. Silos.Values.Select(static silo => silo.Report?.Facts).OfType<SiloFacts>()]);

    /// <summary>What was found of a silo.</summary>
    public SiloObservation this[string silo] => Silos.GetValueOrDefault(silo) ?? SiloObservation.None;

    /// <summary>
    /// Whether the holders and silos with replicas that have answered outnumber the silent silos that have replicas and
    /// are not dead. If not, it is more likely the observer that is cut off (docs/safety/history.md#autopilot).
    /// </summary>
    public bool HasMajority(Catalog catalog, IReadOnlySet<string> occupied)
    {
        var counted = catalog
            .Silos.Where(silo =>
                this[silo.Silo].Report is null
                    ? occupied.Contains(silo.Silo) && !silo.IsDead
                    : occupied.Contains(silo.Silo) || Holders.Includes(silo)
            )
            .ToArray();
        return counted.Count(silo => this[silo.Silo].Report is not null) > counted.Length / 2;
    }
}
