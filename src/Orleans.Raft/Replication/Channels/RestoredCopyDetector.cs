using System.Collections.Immutable;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Recognizes silos that have started from a restored copy of their directory (docs/safety/history.md#restored-copies).
/// </summary>
/// <remarks>
/// A log numbers its synced batches, and every channel header has two such numbers: the last one that is durable now,
/// and the last one that the sender found when it opened its log. The receiver keeps the highest durable number of each
/// store as its <em>high-water mark</em>. No crash takes a durable batch back, so a later opening that found less than
/// the high-water mark has opened an older log. Headers without the numbers prove nothing, and leave the high-water
/// mark as it is.
/// </remarks>
internal sealed class RestoredCopyDetector
{
    private readonly Lock _gate = new();
    private readonly Dictionary<Guid, HighWaterMark> _marks = [];

    /// <summary>The high-water marks of all stores.</summary>
    public ImmutableArray<HighWaterMark> HighWaterMarks
    {
        get
        {
            lock (_gate)
            {
                return [.. _marks.Values];
            }
        }
    }

    /// <summary>Takes the high-water marks that an earlier run of this silo has saved.</summary>
    public void Load(IEnumerable<HighWaterMark> marks)
    {
        lock (_gate)
        {
            foreach (var mark in marks)
            {
                _marks[mark.Store.StoreId] = mark;
            }
        }
    }

    /// <summary>Drops the high-water mark of a store that does not belong to the cluster.</summary>
    public void Forget(Guid store)
    {
        lock (_gate)
        {
            _marks.Remove(store);
        }
    }

    /// <summary>
    /// Judges the sender of a header. Returns the high-water mark that its log falls short of, or 0 if it is not known
    /// to lack anything. Only in that case does the header raise the high-water mark.
    /// </summary>
    public long Observe(in ChannelHeader header)
    {
        if (header.FromLog is not { } log)
        {
            return 0;
        }

        lock (_gate)
        {
            var mark = _marks.GetValueOrDefault(header.FromStore);
            var isLater = header.FromOpenCounter > mark.Store.OpenCounter;
            if (isLater && log.Opened < mark.Sequence && log.ListedIn <= mark.Store.OpenCounter)
            {
                return mark.Sequence;
            }

            // Another process with the same or an earlier opening is judged by the catalog (docs/safety/history.md#openings).
            if (isLater || (header.FromProcess == mark.Process && log.Durable > mark.Sequence))
            {
                var store = new StoreIdentity(header.FromStore, header.FromOpenCounter);
                _marks[header.FromStore] = new HighWaterMark(store, header.FromProcess, log.Durable);
            }

            return 0;
        }
    }
}
