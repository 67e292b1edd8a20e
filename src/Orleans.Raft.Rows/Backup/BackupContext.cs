using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Backup;

/// <summary>What the parts of a silo's backup service have in common.</summary>
internal sealed class BackupContext(
    IServiceProvider services,
    IFeatureHost raft,
    IBackupHost host,
    BackupMetadataStore metadataStore
)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);
    private static readonly Backoff Jitter = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(1));

    public IServiceProvider Services => services;

    public IFeatureHost Features => raft;

    public IBackupHost Host => host;

    /// <inheritdoc cref="IFeatureHost.Catalog"/>
    public Catalog? Catalog => raft.Catalog;

    public RaftGroupFactory Groups => raft.Groups;

    public FeaturePeers Peers => raft.Peers;

    public Pacer Pacer => raft.Pacer;

    public string DataDirectory => raft.DataDirectory;

    public string Name => raft.Silo;

    public BackupMetadataStore MetadataStore => metadataStore;

    public RaftBackupOptions Options { get; } = services.GetRequiredService<IOptions<RaftBackupOptions>>().Value;

    public BackupKeys Keys => field ??= new(Options);

    public TimeProvider Time { get; } = SiloTime.Of(services);

    public ILogger Logger { get; } = services.GetRequiredService<ILogger<BackupService>>();

    public string ServiceId => services.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId;

    /// <summary>The cluster's identity; empty while this silo has no catalog.</summary>
    public Guid Cluster => Catalog?.Cluster ?? Guid.Empty;

    /// <summary>The leases, backups and restores that this silo is running, each with the id of what it works on.</summary>
    public ConcurrentDictionary<Guid, Guid> Runs { get; } = new();

    /// <summary>The configured directory or object store, or the registered sink; null if there is none.</summary>
    public IRaftBackupSink? Sink =>
        field ??= string.IsNullOrEmpty(Options.Directory)
            ? services.GetService<IRaftBackupSink>() ?? services.GetService<ConfiguredStore>()?.Sink
            : new RaftBackupDirectory(Options.Directory);

    public IReadOnlyList<IBackupFamily> Families =>
        field ??= [
            .. services
                .GetServices<IBackupFamily>()
                .DistinctBy(static family => family.Name)
                .OrderBy(static family => family.Name, StringComparer.Ordinal),
        ];

    /// <exception cref="RaftException">This silo has no sink.</exception>
    public IRaftBackupSink RequireSink() =>
        Sink
        ?? throw new RaftException(
            $"The silo {Name} has no place for backups. Set {RaftBackupOptionsValidator.Section}:Directory, :S3 or "
                + $":Azure on the silos or register an {nameof(IRaftBackupSink)}, or bring the backup to your own machine with "
                + "'orleans-raft backup create --to DIRECTORY'."
        );

    /// <summary>Waits for the catalog, which a new cluster has within moments.</summary>
    /// <exception cref="RaftUnavailableException">The silo does not have it.</exception>
    public async Task<Catalog> RequireCatalogAsync(CancellationToken cancellationToken) =>
        await metadataStore.ReachesLevelAsync(FeatureLevels.Floor, cancellationToken)
            ? Catalog!
            : throw new RaftUnavailableException($"The silo {Name} has not joined its cluster yet. Try again.");

    /// <summary>Waits for a condition; false if it does not hold in time.</summary>
    public Task<bool> WaitAsync(Func<bool> condition, TimeSpan limit, CancellationToken cancellationToken) =>
        Deadline.After(limit, Time).UntilAsync(condition, PollInterval, cancellationToken);

    /// <summary>How long leaders may hold writes, after a number of attempts in which the time may have been too short.</summary>
    public TimeSpan HoldAfter(int missed) => new Backoff(Options.FirstHold, Options.MaxHold, Factor: 4).After(missed);

    /// <summary>
    /// Repeats an attempt until it returns null, with growing pauses, for <see cref="RaftBackupOptions.RetryTimeout"/>.
    /// Returns the last failure.
    /// </summary>
    public Task<string?> RetryAsync(
        Func<Task<string?>> attempt,
        IProgress<RaftBackupProgress>? progress,
        CancellationToken cancellationToken
    ) => RetryAsync(attempt, () => HoldAfter(0), progress, cancellationToken);

    /// <summary>The same for attempts that hold writes, for as long as <paramref name="lastHold"/> says.</summary>
    public async Task<string?> RetryAsync(
        Func<Task<string?>> attempt,
        Func<TimeSpan> lastHold,
        IProgress<RaftBackupProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        var deadline = Deadline.After(Options.RetryTimeout, Time);
        for (var pauses = 0; ; pauses++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var failure = await attempt();
            if (failure is null)
            {
                return null;
            }

            // Writes get at least twice the time for which they were held. Chance keeps two backups from colliding again.
            var pause = (2 * lastHold()) + (Jitter.After(pauses) * Platform.Current.Random.NextDouble());
            if (!await deadline.TryPauseAsync(pause, cancellationToken))
            {
                return failure;
            }

            progress?.Report(new(0, 0, $"Trying again, because {failure}."));
        }
    }
}
