using Orleans.Raft.Core;

namespace Orleans.Raft.Replication;

/// <summary>Reads that form a series, all of which must go to the same replica.</summary>
internal interface IReplicaReads
{
    /// <summary>Which group.</summary>
    RaftGroupId Id { get; }

    /// <summary>Answers a query, linearizably, on one replica, or, with none named, on any.</summary>
    /// <exception cref="RaftException">That replica can't answer it.</exception>
    Task<ReplicaAnswer> ReadOnAsync(ReadOnlyMemory<byte> query, ReplicaId replica, CancellationToken cancellationToken);
}

/// <summary>An answer and the replica that gave it.</summary>
internal readonly record struct ReplicaAnswer(ReplicaId By, ReadOnlyMemory<byte> Answer);
