using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Notices damage to the files of a running silo, and finds the moment at which the silo can renew its directory. Damage
/// shows in three ways: the state store meets it, a file is gone, or one of the <see cref="Scrubs"/>, which read all
/// files, finds it. Until the renewal the replicas that still can keep running, since their groups may need
/// them, and the planner treats the silo as one that is down.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="silo">Its Raft.</param>
/// <param name="check">Asks the other silos.</param>
/// <param name="scrubs">Reads all files.</param>
internal sealed partial class DataDirectoryMonitor(
    RaftSiloSettings settings,
    RaftSilo silo,
    RenewalCheck check,
    Scrubs scrubs
)
{
    private const int MaxDamageChars = 400;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    // Files can't be deleted unnoticed for longer than this many rounds.
    private const int RoundsPerLook = 2;

    private readonly TaskCompletionSource<string> _renewable = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private TimeSpan _foundAt;
    private int _rounds;
    private bool _isRenewalRecorded;

    /// <summary>Completes with the damage when the other silos have confirmed that the directory may go.</summary>
    public Task<string> Renewable => _renewable.Task;

    /// <summary>Why the damaged directory is still in use; null if that is not known.</summary>
    public string? Obstacle { get; private set; }

    /// <summary>Watches until the silo stops.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        if (settings.Files is not { } files)
        {
            return;
        }

        await RoundLoop.RunAsync(
            Interval,
            settings.Time,
            token => RunOnceAsync(files, token),
            exception => RoundLoop.LogFailed(settings.Logger, settings.Silo, "checking the data directory", exception),
            stopping
        );
        await scrubs.Running;
    }

    /// <summary>Empties a directory whose stores are closed, and returns what the next stores are told about that.</summary>
    public static async Task<string> SetAsideAsync(RaftSiloSettings settings, string damage)
    {
        var place = await Task.Run(() => settings.Files!.SetAside(damage));
        LogSetAside(settings.Logger, settings.Silo, settings.DataDirectory, place, damage);
        return $"the data directory of {settings.Silo} was damaged, and its replicas are rebuilt: "
            + $"{DamageReportWriter.Cut(damage, MaxDamageChars)}. Evidence: {place}";
    }

    /// <summary>Logs why a damaged directory stays.</summary>
    [LoggerMessage(
        EventId = (int)RaftEvent.DirectoryKept,
        Level = LogLevel.Error,
        Message = "Raft on {Silo}: keeps its damaged data directory as it is, because {Reason}."
    )]
    public static partial void LogKept(ILogger logger, string silo, string reason);

    private async Task RunOnceAsync(IDataDirectory files, CancellationToken stopping)
    {
        LookForMissing(files);
        if ((silo.Progress.Damage ?? FindDamage()) is not { } damage)
        {
            scrubs.BeginIfDue();
            await RecordRenewalAsync(stopping);
            return;
        }

        if (silo.Progress.Damage is null)
        {
            silo.Progress.Damage = damage;
            _foundAt = settings.Clock.Now;
            LogDamaged(settings.Logger, settings.Silo, settings.DataDirectory, damage);
        }

        HandOver();

        // A rejected directory may be a second process's copy, whose name another silo is using.
        if (silo.Progress.Refusal is not null || !silo.IsInService || Renewable.IsCompleted)
        {
            return;
        }

        string[] known = [.. silo.Catalog.Current is { } catalog ? CatalogGroups.Occupied(catalog) : []];
        var isUsable = silo.Groups.Replicas.Any(static replica => replica.Fault is null);
        if (await check.FindObstacleAsync(known, isUsable ? _foundAt : null, stopping) is not { } obstacle)
        {
            _renewable.SetResult(damage);
        }
        else if (obstacle.Reason != Obstacle)
        {
            Obstacle = obstacle.Reason;
            LogKept(settings.Logger, settings.Silo, obstacle.Reason);
        }
    }

    // The catalog holds nothing of the application, and must be able to move replicas away.
    private void LookForMissing(IDataDirectory files)
    {
        var missing = silo.Progress.MissingFile;
        if (missing is null && _rounds++ % RoundsPerLook == 0)
        {
            missing = files.FindMissing() ?? (silo.Shared.StateStore as IDamageReporter)?.FindMissing();
        }

        if (missing is null)
        {
            return;
        }

        var description =
            $"{WireTexts.FilesGone} on silo {settings.Silo}: {DamageReportWriter.Cut(missing, MaxDamageChars)}";
        foreach (var replica in silo.Groups.Replicas.Where(static replica => replica.Group != CatalogGroups.MetaId))
        {
            replica.PostFilesGone(description);
        }

        silo.Progress.MissingFile = missing;
    }

    private string? FindDamage()
    {
        var damage = (silo.Shared.StateStore as IDamageReporter)?.Damage
            ?? scrubs.Damage
            ?? FindLostOnlyReplica()
            ?? silo.Progress.MissingFile;
        return damage is null ? null : DamageReportWriter.Cut(damage, MaxDamageChars);
    }

    // In every round, since its replicas may be elected again. Two damaged silos don't pass groups back and forth.
    private void HandOver()
    {
        var damaged = silo.Survey.Judge().Directories.Select(static one => one.Silo).ToHashSet(StringComparer.Ordinal);
        foreach (var replica in silo.Groups.Replicas.Where(static replica => replica.IsLeader))
        {
            replica.PostHandOver(
                peer => !damaged.Contains(peer) && silo.Successors.CanLead(peer),
                "its silo's data directory is damaged"
            );
        }
    }

    // A voter's directory holds one replica, which is rebuilt together with it.
    private string? FindLostOnlyReplica() =>
        settings.HasFixedSilos ? silo.Groups.ReplicaOf(CatalogGroups.MetaId)?.Loss : null;

    private async Task RecordRenewalAsync(CancellationToken stopping)
    {
        if (
            !_isRenewalRecorded
            && !settings.HasFixedSilos
            && silo.Progress is { Renewal: { } renewal, IsSettled: true }
        )
        {
            var recorded = new PlanEvent(StepKind.Damage, renewal)
            {
                Silo = settings.Silo,
                Time = settings.Time.GetUtcNow(),
            };
            var change = new CatalogChange(null, [new CatalogStep.RecordEvent(recorded)]);
            (_isRenewalRecorded, _) = await silo.Control.TryProposeAsync(change, stopping);
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.DirectoryDamaged,
        Level = LogLevel.Critical,
        Message = "Raft on {Silo}: the data directory {Directory} is damaged: {Damage}. Check the disk. While Autopilot "
            + "is On, the silo rebuilds the directory as soon as the other silos have a majority of each group. Do not restart "
            + "it before you have read 'orleans-raft status'."
    )]
    private static partial void LogDamaged(ILogger logger, string silo, string directory, string damage);

    [LoggerMessage(
        EventId = (int)RaftEvent.DirectorySetAside,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: has emptied the damaged data directory {Directory}, and gets new replicas from the "
            + "other silos. The evidence is in {Place}. The damage: {Damage}"
    )]
    private static partial void LogSetAside(ILogger logger, string silo, string directory, string place, string damage);
}
