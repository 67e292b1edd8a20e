using Orleans.Raft;

namespace Orleans.Configuration;

/// <summary>Options of the reminders that are kept in Raft groups.</summary>
public sealed class RaftReminderOptions
{
    /// <summary>Default of <see cref="Groups"/>.</summary>
    public const int DefaultGroups = 4;

    /// <summary>Default of <see cref="ReplicationFactor"/>.</summary>
    public const int DefaultReplicationFactor = 3;

    /// <summary>
    /// Number of Raft groups over which the reminders are spread, 1 to 4,096. Counts when the groups are created, once;
    /// a silo that is configured differently later says so in a warning, and nothing moves.
    /// </summary>
    /// <value>4 by default: reminders change seldom, and those that change together share few log writes then.</value>
    public int Groups { get; set; } = DefaultGroups;

    /// <summary>
    /// Replicas of each group, 1 to 9; as many as there are initial silos if there are fewer. Counts once, like
    /// <see cref="Groups"/>. A reminder survives the loss of all but a majority of them.
    /// </summary>
    /// <value>3 by default.</value>
    public int ReplicationFactor { get; set; } = DefaultReplicationFactor;

    /// <summary>
    /// How long one request to a group may take, elections included, before its caller is told that it did not end. Keep
    /// it below the response timeout of grain calls, in which reminders are registered.
    /// </summary>
    /// <value>Null by default, which means <see cref="RaftOptions.RequestTimeout"/>; 1 s to 5 min.</value>
    public TimeSpan? RequestTimeout { get; set; }

    /// <summary>
    /// How long a silo that reads its share of the reminders tries again while a group has no leader, 0 to 5 min. The
    /// last try may take <see cref="RequestTimeout"/> more. After a read that failed, Orleans waits for about half a
    /// minute.
    /// </summary>
    /// <value>30 s by default.</value>
    public TimeSpan RefreshTimeout { get; set; } = TimeSpan.FromSeconds(30);
}
