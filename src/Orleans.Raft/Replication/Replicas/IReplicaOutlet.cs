namespace Orleans.Raft.Replication;

/// <summary>What a replica sends through.</summary>
internal interface IReplicaOutlet
{
    /// <summary>Queues a frame for a silo. False when it was refused; Raft repeats what matters.</summary>
    bool TrySend(string silo, in ChannelFrame frame);

    /// <summary>A replica that slept is awake, or at work.</summary>
    void NeedTicks(RaftGroupId group);
}
