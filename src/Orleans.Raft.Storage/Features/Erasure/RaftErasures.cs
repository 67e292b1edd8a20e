using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Erasure;

/// <summary>Enters erasures into the catalog for the <see cref="ErasureRunner"/>, and waits for them.</summary>
internal sealed class RaftErasures(
    IFeatureHost raft,
    ErasureStore store,
    ErasedItems items,
    ErasureReceipts receipts,
    GrainKeys keys,
    Deferred<IClusterManifestProvider> manifests
) : IRaftErasures
{
    private const int MaxRunning = 32;

    // A caller that waits finds its erasure within a moment.
    private const int MaxEntries = 2 * MaxRunning;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>Adds the service and its parts to a silo, once.</summary>
    public static void AddTo(IServiceCollection services)
    {
        if (services.All(static service => service.ServiceType != typeof(RaftErasures)))
        {
            services.AddSingleton<ErasureStore>().AddSingleton<ErasedItems>().AddSingleton<ErasurePeers>();
            services.AddSingleton<ErasureReceipts>().AddSingleton<RaftErasures>().AddSingleton<ErasureFinder>();
            services.AddSingleton<IRaftErasures>(static one => one.GetRequiredService<RaftErasures>());
            services.AddSingleton<IErasureFinder>(static one => one.GetRequiredService<ErasureFinder>());
            services.AddSingleton<ErasureRunner>();
            services.AddSingleton<IHealthFindings>(static one => one.GetRequiredService<ErasureRunner>());
            services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static one =>
                one.GetRequiredService<ErasureRunner>()
            );
        }
    }

    /// <summary>What a running erasure is doing, or waiting for.</summary>
    public static string ProgressOf(ErasureJob job)
    {
        var stage = job.Deleted is null ? "Deleting." : "Rewriting the silos' files.";
        return job.Obstacle is null ? stage : $"{stage} Waiting: {job.Obstacle}";
    }

    /// <inheritdoc/>
    public Task<IReadOnlyList<RaftErasedItems>> FindAsync(RaftErasure erasure, CancellationToken cancellationToken) =>
        FindAsync(erasure, onFound: null, cancellationToken);

    /// <summary>The same, which also passes the grain of each item to an action.</summary>
    public async Task<IReadOnlyList<RaftErasedItems>> FindAsync(
        RaftErasure erasure,
        Action<GrainId>? onFound,
        CancellationToken cancellationToken
    )
    {
        await CheckAsync(erasure, cancellationToken);
        return
        [
            .. await items.CountAsync(erasure.Target, onFound, cancellationToken),
            .. await items.VisitEventsAsync(erasure.Target, erases: false, cancellationToken),
        ];
    }

    /// <inheritdoc/>
    public async Task<RaftErasureReceipt> EraseAsync(
        RaftErasure erasure,
        IProgress<string>? progress,
        CancellationToken cancellationToken
    ) => await WaitAsync(await BeginAsync(erasure, cancellationToken), progress, cancellationToken);

    /// <summary>Enters an erasure into the catalog, unless the same one is running. Returns its id.</summary>
    public async Task<Guid> BeginAsync(RaftErasure erasure, CancellationToken cancellationToken)
    {
        await CheckAsync(erasure, cancellationToken);
        if (!await store.ReachesLevelAsync(FeatureLevels.Floor, cancellationToken))
        {
            throw new RaftException("Nothing was erased, because the cluster is still starting. Try again.");
        }

        // A silo of release 0.7.0 would erase all types.
        if (
            erasure.Target.Types is not null
            && !await store.ReachesLevelAsync(FeatureLevels.ErasedTypes, cancellationToken)
        )
        {
            throw new RaftException(
                "Nothing was erased, because an erasure can name grain types only when the cluster's upgrade is "
                    + "finished. 'orleans-raft status' says what that waits for."
            );
        }

        store.RequireOpen();
        var own = new ErasureJob(Platform.Current.NewGuid(), erasure.Target) { Note = erasure.Note };
        return await AddAsync(own, cancellationToken);
    }

    /// <summary>The same without any check.</summary>
    public async Task<Guid> AddAsync(ErasureJob own, CancellationToken cancellationToken)
    {
        var text = JsonSerializer.Serialize(own.Target);
        var (metadata, _) = await store.ChangeAsync(Add, cancellationToken);
        return metadata.Erasures.First(IsSame).Id;

        // Another note needs a receipt of its own.
        bool IsSame(ErasureJob job) =>
            job.Id == own.Id
            || (JsonSerializer.Serialize(job.Target) == text && (own.Note is null || own.Note == job.Note));

        ErasureMetadata Add(ErasureMetadata all)
        {
            if (all.Erasures.Any(IsSame))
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

    /// <summary>Returns when an erasure has completed.</summary>
    public async Task<RaftErasureReceipt> WaitAsync(
        Guid id,
        IProgress<string>? progress,
        CancellationToken cancellationToken
    )
    {
        for (string? reported = null; ; await Task.Delay(PollInterval, raft.Time, cancellationToken))
        {
            var job = store.Known.Find(id)
                ?? (await store.ReadAsync(cancellationToken)).Find(id)
                ?? throw new OutcomeUnknownException(
                    $"The erasure {id} is no longer running. Look for its receipt with 'orleans-raft erase list'."
                );
            if (job.Completed is { } completed)
            {
                return (await receipts.ShowAsync([receipts.Compose(job, completed)]))[0];
            }

            if (ProgressOf(job) != reported)
            {
                reported = ProgressOf(job);
                progress?.Report(reported);
            }
        }
    }

    /// <summary>The running erasures, and the receipts of all others, the newest first.</summary>
    public async Task<(ErasureJob[] Running, StoredReceipt[] Completed)> ListAsync(CancellationToken cancellationToken)
    {
        // The catalog first, since an erasure stores its receipt before it ends there.
        var jobs = (await store.ReadAsync(cancellationToken)).Erasures;
        var running = jobs.Where(static job => job.Completed is null).ToArray();
        var stored = await receipts.ListAsync(cancellationToken);

        // Release 0.7.0 has stored none.
        var latest = jobs.Except(running).Select(job => receipts.Compose(job, job.Completed!.Value));
        var completed = stored
            .UnionBy(latest, static one => one.Id)
            .ExceptBy(running.Select(static job => job.Id), static one => one.Id);
        return (running, [.. completed.OrderByDescending(static one => one.Completed)]);
    }

    private async Task CheckAsync(RaftErasure erasure, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(erasure);
        Array.ForEach(items.Providers, static provider => provider.RequireWhole());
        var providers = items.StreamProviders.Select(static one => one.Name).ToList();
        if (erasure.Target.Streams.FirstOrDefault(one => !providers.Contains(one.Provider)) is { } stream)
        {
            throw new ArgumentException(
                $"There is no Raft stream provider '{stream.Provider}'. This silo has: {string.Join(", ", providers)}.",
                nameof(erasure)
            );
        }

        // A mistyped name would erase what is to be kept.
        foreach (var type in erasure.Target.Types?.Names ?? [])
        {
            if (!await IsKnownAsync(GrainType.Create(type), cancellationToken))
            {
                throw new ArgumentException(
                    $"The grain type '{type}' has neither a class nor states. 'orleans-raft state types' lists the types.",
                    nameof(erasure)
                );
            }
        }
    }

    private async Task<bool> IsKnownAsync(GrainType type, CancellationToken cancellationToken) =>
        keys.ClassOf($"{type}") is not null
        || manifests.Value.Current.AllGrainManifests.Any(manifest => manifest.Grains.ContainsKey(type))
        || await items
            .Providers.ToAsyncEnumerable()
            .AnyAsync(async (provider, token) => await provider.HasStatesAsync(type, token), cancellationToken);
}
