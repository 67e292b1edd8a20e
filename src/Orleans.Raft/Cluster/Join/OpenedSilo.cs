namespace Orleans.Raft.Cluster;

/// <summary>Gives clustering the Raft storage of its silo; null until that has been opened.</summary>
internal delegate RaftSilo? OpenedSilo();
