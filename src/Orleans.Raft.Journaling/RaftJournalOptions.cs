namespace Orleans.Configuration;

/// <summary>
/// Options of a storage of journals in Raft groups. Those of the default storage are unnamed, and the others have the name
/// of their storage.
/// </summary>
public sealed class RaftJournalOptions
{
    /// <summary>
    /// Number of Raft groups over which the journals are spread, 1 to 4,096. If it is raised later on all holders, the
    /// autopilot splits groups until there are as many. A lower value is reported and ignored. Reloaded with the
    /// configuration.
    /// </summary>
    /// <value>
    /// -1 by default, which leaves the number to the cluster: a new one has one group, and more as its size, its load
    /// or the number of holders calls for them. Any other keeps its groups.
    /// </value>
    public int Groups { get; set; } = Raft.Cluster.FamilySettings.AutomaticGroups;

    /// <summary>
    /// Replicas of each group, 1 to 9; limited to the number of holders. The autopilot applies a change when all holders
    /// have restarted with it.
    /// </summary>
    /// <value>3 by default.</value>
    public int ReplicationFactor { get; set; } = 3;

    /// <summary>
    /// How long one request to a group may take, including elections, before it fails. A read or write of more than
    /// 256 KiB makes several requests.
    /// </summary>
    /// <value>Null by default, which means <see cref="RaftOptions.RequestTimeout"/>; 1 s to 5 min.</value>
    public TimeSpan? RequestTimeout { get; set; }
}
