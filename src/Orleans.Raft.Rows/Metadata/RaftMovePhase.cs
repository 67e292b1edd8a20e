namespace Orleans.Raft;

/// <summary>Which storage serves the states of a provider that declares a move.</summary>
public enum RaftMovePhase
{
    /// <summary>The other storage serves: before a move into Raft, after its way back, and after a move out.</summary>
    InOther = 0,

    /// <summary>Calls wait, while Raft takes over.</summary>
    Starting = 1,

    /// <summary>Raft serves, and the other storage follows its changes.</summary>
    Moving = 2,

    /// <summary>Calls wait, while the other storage gets the last changes.</summary>
    Returning = 3,

    /// <summary>Raft serves alone: after a move into Raft, and before a move out.</summary>
    InRaft = 4,
}
