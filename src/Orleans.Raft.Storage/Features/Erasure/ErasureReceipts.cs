using System.Text.Json;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Erasure;

/// <summary>
/// A <see cref="RaftErasureReceipt"/> without the backups, which come and go. It is stored as JSON, so the names of its
/// members must not change.
/// </summary>
internal sealed record StoredReceipt(
    Guid Id,
    DateTimeOffset Deleted,
    DateTimeOffset Completed,
    RaftErasedItems[] Found,
    RaftRemnant[] Keys
)
{
    public string? Note { get; init; }
}

/// <summary>Writes and reads receipts. Every provider has all of them, so that none is lost when one is dropped.</summary>
internal sealed class ErasureReceipts(ErasedItems items, BackupService backups, IOptions<RaftEngineOptions> engine)
{
    private IEnumerable<GroupRouter> Routers =>
        items.Providers.Where(static one => one.IsWhole()).Select(static one => one.Router);

    /// <summary>The receipt of an erasure that has deleted all.</summary>
    public StoredReceipt Compose(ErasureJob job, DateTimeOffset completed) =>
        new(job.Id, job.Deleted!.Value, completed, job.Found!, [.. FindKeys(job, completed)]) { Note = job.Note };

    /// <summary>Stores a receipt in each provider that lacks it.</summary>
    public Task StoreAsync(StoredReceipt receipt, CancellationToken cancellationToken) =>
        Task.WhenAll(Routers.Select(router => StoreAsync(router, receipt, cancellationToken)));

    /// <summary>The same for one provider.</summary>
    public static Task StoreAsync(GroupRouter router, StoredReceipt receipt, CancellationToken cancellationToken) =>
        ErasureRecords.Receipts.PutAsync(
            router,
            $"{receipt.Id:N}",
            JsonSerializer.SerializeToUtf8Bytes(receipt, JsonSerializerOptions.Web),
            replaces: false,
            cancellationToken
        );

    /// <summary>Null if no provider has it.</summary>
    public async Task<StoredReceipt?> FindAsync(Guid id, CancellationToken cancellationToken)
    {
        foreach (var router in Routers)
        {
            if (await ErasureRecords.Receipts.ReadAsync(router, $"{id:N}", cancellationToken) is { } record)
            {
                return Decode(record);
            }
        }

        return null;
    }

    public async Task<List<StoredReceipt>> ListAsync(CancellationToken cancellationToken) =>
        await Routers
            .ToAsyncEnumerable()
            .SelectMany(router => ErasureRecords.Receipts.ListAsync(router, cancellationToken))
            .DistinctBy(static record => record.GrainId)
            .Select(Decode)
            .ToListAsync(cancellationToken);

    /// <summary>Adds the backups that have the erased data by now.</summary>
    public async Task<RaftErasureReceipt[]> ShowAsync(IEnumerable<StoredReceipt> receipts)
    {
        var places = await backups.Peers.ListAsync();
        return
        [
            .. receipts.Select(receipt => new RaftErasureReceipt
            {
                Id = receipt.Id,
                Note = receipt.Note,
                Completed = receipt.Completed,
                Deleted = receipt.Found,
                Keys = receipt.Keys,
                Backups = [.. places.SelectMany(place => FindBackups(place, receipt.Deleted)).Distinct()],
            }),
        ];
    }

    private static StoredReceipt Decode(RaftStateRecord record) =>
        JsonSerializer.Deserialize<StoredReceipt>(record.Payload.Span, JsonSerializerOptions.Web)!;

    // Whatever the groups delete leaves the files with the next rewrite.
    private IEnumerable<RaftRemnant> FindKeys(ErasureJob job, DateTimeOffset completed)
    {
        var rewritten = completed + engine.Value.DeletedDataRetention;
        yield return new("The erasure's own entry in the log of the catalog", rewritten);
        foreach (var provider in items.Providers)
        {
            yield return new(
                $"The records of the cleared states in '{provider.Name}'",
                rewritten + provider.KeyRetention
            );
            yield return new(
                $"The state feed of '{provider.Name}', if a consumer or a changed selector has turned it on",
                rewritten + provider.FeedRetention
            );
        }

        if (items.OrphanSources.Any(static source => source.Kind == OrphanKind.Jobs))
        {
            yield return new("The journals of durable jobs, until the last job of a shard has run", Until: null);
        }

        foreach (var provider in items.StreamProviders)
        {
            yield return new(
                $"The events of the change feed in '{provider.Name}' that report the clears",
                rewritten + provider.Retention
            );
            if (job.Found!.Any(one => one is { Kind: "events" } && one.Owner == provider.Name))
            {
                yield return new($"The ids of streams in '{provider.Name}', if they contain a key", Until: null);
            }
        }
    }

    private IEnumerable<RaftRemnant> FindBackups(SiloBackups place, DateTimeOffset deleted)
    {
        if (place.Failure is { } failure)
        {
            return [new($"The backups of {place.Silo}, which could not be listed: {failure}", null)];
        }

        // The schedule deletes a backup once it has taken enough later ones, and its increments are no longer promised.
        var options = backups.Silo.Options;
        var kept = options.Interval * (options.Keep + 1);
        if (options.KeepIncrements + (2 * options.Interval) is { } promised && promised > kept)
        {
            kept = promised;
        }

        return place
            .Backups.Where(backup => backup.Time <= deleted)
            .Select(backup => new RaftRemnant(
                $"{backup.Name} in {place.Place}",
                backup.IsScheduled && backup.Cluster == backups.Silo.Cluster ? backup.Time + kept : null
            ));
    }
}
