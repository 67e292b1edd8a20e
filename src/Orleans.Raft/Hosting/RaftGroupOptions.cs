using System.ComponentModel;
using Orleans.Raft.Cluster;

namespace Orleans.Configuration;

/// <summary>
/// Settings of a family of groups. How many groups and replicas there are is decided when it is created; what differs
/// later is reported and ignored.
/// </summary>
public sealed class RaftGroupOptions
{
    /// <summary>Default of <see cref="ReplicationFactor"/>.</summary>
    public const int DefaultReplicationFactor = CatalogGroups.DefaultReplicationFactor;

    /// <summary>Number of groups in the family.</summary>
    /// <value>1; 1 to 65,536.</value>
    public int Groups { get; set; } = 1;

    /// <summary>
    /// Replicas of each group; fewer where there are fewer holders. The autopilot applies a change when all holders have
    /// restarted with it.
    /// </summary>
    /// <value>3; 1 to 9, best an odd number.</value>
    public int ReplicationFactor { get; set; } = DefaultReplicationFactor;

    /// <summary>
    /// Says that the application knows that backups leave these groups out. A silo that takes backups on a schedule does
    /// not start without it.
    /// </summary>
    /// <value>False.</value>
    public bool AcceptNoBackup { get; set; }

    /// <summary>
    /// How linearizable reads of these groups are confirmed. Not replicated: it may differ from silo to silo, and
    /// counts where it is set.
    /// </summary>
    /// <value>Null, which means <see cref="RaftOptions.ReadMode"/>.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public RaftReadMode? ReadMode { get; set; }

    /// <summary>
    /// How long a request to one of these groups may take before its caller gets the error that it did not end. Not
    /// replicated.
    /// </summary>
    /// <value>Null, which means <see cref="RaftOptions.RequestTimeout"/>; else 1 s to 5 min.</value>
    public TimeSpan? RequestTimeout { get; set; }
}
