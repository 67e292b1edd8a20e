using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Saves the high-water marks of <see cref="RestoredCopyDetector"/> in the silo's record, so that the silo recognizes a
/// restored copy also after its own restart. No write of a caller waits for this. The high-water marks are saved when a
/// silo falls silent, which precedes every restore, when this silo closes, and under load once a minute.
/// </summary>
/// <param name="settings">The silo.</param>
/// <param name="record">Its record.</param>
/// <param name="catalog">Names the stores that belong to the cluster.</param>
/// <param name="channels">Have the high-water marks, and know which silos are silent.</param>
/// <param name="progress">Shows whether the catalog is as new as the silo's start.</param>
internal sealed class HighWaterMarkKeeper(
    RaftSiloSettings settings,
    SiloRecord record,
    CatalogView catalog,
    ChannelHub channels,
    SiloJoinProgress progress
)
{
    // Each save raises this silo's own sequence. Without a threshold, idle silos would keep each other saving.
    private const int BatchesWorthSaving = 100;

    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private long _savedAt = settings.Time.GetTimestamp();

    /// <summary>Saves the high-water marks if that is due.</summary>
    /// <param name="isClosing">This is the last call, so every high-water mark that has changed is due.</param>
    public async Task SaveAsync(bool isClosing = false)
    {
        if (catalog.Current is not { } known)
        {
            return;
        }

        var silos = known.Silos.ToLookup(binding => binding.Store, binding => binding.Silo);
        var silent = channels
            .Senders.Where(channel => channel.Value.SilentSince is not null)
            .Select(channel => channel.Key)
            .ToHashSet();
        var saved = record.Value.Copies.HighWaterMarks.ToLookup(mark => mark.Store.StoreId);
        var marks = channels.RestoredCopies.HighWaterMarks;
        if (!marks.Any(IsDue))
        {
            return;
        }

        // Just after a start the catalog may be old, and lack stores that belong to the cluster. A newcomer that it
        // lacks later sets its high-water mark again with its next batch.
        foreach (var mark in marks.Where(mark => progress.IsSettled && !silos.Contains(mark.Store.StoreId)))
        {
            channels.RestoredCopies.Forget(mark.Store.StoreId);
        }

        _savedAt = settings.Time.GetTimestamp();
        await record.TryWriteAsync(
            record.Value.Copies with
            {
                HighWaterMarks = channels.RestoredCopies.HighWaterMarks,
            }
        );

        bool IsDue(HighWaterMark mark)
        {
            var store = mark.Store.StoreId;
            var before = saved[mark.Store.StoreId].FirstOrDefault();
            return mark != before
                && silos.Contains(store)
                && (
                    isClosing
                    || silos[store].Any(silent.Contains)
                    || (
                        Math.Abs(mark.Sequence - before.Sequence) >= BatchesWorthSaving
                        && settings.Time.GetElapsedTime(_savedAt) >= Interval
                    )
                );
        }
    }
}
