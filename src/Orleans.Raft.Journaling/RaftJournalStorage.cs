using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Journaling;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Journaling;

/// <summary>One named storage of journals: hands out handles, and lists the journals.</summary>
internal sealed class RaftJournalStorage(
    string name,
    RowFamily rows,
    string formatKey,
    TimeProvider time,
    IServiceProvider services
) : IJournalStorageProvider, IJournalStorageCatalog, IJournalList
{
    private const int ConcurrentDeletions = 256;

    /// <inheritdoc/>
    public string Name => name;

    public RowFamily Rows => rows;

    /// <summary>The format in which Orleans writes journals on this silo.</summary>
    public string FormatKey => formatKey;

    public TimeProvider Time => time;

    /// <summary>Guards the classes in grains' journals; null on a silo without a Raft grain storage.</summary>
    public IStoredClasses? Classes => services.GetService<IStoredClasses>();

    public InDoubtJournalWrites Doubts { get; } = new();

    public JobShards Jobs { get; } = new(services, time);

    /// <inheritdoc/>
    public IJournalStorage CreateStorage(JournalId journalId)
    {
        if (journalId.IsDefault)
        {
            throw new ArgumentException("The journal id must not be the default value.", nameof(journalId));
        }

        var leases = services.GetService<IGrainLeases>();
        if (leases is not null && services.GetService<IGrainContextAccessor>()?.GrainContext is { GrainId: var grain })
        {
            leases.Cover(grain);
            return new RaftJournal(this, journalId.Value) { ConfirmWrite = () => leases.ConfirmWriteAsync(grain) };
        }

        return new RaftJournal(this, journalId.Value);
    }

    /// <inheritdoc/>
    public async IAsyncEnumerable<JournalCatalogEntry> ListAsync(
        JournalCatalogListOptions? options = null,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        var prefix = options?.Prefix.Value;
        var first = options?.MinId.Value;
        var last = options?.MaxId.Value;
        first = JobShards.OnlyListed.Value ?? first;
        last = JobShards.OnlyListed.Value ?? last;
        var withMetadata = options is { IncludeMetadata: true };
        cancellationToken.ThrowIfCancellationRequested();
        await rows.RequireOpenAsync(cancellationToken);
        await foreach (var (id, head) in HeadsAsync(prefix, first, last, cancellationToken))
        {
            if (!Jobs.IsHidden(id))
            {
                var metadata = withMetadata ? await DescribeAsync(id, head, cancellationToken) : null;
                yield return new(new JournalId(id), metadata);
            }
        }
    }

    /// <summary>A journal's metadata, as Orleans is to see it.</summary>
    public async ValueTask<IJournalMetadata> DescribeAsync(
        string id,
        JournalHead head,
        CancellationToken cancellationToken
    )
    {
        if (JobShards.Contains(id))
        {
            await Jobs.HideForeignVersionAsync(head, cancellationToken);
        }

        return JournalProperties.ToMetadata(head);
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<JournalSummary> SummarizeAsync(
        string? prefix,
        string? first,
        CancellationToken cancellationToken
    ) =>
        HeadsAsync(prefix, first, null, cancellationToken)
            .Select(static found => new JournalSummary(
                found.Id,
                (long)found.Head.Extent.Bytes,
                (long)found.Head.Extent.Appends,
                found.Head.FormatKey,
                JournalProperties.ToMetadata(found.Head).Properties
            ));

    /// <inheritdoc/>
    public IAsyncEnumerable<GrainItem> ReadItemsAsync(CancellationToken cancellationToken)
    {
        var grainOf = GrainItem.ParserOf(services);
        return HeadsAsync(null, null, null, cancellationToken)
            .Where(static one => !JobShards.Contains(one.Id))
            .Select(one => new GrainItem(grainOf(one.Id), async token =>
            {
                await new RaftJournal(this, one.Id).DeleteAsync(token);
                return true;
            }));
    }

    /// <inheritdoc/>
    public Task RemoveLeftoversAsync(Func<GrainId, bool> isErased, CancellationToken cancellationToken) =>
        new JournalEraser(this).RunAsync(isErased, cancellationToken);

    /// <inheritdoc/>
    public async Task<(List<GrainId> Journals, List<GrainItem> Jobs)> EraseRestoredAsync(
        Func<GrainId, bool> isErased,
        Func<RaftGroupId, bool> isRestored,
        CancellationToken cancellationToken
    )
    {
        var groupOf = await rows.FindGroupsAsync(cancellationToken);
        var grainOf = GrainItem.ParserOf(services);
        var manager = services.GetService<AdoptingJobManager>();
        var journals = new List<GrainId>();
        var jobs = new List<GrainItem>();
        var restored = SummarizeAsync(null, null, cancellationToken)
            .Where(one => isRestored(groupOf(JournalKeys.HeadOf(one.Id))));
        await foreach (var journal in restored)
        {
            if (JobShards.Contains(journal.Id))
            {
                var due = await new JournalEraser(this).BlankAllAsync(journal, isErased, cancellationToken);
                if (manager is not null)
                {
                    jobs.AddRange(
                        due.Select(job => new GrainItem(job.TargetGrainId, token => manager.CancelAsync(job, token)))
                    );
                }
            }
            else if (isErased(grainOf(journal.Id)))
            {
                await new RaftJournal(this, journal.Id).DeleteAsync(cancellationToken);
                journals.Add(grainOf(journal.Id));
            }
        }

        return (journals, jobs);
    }

    /// <inheritdoc/>
    public async Task<bool> TryDeleteAllAsync(CancellationToken cancellationToken)
    {
        var ids = await HeadsAsync(null, null, null, cancellationToken)
            .Select(static one => one.Id)
            .ToListAsync(cancellationToken);
        if (ids.RemoveAll(JobShards.Contains) > 0 && services.GetService<AdoptingJobManager>() is null)
        {
            return false;
        }

        foreach (var some in ids.Chunk(ConcurrentDeletions))
        {
            await Task.WhenAll(some.Select(id => new RaftJournal(this, id).DeleteAsync(cancellationToken).AsTask()));
        }

        return true;
    }

    private IAsyncEnumerable<(string Id, JournalHead Head)> HeadsAsync(
        string? prefix,
        string? first,
        string? last,
        CancellationToken cancellationToken
    ) =>
        rows.ListAsync(JournalKeys.HeadsOf(prefix, first, last), cancellationToken)
            .Select(static row => (Id: JournalKeys.IdOf(row.Key.Span), row.Value))
            .Where(row =>
                row.Id.StartsWith(prefix ?? "", StringComparison.Ordinal)
                && string.CompareOrdinal(row.Id, first) >= 0
                && (last is null || string.CompareOrdinal(row.Id, last) <= 0)
            )
            .Select(static row => (row.Id, JournalHead.Parser.ParseFrom(row.Value.Span)));
}
