namespace Orleans.Raft.Replication;

/// <summary>A state machine whose state holds the cluster's feature level (docs/safety/commands.md#feature-levels).</summary>
internal interface IFeatureLevelStateMachine : IStateMachine
{
    /// <summary>The level as applied so far. The replica applies no further entry at a level that it does not know.</summary>
    int FeatureLevel { get; }
}
