using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>The settings that decide where replicas go. They may change while the silo runs.</summary>
internal sealed record PlacementSettings
{
    /// <summary>The defaults.</summary>
    public static PlacementSettings Default { get; } = new();

    /// <summary>What the planner may do; null leaves that to the cluster's genesis.</summary>
    public AutopilotMode? Mode { get; init; }

    /// <summary>Whether the silo is a holder; null leaves that to the rules of <see cref="Holders"/>.</summary>
    public bool? HoldsReplicas { get; init; }

    /// <summary>The silo's zone; empty for none.</summary>
    public string Zone { get; init; } = "";

    /// <summary>How long a silo is down before its replicas are made again.</summary>
    public TimeSpan DeadAfter { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>Whether the autopilot is set to take its steps.</summary>
    public bool IsOn => Mode is AutopilotMode.On;

    /// <summary>How long a silo runs before it is given replicas.</summary>
    public TimeSpan SettleTime { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>The time between two audits of a group, and between two scrubs of a silo's files.</summary>
    public TimeSpan AuditInterval { get; init; } = TimeSpan.FromDays(1);

    /// <summary>Moves in which one silo takes part at once.</summary>
    public int MovesPerSilo { get; init; } = 2;

    /// <summary>The size of its rows above which a group is split.</summary>
    public long MaxGroupBytes { get; init; } = 4L << 30;

    /// <summary>The mode in a cluster. An upgrade must move nothing, so older clusters only get advice.</summary>
    public AutopilotMode ModeIn(Genesis? genesis) =>
        Mode ?? (genesis?.FeatureLevel >= FeatureLevels.Autopilot ? AutopilotMode.On : AutopilotMode.Advise);
}

/// <summary>The service that has a silo's <see cref="PlacementSettings"/>, for its storage and its voter.</summary>
/// <param name="configured">Returns them as they are configured now.</param>
internal sealed class PlacementSource(Func<PlacementSettings> configured)
{
    /// <summary>Whether an operator's pause lasts. The silo's storage sets it, because the pause is in its catalog.</summary>
    public Func<bool> IsPaused { get; set; } = static () => false;

    /// <summary>The settings as of now. During a pause, the autopilot at most advises.</summary>
    public PlacementSettings Read()
    {
        var settings = configured();
        if (settings.Mode is null or AutopilotMode.On && IsPaused())
        {
            return settings with { Mode = AutopilotMode.Advise };
        }

        return settings;
    }
}
