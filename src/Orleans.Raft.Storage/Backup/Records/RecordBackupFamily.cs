using System.Runtime.CompilerServices;

namespace Orleans.Raft.Storage.Backup;

/// <summary>A page of a group's view: its records, the view's log index, and whether more follow.</summary>
internal sealed record MarkedPage(IReadOnlyList<RaftStateRecord> Records, long Index, bool IsLast);

/// <summary>
/// A family whose part of a cluster's backup is a file of <see cref="BackupFormat"/>, which the family's catalog can also
/// restore on its own. A derived class only says how to read a page and how to write a record.
/// </summary>
internal abstract class RecordBackupFamily(string name, string kind, TimeProvider time) : IBackupFamily
{
    // A restore has the cluster to itself, so it keeps more writes under way than an import does.
    private const int MaxWrites = 256;
    private const int MaxWriteBytes = 16 << 20;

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
        IReadOnlyList<MarkedGroup> groups,
        Action<int, double> onProgress,
        CancellationToken cancellationToken
    )
    {
        var largest = 0;
        var writer = new BackupWriter(destination, name, groups.Count, time)
        {
            IsIncrement = groups[0].Since is not null,
        };
        return ((await writer.RunAsync(PagesAsync, progress: null, cancellationToken)).States, largest);

        async IAsyncEnumerable<RecordsPage> PagesAsync(
            ExportPosition before,
            [EnumeratorCancellation] CancellationToken stopping
        )
        {
            var (done, pages) = (before.Progress, new AlternatingPages(groups, PagesOf));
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
                yield return new RecordsPage(page.Records, IsGroupEnd: pages.Finished == groups.Count, done);
                onProgress(pages.Finished, pages.Share);
            }
        }
    }

    /// <inheritdoc/>
    public async Task RestoreAsync(
        RaftBackupPart part,
        IAsyncEnumerable<RaftStateRecord> records,
        Action<long> onProgress,
        Func<string, Task> approve,
        CancellationToken cancellationToken
    ) =>
        await ImportRun.RunAsync(
            records,
            (record, stopping) => AddAsync(record, approve, stopping),
            new ReadCount(onProgress),
            cancellationToken,
            Math.Clamp(MaxWriteBytes / Math.Max(1, part.LargestRecord), ImportRun.Parallelism, MaxWrites)
        );

    /// <inheritdoc/>
    public abstract Task<bool> IsEmptyAsync(CancellationToken cancellationToken);

    /// <inheritdoc/>
    public virtual string? WhyUnfit(RaftBackupPart part) => null;

    /// <inheritdoc/>
    public virtual void OnRestored()
    {
        // Most families are read only on demand.
    }

    /// <summary>What a record counts towards <see cref="RaftBackupPart.LargestRecord"/>.</summary>
    protected virtual int SizeOf(RaftStateRecord record) => record.Payload.Length;

    /// <summary>The pages of a group's view, at least one.</summary>
    protected abstract IAsyncEnumerable<MarkedPage> ReadAsync(MarkedGroup group, CancellationToken cancellationToken);

    /// <summary>The records of a group's view that have changed from a round on, each once, in at least one page.</summary>
    protected abstract IAsyncEnumerable<MarkedPage> ReadChangesAsync(
        MarkedGroup group,
        uint since,
        CancellationToken cancellationToken
    );

    /// <summary>Writes one record, as <see cref="IBackupFamily.RestoreAsync"/> describes.</summary>
    protected abstract Task<ImportOutcome> AddAsync(
        RaftStateRecord record,
        Func<string, Task> approve,
        CancellationToken cancellationToken
    );

    private IAsyncEnumerable<MarkedPage> PagesOf(MarkedGroup group, CancellationToken cancellationToken) =>
        group.IsElsewhere ? AsyncEnumerable.Repeat(new MarkedPage([], 0, IsLast: true), 1)
        : group.Since is { } since ? ReadChangesAsync(group, since, cancellationToken)
        : ReadAsync(group, cancellationToken);

    private sealed class ReadCount(Action<long> report) : IProgress<RaftImportProgress>
    {
        public void Report(RaftImportProgress value) => report(value.Read);
    }
}
