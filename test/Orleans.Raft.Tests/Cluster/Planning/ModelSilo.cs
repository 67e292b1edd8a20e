using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>A silo of a <see cref="ModelCluster"/>: its configuration, its disk and its process.</summary>
internal sealed class ModelSilo(string name)
{
    public string Name => name;

    public string Zone { get; set; } = "";

    public HolderSetting HolderSetting { get; set; } = HolderSetting.Holds;

    public AutopilotMode Mode { get; set; } = AutopilotMode.On;

    /// <summary>The configured factor of each family that it has registered.</summary>
    public Dictionary<string, int> Factors { get; } = [];

    /// <summary>What it reports of each family whose rows are in slots.</summary>
    public Dictionary<string, SplitFacts> Splitting { get; } = [];

    public bool LacksProcessors { get; set; }

    public int Level { get; set; } = FeatureLevels.Known;

    public long DiskBytes { get; set; } = 1_000_000;

    /// <summary>Bytes on its disk that are not replicas.</summary>
    public long OtherBytes { get; set; }

    public string Failure { get; set; } = "";

    /// <summary>It runs and is in membership, but the control group's leader can't reach it.</summary>
    public bool IsCutOff { get; set; }

    /// <summary>Membership shows it as dead, although it runs.</summary>
    public bool IsEvicted { get; set; }

    public bool IsUp { get; set; }

    /// <summary>When it last started or stopped.</summary>
    public TimeSpan Since { get; set; }

    /// <summary>Its process's timers.</summary>
    public SiloUptimeTracker Timers { get; set; } = new();

    public Observations Seen { get; set; } = Observations.None;

    public bool Works => IsUp && !IsCutOff && Failure.Length == 0;
}
