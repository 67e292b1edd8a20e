using Orleans.Raft.Core;

namespace Orleans.Raft.Replication;

/// <summary>
/// The log as the node sees it: configuration comes from the applied state, with which it changes in one batch
/// (docs/safety/disk.md#applied-index), and so do snapshots.
/// </summary>
internal sealed class ReplicaLogReader(ILogReader log, ConfState confState, Replica replica) : ILogReader
{
    /// <inheritdoc/>
    public long FirstIndex => log.FirstIndex;

    /// <inheritdoc/>
    public long LastIndex => log.LastIndex;

    /// <inheritdoc/>
    public InitialState InitialState => log.InitialState with { ConfState = confState };

    /// <inheritdoc/>
    public bool TryGetTerm(long index, out long term) => log.TryGetTerm(index, out term);

    /// <inheritdoc/>
    public bool TryRead(long low, long high, long maxBytes, List<Entry> into)
    {
        try
        {
            return log.TryRead(low, high, maxBytes, into);
        }
        catch (CorruptionException exception)
        {
            // The node faults, and keeps only the error's text.
            replica.Loss = exception.Message;
            throw;
        }
    }

    /// <inheritdoc/>
    public bool TryGetSnapshot(out Snapshot snapshot)
    {
        var offered = replica.OfferSnapshot();
        snapshot = offered!;
        return offered is not null;
    }
}
