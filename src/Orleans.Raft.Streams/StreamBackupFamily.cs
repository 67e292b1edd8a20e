using Orleans.Configuration;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// A stream provider's part in backups: all its rows. Tokens are positions in a queue, so the rows fit only a cluster with
/// the same number of queues.
/// </summary>
internal sealed class StreamBackupFamily(RowFamily family, TimeProvider time) : IBackupFamily
{
    private readonly RowBackupFamily _rows = new(family, time);

    /// <inheritdoc/>
    public string Name => _rows.Name;

    /// <inheritdoc/>
    public string Kind => _rows.Kind;

    /// <inheritdoc/>
    public int FeatureLevel => Math.Max(FeatureLevels.RisingTokens, FeatureLevels.StuckEvents);

    /// <inheritdoc/>
    public Task<(long Records, int Largest)> WriteAsync(
        Stream destination,
        IReadOnlyList<BarrierView> groups,
        Action<int, double> onProgress,
        CancellationToken cancellationToken
    ) => _rows.WriteAsync(destination, groups, onProgress, cancellationToken);

    /// <inheritdoc/>
    public Task<bool> IsEmptyAsync(CancellationToken cancellationToken) => _rows.IsEmptyAsync(cancellationToken);

    /// <inheritdoc/>
    public string? WhyUnfit(RaftBackupPart part) => null;

    /// <inheritdoc/>
    /// <exception cref="RaftException">The backup has another number of queues.</exception>
    public async Task CheckAsync(IAsyncEnumerable<RaftStateRecord> records, CancellationToken cancellationToken)
    {
        var queues = (await family.OwnersAsync(cancellationToken)).Family.Groups.Length;
        await foreach (var record in records.WithCancellation(cancellationToken))
        {
            if (record.IsDeleted || !QueueKeys.IsHead(record.GrainId.Key.AsSpan()))
            {
                continue;
            }

            var had = QueueHead.Decode(record.Payload).Queues;
            if (had != queues)
            {
                throw new RaftException(
                    $"Nothing was restored. The backup has {had} queues in '{Name}', and this cluster has {queues}. Start "
                        + $"an empty cluster with {nameof(RaftStreamOptions)}.{nameof(RaftStreamOptions.Groups)} = {had}, "
                        + "and restore the backup there."
                );
            }
        }
    }

    /// <inheritdoc/>
    public Task RestoreAsync(
        IAsyncEnumerable<RaftStateRecord> records,
        Func<long, Task> onProgress,
        Func<string?, Task> approve,
        CancellationToken cancellationToken
    ) => _rows.RestoreAsync(records, onProgress, approve, cancellationToken);

    /// <inheritdoc/>
    public void OnRestored()
    {
        // A reader begins when its queue has entries and the restore is complete.
    }
}
