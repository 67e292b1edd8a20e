namespace Orleans.Raft.Replication;

/// <summary>
/// How far a silo is on its way out. Only ever grows (docs/safety/liveness.md#stopping). Numbers are on the wire.
/// </summary>
internal enum SiloShutdownPhase
{
    /// <summary>It runs.</summary>
    Running = 0,

    /// <summary>It stops: its leaders go, and it takes no leadership.</summary>
    Stopping = 1,

    /// <summary>The last of its users' grains is gone; its replicas go on only for other silos that stop.</summary>
    Drained = 2,
}
