using Microsoft.Extensions.Logging;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Erasure;

/// <summary>What an <see cref="ErasureFinder"/> has found.</summary>
internal sealed class KnownErasures
{
    private const string NoList =
        "there is no list of erasures beside the backup. That is so if nothing was ever erased, or if the backup was "
        + "copied without the folders erasure-*";

    private readonly Dictionary<string, ErasureEntry> _entries = [];

    public IEnumerable<ErasureEntry> Entries => _entries.Values;

    /// <summary>Those of the listed erasures.</summary>
    public Dictionary<Guid, StoredReceipt> Receipts { get; } = [];

    /// <summary>Whether a source was found that has all erasures.</summary>
    public bool HasList { get; set; }

    /// <summary>Why a source could not be read; null if all could.</summary>
    public string? Failure { get; set; }

    /// <summary>Says that there may be further erasures; null if there are none.</summary>
    public string? Warning =>
        HasList && Failure is null
            ? null
            : $"It could not be checked whether grains were erased after the backup, because {Failure ?? NoList}.";

    /// <summary>One source may know when an erasure has deleted, and another not yet.</summary>
    public void Add(ErasureEntry entry)
    {
        if (!_entries.TryAdd(entry.Name, entry) && entry.Deleted is not null)
        {
            _entries[entry.Name] = entry;
        }
    }

    /// <summary>The erasures that came after a backup.</summary>
    /// <param name="time">The backup's time.</param>
    /// <param name="isInBackup">Whether the backup has the entry with a name.</param>
    public ErasedKeys After(DateTimeOffset time, Func<string, bool> isInBackup) =>
        new(Entries.Where(entry => entry.Follows(time, isInBackup(entry.Name))));
}

/// <summary>
/// Finds the erasures that concern a backup (docs/safety/data.md#repeated-erasures). It reads the
/// <see cref="ErasureList"/> beside the backup and in this silo's own place, and the entries of the running cluster.
/// </summary>
internal sealed partial class ErasureFinder(ErasedItems items, BackupContext silo, RaftErasures erasures)
    : IErasureFinder
{
    private static readonly TimeSpan ListingLimit = TimeSpan.FromSeconds(30);

    /// <inheritdoc/>
    public async Task<IRepeatedErasures> FindAsync(
        RaftBackup backup,
        IRaftBackupSink source,
        RaftGroupId[]? groups,
        Func<RaftBackupPart, IAsyncEnumerable<RaftStateRecord>> read,
        CancellationToken cancellationToken
    )
    {
        var known = await ReadListsAsync(source, backup.ServiceId, backup.Time, cancellationToken);
        if (groups is not null)
        {
            await AddOwnAsync(known, static _ => true, cancellationToken);
        }

        var inBackup = new HashSet<string>();
        if (known.Entries.Any(static entry => entry.Deleted is null))
        {
            foreach (var part in backup.Parts.Where(part => items.Providers.Any(one => one.Name == part.Name)))
            {
                var entries = read(part).Select(ErasedKeys.EntryIn).OfType<ErasureEntry>();
                inBackup.UnionWith(await entries.Select(static entry => entry.Name).ToListAsync(cancellationToken));
            }
        }

        return new RepeatedErasures(known, known.After(backup.Time, inBackup.Contains), groups, items, silo, erasures);
    }

    /// <summary>The erasures that the restore of one provider must repeat. It logs how many, and any doubt.</summary>
    /// <param name="provider">Its name.</param>
    /// <param name="since">No earlier erasure concerns the file.</param>
    /// <param name="isLater">Whether an erasure came after the file.</param>
    /// <param name="cancellationToken">Ends the search.</param>
    public async Task<ErasureEntry[]> FindForProviderAsync(
        string provider,
        DateTimeOffset since,
        Func<ErasureEntry, bool> isLater,
        CancellationToken cancellationToken
    )
    {
        var known = await ReadListsAsync(source: null, serviceId: null, since, cancellationToken);
        await AddOwnAsync(known, name => name == provider, cancellationToken);
        return Choose(provider, known, isLater);
    }

    /// <inheritdoc/>
    public async Task<Func<GrainId, bool>> FindErasedAsync(
        string family,
        DateTimeOffset since,
        CancellationToken cancellationToken
    )
    {
        var known = await ReadListsAsync(source: null, serviceId: null, since, cancellationToken);
        await AddOwnAsync(known, static _ => true, cancellationToken);

        // Such a file has no entries. One of release 0.7.0 has no time either, and counts as earlier.
        return new ErasedKeys(
            Choose(family, known, entry => entry.Follows(since, isInBackup: entry.Id is null))
        ).Contains;
    }

    /// <summary>The listed erasures from a time on.</summary>
    /// <param name="source">The backup's place, if that is known.</param>
    /// <param name="serviceId">The backup's service. Erasures of others than it and this one are left out.</param>
    /// <param name="since">That time.</param>
    /// <param name="cancellationToken">Ends the search.</param>
    /// <exception cref="InvalidDataException">A list is damaged.</exception>
    public async Task<KnownErasures> ReadListsAsync(
        IRaftBackupSink? source,
        string? serviceId,
        DateTimeOffset since,
        CancellationToken cancellationToken
    )
    {
        var known = new KnownErasures();
        foreach (var sink in new[] { source, silo.Sink }.OfType<IRaftBackupSink>().Distinct())
        {
            var folders = await ListAsync(sink, known, cancellationToken);

            // This silo's own place may have only the erasures of another cluster.
            known.HasList |= folders.Length > 0 && sink == (source ?? sink);
            foreach (var folder in folders.Where(name => ErasureFolder.IsSince(name, since)))
            {
                var listed = await ErasureList.ReadAsync(sink, folder, cancellationToken);
                if (
                    listed is not null
                    && (listed.Entry.ServiceId == serviceId || listed.Entry.ServiceId == silo.ServiceId)
                )
                {
                    known.HasList |= listed.Entry.ServiceId == serviceId;
                    known.Add(listed.Entry);
                    known.Receipts[listed.Receipt.Id] = listed.Receipt;
                }
            }
        }

        return known;
    }

    /// <summary>Adds the entries that some providers of this cluster have.</summary>
    public async Task AddOwnAsync(KnownErasures known, Func<string, bool> isAsked, CancellationToken cancellationToken)
    {
        foreach (var provider in items.Providers.Where(one => isAsked(one.Name) && one.IsWhole()))
        {
            try
            {
                await foreach (var entry in ErasedKeys.ListAsync(provider.Router, cancellationToken))
                {
                    known.Add(entry);
                }
            }
            catch (RaftUnavailableException exception)
            {
                known.Failure = $"the erasures in '{provider.Name}' can't be read: {exception.Message.TrimEnd('.')}";
            }
        }
    }

    private ErasureEntry[] Choose(string family, KnownErasures known, Func<ErasureEntry, bool> isLater)
    {
        ErasureEntry[] later = [.. known.Entries.Where(isLater)];
        var level = known.Warning is null ? LogLevel.Information : LogLevel.Warning;
        LogRepeats(silo.Logger, level, family, later.Length, known.Warning ?? "");
        return later;
    }

    private async Task<string[]> ListAsync(
        IRaftBackupSink sink,
        KnownErasures known,
        CancellationToken cancellationToken
    )
    {
        try
        {
            var listing = sink.ListAsync(cancellationToken);
            listing.Ignore();
            return
            [
                .. (await listing.WaitAsync(ListingLimit, silo.Time, cancellationToken)).Where(ErasureFolder.IsName),
            ];
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            // A restore by name needs only the right to read files.
            known.Failure = $"{sink} can't be listed: {exception.Message.TrimEnd('.')}";
            return [];
        }
    }

    [LoggerMessage(EventId = 28, Message = "The restore of the provider '{Name}' repeats {Count} erasures. {Warning}")]
    private static partial void LogRepeats(ILogger logger, LogLevel level, string name, int count, string warning);
}
