using Orleans.Raft.Core;

namespace Orleans.Raft.Replication;

/// <summary>A state machine whose state depends on changes of its group's members, besides its commands.</summary>
internal interface IConfiguredStateMachine : IStateMachine
{
    /// <summary>A change of members is in force. Part of applying its entry, on every replica.</summary>
    void OnConfigured(CommandPosition position, ConfChangeV2 change, ConfState members);
}
