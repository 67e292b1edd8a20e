using Microsoft.Extensions.Logging;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Streams;

namespace Orleans.Raft.Storage.Erasure;

/// <summary>Repeats erasures during the restore of a cluster, or of some groups.</summary>
/// <remarks>
/// The record of a state or a reminder names its grain, so it is not written at all. Events and journals are rows that
/// depend on each other. They are written, and erased before the groups serve. Jobs have no content by then, but like
/// subscriptions they can be ended only through grains, so that comes last. An erasure of no grain then takes what was
/// written and deleted out of the files.
/// </remarks>
/// <param name="known">What was found.</param>
/// <param name="erased">Those erasures that came after the backup.</param>
/// <param name="groups">The restored groups of a cluster that is in use; null for an empty cluster.</param>
/// <param name="items">What the silo's features store.</param>
/// <param name="silo">The silo that restores.</param>
/// <param name="erasures">Starts the erasure that removes the rest from the silos' files.</param>
internal sealed partial class RepeatedErasures(
    KnownErasures known,
    ErasedKeys erased,
    RaftGroupId[]? groups,
    ErasedItems items,
    BackupContext silo,
    RaftErasures erasures
) : IRepeatedErasures
{
    private readonly List<RaftErasedItems> _found = [];
    private readonly Queue<GrainItem> _unended = [];

    /// <inheritdoc/>
    public string? Fingerprint { get; } =
        erased.Entries.Count == 0
            ? null
            : BackupManifest.ChecksumOf(
                string.Join(' ', erased.Entries.Select(static one => one.Name).Order(StringComparer.Ordinal))
            );

    /// <inheritdoc/>
    public RaftStateRecord? Filter(RaftBackupPart part, RaftStateRecord record)
    {
        if (part.Kind == OrphanKind.Reminders.Name)
        {
            return erased.Contains(record.GrainId) ? null : record;
        }

        var provider = Array.Find(items.Providers, one => one.Name == part.Name);
        return provider is null ? record : provider.Filter(record, erased);
    }

    /// <inheritdoc/>
    public async Task BeforeOpeningAsync(CancellationToken cancellationToken)
    {
        if (Fingerprint is null)
        {
            return;
        }

        await RememberAsync(cancellationToken);
        foreach (var list in items.Journals)
        {
            var (journals, jobs) = await list.EraseRestoredAsync(erased.Contains, IsRestored, cancellationToken);
            Count("journals", journals);
            EndLater(OrphanKind.Jobs, jobs);
        }

        // Single queues can't be restored, and a cluster that is in use may have new subscriptions of the same grains.
        if (groups is not null)
        {
            return;
        }

        foreach (var provider in items.StreamProviders)
        {
            var filter = new EventFilter(
                stream => erased.Contains(provider.Name, stream),
                KeyPart: [],
                erased.Contains
            );
            _found.Add(
                new("events", provider.Name, await provider.VisitAsync(filter, erases: true, cancellationToken))
            );
        }

        foreach (var source in items.OrphanSources.Where(static one => one.Kind == OrphanKind.Subscriptions))
        {
            var own = source.ReadAsync(cancellationToken).Where(item => erased.Contains(item.Grain));
            EndLater(source.Kind, await own.ToListAsync(cancellationToken));
        }
    }

    /// <inheritdoc/>
    public async Task<RaftBackup> AfterOpeningAsync(RaftBackup restored, CancellationToken cancellationToken)
    {
        var warning = known.Warning;
        if (
            Fingerprint is not null
            && await silo.RetryAsync(TryEndAsync, progress: null, cancellationToken) is { } failure
        )
        {
            warning = $"{warning} Erased grains may still have subscriptions and empty jobs: {failure}".TrimStart();
        }

        LogRepeated(silo.Logger, restored.Name, erased.Entries.Count, warning);
        return restored with { RepeatedErasures = erased.Entries.Count, ErasureWarning = warning };

        async Task<string?> TryEndAsync()
        {
            try
            {
                await EndAsync(restored.Name, cancellationToken);
                return null;
            }
            catch (Exception exception) when (exception is OrleansException or TimeoutException)
            {
                return exception.Message;
            }
        }
    }

    private bool IsRestored(RaftGroupId group) => groups is null || groups.Contains(group);

    // So that imports leave the grains out, and the receipts can be shown.
    private async Task RememberAsync(CancellationToken cancellationToken)
    {
        var routers = items.Providers.Where(IsToRemember).Select(static one => one.Router).ToList();
        foreach (var entry in erased.Entries.Where(static one => one.Deleted is not null))
        {
            await Task.WhenAll(routers.Select(router => ErasedKeys.StoreAsync(router, entry, cancellationToken)));
            if (known.Receipts.TryGetValue(entry.Id!.Value, out var receipt))
            {
                await Task.WhenAll(
                    routers.Select(router => ErasureReceipts.StoreAsync(router, receipt, cancellationToken))
                );
            }
        }

        bool IsToRemember(ErasedStates provider) =>
            provider.IsWhole() && (groups is null || groups.Any(group => group.Name == provider.Name));
    }

    private void EndLater(OrphanKind kind, List<GrainItem> items)
    {
        Count(kind.Name, items.Select(static item => item.Grain));
        items.ForEach(_unended.Enqueue);
    }

    private void Count(string kind, IEnumerable<GrainId> grains) =>
        _found.AddRange(
            grains.CountBy(static one => $"{one.Type}").Select(one => new RaftErasedItems(kind, one.Key, one.Value))
        );

    private async Task EndAsync(string backup, CancellationToken cancellationToken)
    {
        while (_unended.TryPeek(out var item))
        {
            await item.DeleteAsync(cancellationToken);
            _unended.Dequeue();
        }

        if (items.StreamProviders.Length > 0 || items.Journals.Any())
        {
            var job = new ErasureJob(Platform.Current.NewGuid(), ErasureTarget.None)
            {
                Note = $"Repeats earlier erasures after the restore of '{backup}'.",
                Found = [.. _found.Where(static one => one.Count > 0)],
            };
            await erasures.AddAsync(job, cancellationToken);
        }
    }

    [LoggerMessage(27, LogLevel.Information, "The restore of '{Name}' has repeated {Count} erasures. {Warning}")]
    private static partial void LogRepeated(ILogger logger, string name, int count, string? warning);
}
