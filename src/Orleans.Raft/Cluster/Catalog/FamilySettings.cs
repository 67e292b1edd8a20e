namespace Orleans.Raft.Cluster;

/// <summary>A family of groups as this silo is configured with it.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Groups">How many groups it is created with.</param>
/// <param name="ReplicationFactor">How many replicas each group should have.</param>
/// <param name="RequestTimeout">How long a request to one of the groups may take.</param>
/// <param name="Create">Makes the state machine of one replica.</param>
internal sealed record FamilySettings(
    string Name,
    int Groups,
    int ReplicationFactor,
    TimeSpan RequestTimeout,
    Func<GroupOrigin, object> Create
);
