namespace Orleans.Raft.Replication;

/// <summary>How a replica has become its group's leader.</summary>
internal enum LeadCause
{
    /// <summary>It has heard from no leader, and has won an election.</summary>
    Election,

    /// <summary>The former leader has handed over by itself, or at an operator's request.</summary>
    HandOver,

    /// <summary>Its silo has asked for the leadership, as the group's first choice.</summary>
    Balancing,
}
