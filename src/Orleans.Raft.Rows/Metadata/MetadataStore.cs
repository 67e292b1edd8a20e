using System.Collections.Immutable;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Metadata;

/// <summary>
/// Reads and changes the <see cref="ClusterMetadata"/> in the catalog, and tells providers whether grains may use them
/// (docs/safety/backups.md#restoring).
/// </summary>
internal abstract class MetadataStore<TMetadata>(IFeatureHost raft, bool waitsForRestore) : IServiceGate
    where TMetadata : ClusterMetadata, new()
{
    /// <summary>How often a change of the catalog is planned again.</summary>
    public const int MaxAttempts = 20;

    private static readonly TimeSpan LevelLimit = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    private volatile Parsed _parsed = new("", [], ClusterMetadata.Parse<TMetadata>(""));

    /// <summary>The metadata as this silo knows it.</summary>
    /// <exception cref="RaftUnavailableException">The silo has not opened its store yet.</exception>
    public TMetadata Known
    {
        get
        {
            // After a renewal of its directory, the silo serves grains for a moment without a catalog.
            var parsed = _parsed;
            var catalog = raft.Catalog;
            return
                catalog is null
                || (ReferenceEquals(catalog.BackupMetadata, parsed.Text) && catalog.Dropped == parsed.Dropped)
                ? parsed.Metadata
                : (_parsed = new(catalog.BackupMetadata, catalog.Dropped, MetadataOf(catalog))).Metadata;
        }
    }

    /// <summary>Why grains must not use states and reminders now; null if they may.</summary>
    public string? WhyClosed =>
        Known.Restore switch
        {
            { Stage: RestoreStage.Complete } => null,
            { } restore => $"The restore of the backup '{restore.Name}' is not complete, so states and reminders are "
                + $"unavailable. If it is no longer running on {restore.Silo}, run it again.",
            null when waitsForRestore => "States and reminders are unavailable until a backup has been restored, "
                + "because RaftBackupOptions.WaitForRestore is set.",
            null => null,
        };

    /// <inheritdoc/>
    public (string Reason, Remedy Remedy)? Closure =>
        WhyClosed is { } reason ? (reason, Remedies.Restore(Known.Restore?.Name ?? "BACKUP")) : null;

    /// <summary>Call it after the family was found: until then the silo may have no catalog.</summary>
    /// <exception cref="RaftUnavailableException">Grains must not use states and reminders now.</exception>
    public void RequireOpen()
    {
        if (WhyClosed is { } reason)
        {
            throw new RaftUnavailableException(reason);
        }
    }

    /// <summary>Waits briefly for a feature level; false if the cluster stays below it.</summary>
    public async Task<bool> ReachesLevelAsync(int level, CancellationToken cancellationToken) =>
        level <= FeatureLevels.Known
        && await Deadline
            .After(LevelLimit, raft.Time)
            .UntilAsync(() => raft.Catalog?.FeatureLevel >= level, PollInterval, cancellationToken);

    /// <summary>False until this silo has a catalog of a cluster that serves.</summary>
    public bool HasCatalog => raft.Catalog?.FeatureLevel >= FeatureLevels.Floor;

    /// <summary>The first state of a family's move.</summary>
    /// <exception cref="RaftUnavailableException">The family's groups do not exist yet.</exception>
    public MoveState BeginMove(string family, RaftMovePhase phase, long epoch, bool isOutward) =>
        new(phase, epoch, epoch, isOutward)
        {
            Incarnation = raft.Catalog?.FamilyOf(family)?.Incarnation
                ?? throw new RaftUnavailableException($"The groups of '{family}' do not exist yet. Try again."),
        };

    /// <summary>The metadata as decided by now.</summary>
    public async Task<TMetadata> ReadAsync(CancellationToken cancellationToken) =>
        MetadataOf(await raft.ReadCatalogAsync(cancellationToken));

    /// <summary>Changes the metadata atomically, and returns it with the catalog's version.</summary>
    /// <param name="change">Computes the new metadata. It is applied until it changes nothing, so it must recognize its
    /// own result.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task<(TMetadata Metadata, long Version)> ChangeAsync(
        Func<TMetadata, TMetadata> change,
        CancellationToken cancellationToken
    )
    {
        // Unlike ControlGroup.ChangeAsync, this also continues after an unknown outcome.
        for (var attempt = 0; attempt < MaxAttempts; attempt++)
        {
            try
            {
                if (await raft.TryChangeCatalogAsync(PlanAsync, cancellationToken) is ({ } unchanged, _))
                {
                    return unchanged;
                }
            }
            catch (OutcomeUnknownException)
            {
                // The next read shows whether it was stored.
            }
        }

        throw new OutcomeUnknownException(
            "The cluster's catalog kept changing while a backup, restore or move was recorded."
        );

        ValueTask<CatalogPlan<(TMetadata, long)?>> PlanAsync(Catalog catalog)
        {
            var metadata = MetadataOf(catalog);
            var next = change(metadata);
            return new(
                // The metadata holds lists, which records compare by reference.
                result: next == metadata || next.Encode() == metadata.Encode()
                    ? new((metadata, catalog.Version))
                    : new(null, [new CatalogStep.SetBackupMetadata(next.Encode())])
            );
        }
    }

    // A later family of the same name must not inherit the move of a dropped one.
    private static TMetadata MetadataOf(Catalog catalog)
    {
        var metadata = ClusterMetadata.Parse<TMetadata>(catalog.BackupMetadata);
        return metadata with
        {
            Moves = metadata
                .Moves?.Where(move => !CatalogDrops.Has(catalog.Dropped, new(move.Key, move.Value.Incarnation, 0)))
                .ToDictionary(),
        };
    }

    private sealed record Parsed(string Text, ImmutableArray<DroppedFamily> Dropped, TMetadata Metadata);
}
