using static Orleans.ServiceLifecycleStage;

namespace Orleans.Raft;

/// <summary>
/// The stages that Orleans.Raft adds to a silo's lifecycle, in the order of a start. A stop takes them in reverse. The
/// plain comments between them say what Orleans does meanwhile (docs/internals/architecture.md#the-start-of-a-silo).
/// </summary>
internal static class SiloStages
{
    /// <summary>Finds ports that are taken, before Orleans or a voter listens.</summary>
    public const int CheckPorts = 500;

    /// <summary>Refuses an empty data directory that is probably the wrong one.</summary>
    public const int CheckDirectory = ReportDirectory - 1;

    /// <summary>Looks at the data directory, before a voter creates its folder there.</summary>
    public const int ReportDirectory = 600;

    /// <summary>Refuses the settings with which the voters must not create a membership table.</summary>
    public const int CheckFirstStart = StartClustering - 1;

    /// <summary>Starts the voter and waits for the membership table, which all that follows needs.</summary>
    public const int StartClustering = 1000;

    // RuntimeInitialize and RuntimeServices: Orleans listens, and starts its own services.

    /// <summary>Opens the stores. Those of a damaged directory open only in <see cref="Join"/>.</summary>
    public const int OpenStores = RuntimeGrainServices - 500;

    // RuntimeGrainServices: Orleans reads the membership table, and Raft's endpoint begins to answer.

    /// <summary>
    /// Joins the Raft cluster. The silo is not in membership yet, so no other has seen one that has to go.
    /// </summary>
    public const int Join = RuntimeGrainServices + 50;

    // AfterRuntimeGrainServices: the silo is in the membership table. ApplicationServices: other providers start.

    /// <summary>Lets replicas use a backing storage, and drives the moves from and to other providers.</summary>
    public const int UseOtherStorages = ApplicationServices + 1;

    /// <summary>
    /// Compares the silo with the others, which show by now, while it can still refuse to start. In a stop, its last
    /// grain is gone.
    /// </summary>
    public const int CheckCluster = BecomeActive - 10;

    /// <summary>Refuses a release that would misread stored states, while no grain can be placed here.</summary>
    public const int CheckRelease = BecomeActive - 5;

    /// <summary>A release is recorded once its silo is active, or a write waits for that.</summary>
    public const int RecordRelease = CheckRelease + 1;

    /// <summary>Waits for the lease of single activation.</summary>
    public const int AwaitLease = BecomeActive - 1;

    // BecomeActive: the silo gets grains. Active: it requests leadership, and the features' background work begins.

    /// <summary>Only in a stop: hands leadership over, in the last stage in which the silo is active.</summary>
    public const int HandOver = Active + 1;

    /// <summary>Runs the backups, which a stop therefore ends before it hands leadership over.</summary>
    public const int RunBackups = Active + 2;
}
