using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>An upgrade that is not finished.</summary>
/// <param name="Level">The cluster's feature level.</param>
/// <param name="Target">The level that this release knows.</param>
/// <param name="Older">The silos in service that run an earlier release.</param>
/// <param name="Silent">Those that have not said which release they run.</param>
internal sealed record UpgradeState(int Level, int Target, string[] Older, string[] Silent)
{
    /// <summary>Whether only the operator's command is missing.</summary>
    public bool CanFinish => Older.Length + Silent.Length == 0;

    /// <summary>What waits, and for what.</summary>
    public string Message =>
        $"The cluster keeps feature level {Level} of {Target}, so the silos can still go back to the previous release. "
        + $"These features wait: {FeatureLevels.AboveFloor}. "
        + (CanFinish ? "To enable them for good, run 'orleans-raft upgrade finish'." : $"{Obstacle}.");

    /// <summary>Why the upgrade can't be finished.</summary>
    public string Obstacle =>
        Older.Length > 0
            ? $"An earlier release still runs on {MessageText.List(Older)}"
            : $"It is unknown which release is on {MessageText.List(Silent)}. Start or remove the silos that are down";
}

/// <summary>
/// Finishes an upgrade that the operator has held (docs/safety/commands.md#held-upgrades).
/// <para>
/// The cluster's feature level is the lowest that its silos announce. A silo with <c>HoldUpgrade</c> announces the level
/// that the cluster already has, so nothing is written that the previous release can't read. To finish, this class asks
/// all silos in service what they really know, and records that in place of their announcements. A silo that restarts
/// in between changes the catalog's version, so the answers are then collected again.
/// </para>
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="control">Changes the catalog.</param>
/// <param name="peers">Asks the silos.</param>
internal sealed class HeldUpgradeFinisher(RaftSiloSettings settings, ControlGroup control, PeerClient peers)
{
    /// <summary>Null if the cluster has this release's level, or is still on its way to the floor.</summary>
    public async Task<UpgradeState?> ReadAsync(Catalog? catalog)
    {
        if (catalog is not { FeatureLevel: >= FeatureLevels.Floor and < FeatureLevels.Known })
        {
            return null;
        }

        var request = new PeerRequest { Catalog = long.MaxValue };
        var levels = await Task.WhenAll(
            catalog
                .Silos.Where(static silo => !silo.IsRetired)
                .Select(async silo =>
                    (silo.Silo, Known: (await peers.AskAsync(silo.Silo, request.Clone()))?.Catalog?.KnownLevel)
                )
        );
        return new(
            catalog.FeatureLevel,
            FeatureLevels.Known,
            [.. levels.Where(static one => one.Known < FeatureLevels.Known).Select(static one => one.Silo)],
            [.. levels.Where(static one => one.Known is null).Select(static one => one.Silo)]
        );
    }

    /// <summary>Raises the cluster's level. False if it had this release's level already.</summary>
    public Task<bool> FinishAsync(CancellationToken cancellationToken) =>
        control.ChangeAsync<bool>(
            async catalog =>
                await ReadAsync(catalog) switch
                {
                    null => new(false),
                    { CanFinish: true } => new(true, [new CatalogStep.FinishUpgrade(FeatureLevels.Known)]),
                    var state => throw settings.Errors.Refused($"{state.Obstacle}. Nothing was changed."),
                },
            Deadline.After(settings.RequestTimeout, settings.Time),
            "The catalog keeps changing. Try again when no silo restarts.",
            cancellationToken
        );
}
