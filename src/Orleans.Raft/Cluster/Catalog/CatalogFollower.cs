using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Brings a silo to the catalog's desired state. Runs after each change of the catalog, and also once a second, since
/// this silo may have work to do without such a change.
/// </summary>
/// <param name="settings">The silo.</param>
/// <param name="record">Its record.</param>
/// <param name="catalog">What is decided.</param>
/// <param name="groups">The silo's groups, for which callers wait.</param>
/// <param name="floor">Raises the level of an old cluster.</param>
/// <param name="registration">Registers the silo's store.</param>
/// <param name="restored">Replaces the replicas of a restored directory.</param>
/// <param name="highWaterMarks">Saves what the silo has seen of other silos' logs.</param>
/// <param name="keeper">Makes and erases replicas.</param>
/// <param name="skipper">Passes over commands.</param>
/// <param name="upkeep">Keeps the catalog's list of silos current; null where the silos are fixed.</param>
/// <param name="creator">Has new families created.</param>
/// <param name="splits">Carries out splits; null where the silos are fixed.</param>
/// <param name="progress">Receives the reason when the silo can't follow the catalog.</param>
internal sealed partial class CatalogFollower(
    RaftSiloSettings settings,
    SiloRecord record,
    CatalogView catalog,
    GroupRegistry groups,
    LevelFloor floor,
    StoreRegistration registration,
    RestoredCopyRecovery restored,
    HighWaterMarkKeeper highWaterMarks,
    ReplicaKeeper keeper,
    CommandSkipper skipper,
    CatalogMaintenance? upkeep,
    FamilyCreator creator,
    SiloSplits? splits,
    SiloJoinProgress progress
)
{
    // So many rounds outlast the first election of a new cluster.
    private const int RoundsUntilAdvice = 5;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private int _rounds;
    private int _roundsWithoutCatalog;

    /// <summary>Follows the catalog until the silo stops.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested)
        {
            var change = catalog.NextChange();
            await RunOnceAsync(stopping);
            await change.CompletesWithinAsync(Interval, settings.Time, stopping);
        }

        await (splits?.EndAsync() ?? Task.CompletedTask);
    }

    private async Task RunOnceAsync(CancellationToken stopping)
    {
        AdmitRequests();
        await restored.RecordAsync();
        await highWaterMarks.SaveAsync();

        // A silo without a replica of the control group fetches the catalog in every round. A silo with a replica
        // fetches it in every fifth round, since the replica may have been removed without learning of it.
        if (!catalog.IsFollowed || _rounds++ % 5 == 0)
        {
            await catalog.FetchAsync(record.Value.Genesis);
        }

        if (FeatureLevels.WhyTooNew(catalog.FeatureLevel) is { } reason)
        {
            if (progress.Failure is null)
            {
                progress.WaitsFor = progress.Failure = reason;
                LogClusterTooNew(settings.Logger, settings.Silo, catalog.FeatureLevel, FeatureLevels.Known);
            }

            return;
        }

        if (catalog.Current is not { } known)
        {
            if (++_roundsWithoutCatalog >= RoundsUntilAdvice)
            {
                ReportNoCatalog();
            }

            return;
        }

        if (_roundsWithoutCatalog >= RoundsUntilAdvice)
        {
            progress.WaitsFor = "it has only just got the catalog";
        }

        _roundsWithoutCatalog = 0;
        AdmitRequests();
        registration.Check(known);
        var live = await keeper.FollowAsync(known, stopping);
        registration.OnFollowed(known);
        splits?.Follow(live, stopping);
        await skipper.FollowAsync(live, stopping);
        await floor.RaiseAsync(known, registration.IsDone, stopping);
        await registration.RunAsync(known, stopping);
        if (registration.IsDone && known.FeatureLevel >= settings.FloorLevel)
        {
            await registration.ReadmitAsync(known, stopping);
            await restored.ReplaceAsync(known, stopping);
            await (upkeep?.RunAsync(known, stopping) ?? Task.CompletedTask);
            await creator.RunAsync(known, stopping);
        }
    }

    private void AdmitRequests()
    {
        if (!progress.IsAtFloor && floor.IsReached)
        {
            progress.IsAtFloor = true;
            groups.WakeCallers();
        }
    }

    // Keeps what the last fetch has found, such as a silo that does not answer.
    private void ReportNoCatalog()
    {
        const string Cause = "no silo that answers has the catalog";
        if (!progress.WaitsFor.StartsWith(Cause, StringComparison.Ordinal))
        {
            progress.WaitsFor =
                $"{Cause} ({progress.WaitsFor}). Start the silos that are down, and bring lost directories back; only "
                + $"if a majority of them is gone for good, {settings.LastResort}";
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.NeedsUpgrade,
        Level = LogLevel.Error,
        Message = "Raft on {Silo}: the cluster's feature level is {Level}, and this silo's binaries know {Known}. It "
            + "no longer follows the catalog, and its replicas stop where they meet something newer. Upgrade the silo."
    )]
    private static partial void LogClusterTooNew(ILogger logger, string silo, int level, int known);
}
