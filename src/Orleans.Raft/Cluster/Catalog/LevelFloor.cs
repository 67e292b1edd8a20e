using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Keeps this silo out of clusters below <see cref="FeatureLevels.Floor"/> (docs/safety/commands.md#floor).
/// <para>
/// The rest of the code writes all formats up to the floor without asking. So a silo refuses to start beside a running
/// silo that knows less. A catalog can be below the floor even if no such silo runs: the cluster was stopped for its
/// upgrade and a silo has not returned, or an upgrade was held. This class then raises the catalog's level, and an old
/// silo that returns finds that it must be upgraded. Until then this silo serves no request, and is not ready.
/// </para>
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="record">Names the level at which the cluster was founded.</param>
/// <param name="catalog">What is decided.</param>
/// <param name="control">Changes the catalog.</param>
/// <param name="members">Knows which silos run.</param>
/// <param name="peers">Asks them which level they know.</param>
/// <param name="progress">Receives what the silo waits for.</param>
internal sealed partial class LevelFloor(
    RaftSiloSettings settings,
    SiloRecord record,
    CatalogView catalog,
    ControlGroup control,
    IClusterMembers members,
    PeerClient peers,
    SiloJoinProgress progress
)
{
    private const string Remedy =
        "A rolling upgrade starts from release 0.7.0. Stop all silos, upgrade all of them, and start them together";

    // A new cluster has level 0 until all its founders have registered, which takes them a moment.
    private static readonly TimeSpan RegistrationsTime = TimeSpan.FromSeconds(3);

    private readonly StartLogPolicy _logPolicy = new();
    private Deadline? _registrations;

    /// <summary>Whether the cluster is known to have left the older releases behind.</summary>
    public bool IsReached =>
        record.Genesis?.FeatureLevel >= settings.FloorLevel || catalog.FeatureLevel >= settings.FloorLevel;

    /// <summary>
    /// Whether a catalog is raised by <see cref="CatalogStep.FinishUpgrade"/>. That step replaces the levels that silos
    /// have announced, so a silo registers only after it.
    /// </summary>
    public static bool TakesFinishUpgrade(Catalog catalog) => catalog.FeatureLevel >= FeatureLevels.Autopilot;

    /// <summary>
    /// Why this silo must not start; null if it may. An old silo that has returned to a cluster at the floor has stopped
    /// by itself, and keeps no other silo from starting.
    /// </summary>
    public async Task<string?> FindOlderSilosAsync()
    {
        if (IsReached || DescribeOlder(await AskAsync()) is not { } reason)
        {
            return null;
        }

        if (record.Genesis is { } genesis)
        {
            await catalog.CatchUpAsync(genesis);
        }

        return IsReached ? null : $"The silo {settings.Silo} can't start: {reason}.";
    }

    /// <summary>One attempt to raise the catalog's level to the floor, if it is lower.</summary>
    /// <param name="known">The local catalog.</param>
    /// <param name="isRegistered">Whether this silo has registered.</param>
    /// <param name="stopping">Ends the attempt.</param>
    public async Task RaiseAsync(Catalog known, bool isRegistered, CancellationToken stopping)
    {
        if (known.FeatureLevel >= settings.FloorLevel)
        {
            progress.OlderSilos = null;
            return;
        }

        // After a start the local catalog may be very old.
        if (
            !IsDue(known, isRegistered)
            || await control.TryReadAsync(stopping) is not { } current
            || current.FeatureLevel >= settings.FloorLevel
        )
        {
            return;
        }

        var silos = await AskAsync();
        progress.OlderSilos = DescribeOlder(silos) ?? DescribeSilent(silos);
        if (progress.OlderSilos is { } reason)
        {
            if (_logPolicy.HasNews(reason, isLasting: false, settings.Clock.Now, out var isWarning))
            {
                LogWaits(settings.Logger, isWarning ? LogLevel.Warning : LogLevel.Information, settings.Silo, reason);
            }

            return;
        }

        // The version keeps a late step from replacing the levels that silos have announced since.
        CatalogStep step = TakesFinishUpgrade(current)
            ? new CatalogStep.FinishUpgrade(settings.FloorLevel)
            : new CatalogStep.RaiseLevel(settings.FloorLevel);
        if (await control.TryProposeAsync(new CatalogChange(current.Version, [step]), stopping) is (true, null))
        {
            LogRaised(settings.Logger, settings.Silo, current.FeatureLevel, settings.FloorLevel);
        }
    }

    private static string? Name(IEnumerable<SiloLevel> silos) =>
        silos.Select(static one => one.Silo).Order(StringComparer.Ordinal).ToArray() is [_, ..] names
            ? MessageText.List(names)
            : null;

    private bool IsDue(Catalog known, bool isRegistered) =>
        TakesFinishUpgrade(known)
        || (isRegistered && (_registrations ??= Deadline.After(RegistrationsTime, settings.Time)).HasPassed);

    private string? DescribeOlder(SiloLevel[] silos) =>
        Name(silos.Where(one => one.Known < Math.Min(FeatureLevels.Floor, settings.KnownLevel))) is { } names
            ? $"a release of Orleans.Raft before 0.7.0 runs on {names}. {Remedy}"
            : null;

    // A silo that is only slow may run an old release, which the higher level would stop.
    private string? DescribeSilent(SiloLevel[] silos) =>
        Name(silos.Where(one => one.Known is null && members.IsActive(one.Silo))) is { } names
            ? $"it is unknown which release runs on {names}. The upgrade continues once each has answered, or has left "
                + "the cluster"
            : null;

    // Leaves out the silos that run without Raft.
    private async Task<SiloLevel[]> AskAsync()
    {
        var answers = await Task.WhenAll(
            members
                .ActiveOthers.Union(members.Others ?? [])
                .Select(async silo => (silo, Answer: await peers.AskAsync(silo, new() { Catalog = long.MaxValue })))
        );
        return
        [
            .. answers
                .Where(static one => one.Answer is not null)
                .Select(static one => new SiloLevel(one.silo, one.Answer!.Catalog?.KnownLevel)),
        ];
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.WaitsForFloor,
        Message = "Raft on {Silo}: waits for the upgrade: {Reason}."
    )]
    private static partial void LogWaits(ILogger logger, LogLevel level, string silo, string reason);

    [LoggerMessage(
        EventId = (int)RaftEvent.RaisedToFloor,
        Level = LogLevel.Information,
        Message = "Raft on {Silo}: has raised the cluster's feature level from {Former} to {Level}. Silos of releases "
            + "that know less can no longer take part."
    )]
    private static partial void LogRaised(ILogger logger, string silo, int former, int level);

    /// <summary>The highest level that a silo's binaries know; null if it has not answered.</summary>
    private sealed record SiloLevel(string Silo, int? Known);
}
