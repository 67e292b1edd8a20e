namespace Orleans.Raft.Storage.Outbox;

/// <summary>Tells a silo's relay of new events in its replicas, so that writes without events cost the relay nothing.</summary>
internal sealed class OutboxSignal
{
    /// <summary>Runs while a replica applies a command. Null on a silo without streams.</summary>
    public Action<RaftGroupId, OutboxLane>? OnAdded { get; set; }
}
