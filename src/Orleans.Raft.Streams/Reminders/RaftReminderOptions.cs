using Orleans.Raft;

namespace Orleans.Configuration;

/// <summary>Options of the reminders that are kept in Raft groups.</summary>
public sealed class RaftReminderOptions
{
    /// <summary>Default of <see cref="ReplicationFactor"/>.</summary>
    public const int DefaultReplicationFactor = 3;

    /// <summary>
    /// Number of Raft groups over which the reminders are spread, 1 to 4,096. If it is raised later on all holders, the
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
    /// have restarted with it. A reminder survives as long as a majority of its replicas does.
    /// </summary>
    /// <value>3 by default.</value>
    public int ReplicationFactor { get; set; } = DefaultReplicationFactor;

    /// <summary>
    /// How long one request to a group may take, including elections, before it fails. Keep it below the response
    /// timeout of grain calls, since reminders are registered within such calls.
    /// </summary>
    /// <value>Null by default, which means <see cref="RaftOptions.RequestTimeout"/>; 1 s to 5 min.</value>
    public TimeSpan? RequestTimeout { get; set; }

    /// <summary>
    /// How long a silo retries reading its share of the reminders while a group has no leader, 0 to 5 min. The last
    /// attempt may add <see cref="RequestTimeout"/>. After a failed read, Orleans may wait for its next refresh.
    /// </summary>
    /// <value>30 s by default.</value>
    public TimeSpan RefreshTimeout { get; set; } = TimeSpan.FromSeconds(30);
}
