using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Erasure;

/// <summary>
/// Enters erasures into the catalog for the <see cref="ErasureRunner"/>, waits for them, and writes their receipts.
/// </summary>
internal sealed class RaftErasures(IFeatureHost raft, ErasureStore store, ErasedItems items, IServiceProvider services)
    : IRaftErasures
{
    private const int MaxRunning = 32;

    // A caller that waits finds its erasure within a moment.
    private const int MaxEntries = 2 * MaxRunning;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>Adds the service and its parts to a silo, once.</summary>
    public static void AddTo(IServiceCollection services)
    {
        if (services.All(static service => service.ServiceType != typeof(IRaftErasures)))
        {
            services.AddSingleton<ErasureStore>().AddSingleton<ErasedItems>().AddSingleton<ErasurePeers>();
            services.AddSingleton<IRaftErasures, RaftErasures>();
            services.AddSingleton<ErasureRunner>();
            services.AddSingleton<IHealthFindings>(static one => one.GetRequiredService<ErasureRunner>());
            services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static one =>
                one.GetRequiredService<ErasureRunner>()
            );
        }
    }

    /// <inheritdoc/>
    public async Task<IReadOnlyList<RaftErasedItems>> FindAsync(
        RaftErasure erasure,
        CancellationToken cancellationToken
    )
    {
        var target = Check(erasure);
        return
        [
            .. await items.CountAsync(target, cancellationToken),
            .. await items.VisitEventsAsync(target, erases: false, cancellationToken),
        ];
    }

    /// <inheritdoc/>
    public async Task<RaftErasureReceipt> EraseAsync(
        RaftErasure erasure,
        IProgress<string>? progress,
        CancellationToken cancellationToken
    )
    {
        var id = await BeginAsync(Check(erasure), cancellationToken);
        for (string? reported = null; ; await Task.Delay(PollInterval, raft.Time, cancellationToken))
        {
            var job = store.Known.Find(id)
                ?? (await store.ReadAsync(cancellationToken)).Find(id)
                ?? throw new OutcomeUnknownException($"The catalog no longer has the erasure {id}. Run it again.");
            if (job is { Deleted: { } deleted, Completed: { } completed })
            {
                return new()
                {
                    Id = id,
                    Completed = completed,
                    Deleted = job.Found!,
                    Keys = [.. FindKeys(job, completed)],
                    Backups = await FindBackupsAsync(deleted),
                };
            }

            var stage = job.Deleted is null ? "Deleting." : "Rewriting the silos' files.";
            if (
                (job.Obstacle is null ? stage : $"{stage} Waiting: {job.Obstacle}") is var message
                && message != reported
            )
            {
                progress?.Report(reported = message);
            }
        }
    }

    private ErasureTarget Check(RaftErasure erasure)
    {
        ArgumentNullException.ThrowIfNull(erasure);
        Array.ForEach(items.Providers, static provider => provider.RequireWhole());
        var providers = items.StreamProviders.Select(static one => one.Name).ToList();
        return erasure.Target.Streams.FirstOrDefault(one => !providers.Contains(one.Provider)) is { } stream
            ? throw new ArgumentException(
                $"There is no Raft stream provider '{stream.Provider}'. This silo has: {string.Join(", ", providers)}.",
                nameof(erasure)
            )
            : erasure.Target;
    }

    private async Task<Guid> BeginAsync(ErasureTarget target, CancellationToken cancellationToken)
    {
        if (!await store.ReachesLevelAsync(FeatureLevels.Floor, cancellationToken))
        {
            throw new RaftException("Nothing was erased, because the cluster is still starting. Try again.");
        }

        store.RequireOpen();
        var own = new ErasureJob(Platform.Current.NewGuid(), target);
        var text = JsonSerializer.Serialize(target);
        var (metadata, _) = await store.ChangeAsync(Add, cancellationToken);
        return FindIn(metadata)!.Id;

        ErasureJob? FindIn(ErasureMetadata all) =>
            all.Erasures.FirstOrDefault(job => job.Id == own.Id || JsonSerializer.Serialize(job.Target) == text);

        ErasureMetadata Add(ErasureMetadata all)
        {
            if (FindIn(all) is not null)
            {
                return all;
            }

            var ended = all
                .Erasures.Where(static job => job.Completed is not null)
                .OrderBy(static job => job.Completed);
            return all.Erasures.Count - ended.Count() < MaxRunning
                ? all with
                {
                    Erasures = [.. all.Erasures.Except(ended.Take(all.Erasures.Count + 1 - MaxEntries)), own],
                }
                : throw new RaftBusyException(
                    $"Nothing was erased, because {MaxRunning} erasures are running. Wait for one."
                );
        }
    }

    // Whatever the groups delete leaves the files with the next rewrite.
    private IEnumerable<RaftRemnant> FindKeys(ErasureJob job, DateTimeOffset completed)
    {
        var rewritten =
            completed + services.GetRequiredService<IOptions<RaftEngineOptions>>().Value.DeletedDataRetention;
        yield return new("The erasure's own entry in the log of the catalog", rewritten);
        foreach (var provider in items.Providers)
        {
            yield return new(
                $"The records of the cleared states in '{provider.Name}'",
                rewritten + provider.KeyRetention
            );
            yield return new(
                $"The feed that consumers pull from '{provider.Name}', if there are any",
                rewritten + provider.FeedRetention
            );
        }

        if (services.GetServices<IOrphanSource>().Any(static source => source.Kind == OrphanKind.Jobs))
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

    private async Task<RaftRemnant[]> FindBackupsAsync(DateTimeOffset deleted)
    {
        var backups = services.GetRequiredService<BackupService>();
        var options = backups.Silo.Options;

        // The schedule deletes a backup once it has taken enough later ones, and its increments are no longer promised.
        var kept = options.Interval * (options.Keep + 1);
        kept = options.KeepIncrements + (2 * options.Interval) is { } promised && promised > kept ? promised : kept;
        return
        [
            .. (await backups.Peers.ListAsync())
                .SelectMany(silo =>
                    silo.Failure is { } failure
                        ? [new RaftRemnant($"The backups of {silo.Silo}, which could not be listed: {failure}", null)]
                        : silo
                            .Backups.Where(backup => backup.Time <= deleted)
                            .Select(backup => new RaftRemnant(
                                $"{backup.Name} in {silo.Place}",
                                backup.IsScheduled && backup.Cluster == backups.Silo.Cluster ? backup.Time + kept : null
                            ))
                )
                .Distinct(),
        ];
    }
}
