using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// A family whose part of a cluster's backup is a file of <see cref="BackupFormat"/>, which the family's catalog can
/// also restore on its own. A derived class only says how to read a page and how to write records.
/// </summary>
internal abstract class RecordBackupFamily(string name, string kind, TimeProvider time) : IBackupFamily
{
    // A restore writes chunks of the file, several at once. It has the cluster to itself, so it keeps more writes under
    // way than an import does.
    private const int ChunkRecords = 1024;
    private const int MaxChunks = 8;
    private const int WritesPerChunk = 32;

    // Outlasts the restart of a silo without which a group has no majority.
    private static readonly TimeSpan RetryLimit = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(250);

    /// <inheritdoc/>
    public string Name => name;

    /// <inheritdoc/>
    public string Kind => kind;

    /// <inheritdoc/>
    public virtual string? MoveCall => null;

    /// <inheritdoc/>
    public virtual bool FollowsMoves => true;

    /// <inheritdoc/>
    public async Task<(long Records, int Largest)> WriteAsync(
        Stream destination,
        IReadOnlyList<BarrierView> groups,
        Action<int, double> onProgress,
        CancellationToken cancellationToken
    )
    {
        var largest = 0;
        var writer = new BackupWriter(destination, name, groups.Count, time)
        {
            IsIncrement = groups[0].Since is not null,
            Moment = groups[0].Moment,
        };
        return ((await writer.RunAsync(PagesAsync, progress: null, cancellationToken)).States, largest);

        async IAsyncEnumerable<RecordsPage> PagesAsync(
            ExportPosition before,
            [EnumeratorCancellation] CancellationToken stopping
        )
        {
            var done = before.Progress;
            var pages = new RoundRobinPageReader(groups, PagesOf);
            await foreach (var page in pages.ReadAsync(stopping))
            {
                largest = page.Records.Aggregate(largest, (most, one) => Math.Max(most, SizeOf(one)));
                done = new RaftExportProgress(
                    groups[^1].Id,
                    page.Index,
                    pages.Finished,
                    groups.Count,
                    done.States + page.Records.Count,
                    done.Bytes + page.Records.Sum(static record => (long)record.Payload.Length)
                );

                // The groups are mixed, so the file has no place before its end from which it could be continued.
                yield return new RecordsPage(page.Records, IsGroupEnd: pages.Finished == groups.Count, done)
                {
                    Metadata = page.Metadata,
                };
                onProgress(pages.Finished, pages.Share);
            }
        }
    }

    /// <inheritdoc/>
    public async Task RestoreAsync(
        IAsyncEnumerable<RaftStateRecord> records,
        Func<long, Task> onProgress,
        Func<string?, Task> approve,
        CancellationToken cancellationToken
    )
    {
        await RetryAsync(() => PrepareAsync(cancellationToken), approve, cancellationToken);
        var written = 0L;
        await ChunkPipeline.RunAsync(
            ChunkPipeline.ChunksAsync(records, static record => record, ChunkRecords, cancellationToken),
            (chunk, turn, stopping) => RetryAsync(() => AddAllAsync(chunk, turn, approve, stopping), approve, stopping),
            chunk => onProgress(written += chunk.Count),
            MaxChunks,
            cancellationToken
        );
    }

    /// <inheritdoc/>
    public abstract Task<bool> IsEmptyAsync(CancellationToken cancellationToken);

    /// <inheritdoc/>
    public abstract Task<GroupOfRecord?> FindGroupsAsync(CancellationToken cancellationToken);

    /// <inheritdoc/>
    public virtual Task BeforeGroupRestoreAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <inheritdoc/>
    public virtual string? WhyUnfit(RaftBackupPart part) => null;

    /// <inheritdoc/>
    public virtual Task<Func<Task>?> CheckMetadataAsync(
        ReadOnlyMemory<byte> metadata,
        Func<IAsyncEnumerable<RaftStateRecord>> records,
        CancellationToken cancellationToken
    ) => Task.FromResult<Func<Task>?>(null);

    /// <inheritdoc/>
    public virtual Task<RestoreOrder?> FindOrderAsync(RaftBackupPart part, CancellationToken cancellationToken) =>
        Task.FromResult<RestoreOrder?>(null);

    /// <inheritdoc/>
    public virtual void OnRestored()
    {
        // Most families are read only on demand.
    }

    /// <summary>What a record counts towards <see cref="RaftBackupPart.LargestRecord"/>.</summary>
    protected virtual int SizeOf(RaftStateRecord record) => record.Payload.Length;

    /// <summary>The pages of a group's view, at least one.</summary>
    protected abstract IAsyncEnumerable<BarrierViewPage> ReadAsync(
        BarrierView group,
        CancellationToken cancellationToken
    );

    /// <summary>
    /// The records of a group's view that have changed from an era on, each once, in at least one page.
    /// </summary>
    protected abstract IAsyncEnumerable<BarrierViewPage> ReadChangesAsync(
        BarrierView group,
        uint since,
        CancellationToken cancellationToken
    );

    /// <summary>Makes the groups ready for a restore. It may be repeated.</summary>
    protected virtual Task PrepareAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Writes some records as <see cref="IBackupFamily.RestoreAsync"/> describes.</summary>
    protected abstract Task AddAllAsync(
        IReadOnlyList<RaftStateRecord> records,
        ChunkTurn turn,
        Func<string?, Task> approve,
        CancellationToken cancellationToken
    );

    /// <summary>Writes the items of a chunk with a command for each.</summary>
    protected static Task AddEachAsync<T>(
        IEnumerable<T> items,
        Func<T, CancellationToken, Task<ImportOutcome>> add,
        CancellationToken cancellationToken
    ) => ImportRun.RunAsync(items.ToAsyncEnumerable(), add, progress: null, cancellationToken, WritesPerChunk);

    /// <summary>
    /// Repeats a step of a restore while a group is unavailable, with an approval before each attempt.
    /// </summary>
    protected async Task RetryAsync(
        Func<Task> attempt,
        Func<string?, Task> approve,
        CancellationToken cancellationToken
    )
    {
        for (Deadline? deadline = null; ; )
        {
            try
            {
                // Another run may have completed meanwhile, and grains may have deleted these records without a trace.
                await approve(null);
                await attempt();
                return;
            }
            catch (Exception exception)
                when (exception is RaftUnavailableException or RaftBusyException or OutcomeUnknownException)
            {
                var limit = deadline ??= Deadline.After(RetryLimit, time);
                if (!await limit.TryPauseAsync(RetryPause, cancellationToken))
                {
                    throw;
                }
            }
        }
    }

    private IAsyncEnumerable<BarrierViewPage> PagesOf(BarrierView group, CancellationToken cancellationToken)
    {
        if (group.IsElsewhere)
        {
            return AsyncEnumerable.Repeat(new BarrierViewPage([], 0, IsLast: true), 1);
        }

        if (group.Since is { } since)
        {
            return ReadChangesAsync(group, since, cancellationToken);
        }

        return ReadAsync(group, cancellationToken);
    }
}
