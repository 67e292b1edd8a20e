using Orleans.Raft.Core;

namespace Orleans.Raft;

/// <summary>
/// The durable logs of all groups of one silo. One writer gathers what all groups have pending into one write and one
/// fsync.
/// </summary>
internal interface ILogStore : IAsyncDisposable
{
    /// <summary>Raised once, on a pool thread, when the store stops for good. Hosting hands leadership away.</summary>
    event Action<LogStoreException>? Failed;

    /// <summary>This incarnation of the store.</summary>
    StoreIdentity Identity { get; }

    /// <summary>
    /// Number of the last batch that is durable. It rises before the writes of that batch complete, and no restart or
    /// power cut lowers it. Other silos remember it, and so recognize a directory that was restored from a copy. Null,
    /// the default, for a store without such a number. Read for every message between silos, on any thread.
    /// </summary>
    long? DurableSequence => null;

    /// <summary>Groups that have a log here.</summary>
    IReadOnlyCollection<RaftGroupId> Groups { get; }

    /// <summary>
    /// True while the queue is at its limit or the disk is short of room. Replicas then admit no proposals and no
    /// entries of MsgApp; hard states and work that needs no disk continue (docs/safety/liveness.md#back-pressure).
    /// Cheap enough to check before every command.
    /// </summary>
    bool IsFull { get; }

    /// <summary>
    /// Takes a group's log over, creating it empty where there is none. Completes after everything queued before for
    /// this group is durable; from then on writes under an older owner number are refused
    /// (docs/safety/disk.md#owner-numbers).
    /// </summary>
    ValueTask<GroupLog> OpenAsync(RaftGroupId group, CancellationToken cancellationToken);

    /// <summary>
    /// Makes a batch durable atomically: after a crash either all of it is there or none. Batches take effect in the
    /// order of the calls. The continuation does not run on the writer thread, except for the library's own batches
    /// that ask for it. A full queue delays completion but never blocks the calling thread.
    /// </summary>
    /// <param name="batch">Belongs to the store until the task completes; may be reused afterwards. Await the task
    /// exactly once.</param>
    /// <exception cref="LogStoreException">The store has failed: whether the batch is durable is unknown, and no later
    /// write will succeed.</exception>
    /// <exception cref="FencedException">The batch was written under an owner number that is not the group's latest;
    /// nothing was written.</exception>
    /// <exception cref="InvalidOperationException">An operation does not fit the group's log (a gap, or below the first
    /// index); nothing was written.</exception>
    ValueTask WriteAsync(WriteBatch batch);

    /// <summary>
    /// Replicas of the group that once lived here and were removed (<see cref="WriteBatch.RemoveGroup"/>). Their
    /// numbers are never used again; a message to one of them is answered "removed" and creates nothing
    /// (docs/safety/history.md#replica-numbers).
    /// </summary>
    IReadOnlyCollection<ReplicaId> GetRemovedReplicas(RaftGroupId group);

    /// <summary>
    /// Returns a new generation for rows in the state store. No number is returned twice, even across restarts.
    /// </summary>
    long NewGeneration();

    /// <summary>Figures and faults, for status pages and for noticing a disk that hangs.</summary>
    LogStoreStatus GetStatus();
}
