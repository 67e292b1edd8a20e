using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Operators' requests: to take silos into or out of service, to move replicas, and to skip commands. Each request is
/// written into the catalog as desired state, and carried out afterwards.
/// </summary>
/// <param name="settings">The silo.</param>
/// <param name="finder">Finds the groups that are named.</param>
/// <param name="control">Reads and changes the catalog.</param>
/// <param name="catalogs">Has the catalog that this silo knows.</param>
/// <param name="roster">Knows which silos are holders.</param>
/// <param name="members">Knows which silos run.</param>
/// <param name="peers">Fetches the replicas' state.</param>
/// <param name="survey">Knows which silos answer, and which replicas vote.</param>
internal sealed partial class ClusterRequests(
    RaftSiloSettings settings,
    GroupFinder finder,
    ControlGroup control,
    CatalogView catalogs,
    SiloRoster roster,
    IClusterMembers members,
    PeerClient peers,
    ReplicaSurvey survey
)
{
    private const int MostDescribed = 8;

    /// <summary>The longest pause of the autopilot. While it lasts, no lost replica is replaced.</summary>
    public static readonly TimeSpan LongestPause = TimeSpan.FromDays(7);

    private volatile MissingCopies? _missing;

    /// <summary>The groups that have too few replicas in the catalog that this silo knows; null if it knows none.</summary>
    public MissingCopies? Missing
    {
        get
        {
            if (catalogs.Current is not { } catalog)
            {
                return null;
            }

            if (_missing is { } known && ReferenceEquals(known.Catalog, catalog))
            {
                return known;
            }

            return _missing = new(catalog, FactorOf);
        }
    }

    /// <summary>How many replicas a family's groups should have, as this silo is configured.</summary>
    public int FactorOf(string family) => settings.Families.GetValueOrDefault(family)?.ReplicationFactor ?? 0;

    /// <summary>
    /// Takes a silo into service and makes it a holder, which ends its drain. Returns how many replicas it will be given
    /// beyond those that it keeps.
    /// </summary>
    public async Task<int> AdmitAsync(string silo, CancellationToken cancellationToken)
    {
        await survey.ObserveAsync(cancellationToken);
        var (_, request) = await StoreAsync(catalog => Admit(catalog, silo), cancellationToken);
        return request.Changes.Length;
    }

    /// <summary>Makes a drained holder a holder again. False for any other silo, whose replicas continue to leave.</summary>
    public async Task<bool> TryCancelDrainAsync(string silo, CancellationToken cancellationToken)
    {
        await survey.ObserveAsync(cancellationToken);
        var (_, request) = await StoreAsync(catalog => CancelDrain(catalog, silo), cancellationToken);
        return request.Admit.Length > 0;
    }

    /// <summary>The catalog as adding a silo would leave it. It throws what that request would throw.</summary>
    public Catalog PreviewAdmit(Catalog catalog, string silo) => After(catalog, StepsOf(Admit(catalog, silo)));

    /// <summary>Likewise for a drain or a removal, with the number of groups that would have too few copies.</summary>
    public (Catalog After, int Loss) PreviewRetire(Catalog catalog, string silo)
    {
        var changes = Retire(catalog, silo);
        return (After(catalog, StepsOf(new() { Changes = changes })), CountLoss(catalog, changes));
    }

    /// <summary>What a silo's leaving replicas wait for, as a clause; null if nothing is down or has stopped.</summary>
    public string? WhyNotLeaving(string silo)
    {
        if (catalogs.Current is not { } catalog)
        {
            return null;
        }

        var cluster = new ObservedCluster(catalog, survey.Seen);
        var obstacles = new DrainObstacles(IsDown);
        foreach (var group in cluster.Groups.Where(group => group.Placement.IsOn(silo)))
        {
            var coming = group.Replicas.Where(static one => one.IsComing).Select(static one => one.Silo.Name);
            obstacles.Check(group, [.. group.Staying.Select(static one => one.Name)], coming);
        }

        return obstacles.IsEmpty ? null : obstacles.Describe();
    }

    /// <summary>Takes a silo out of service for good. Returns how many replicas it will lose.</summary>
    public Task<int> RetireAsync(string silo, CancellationToken cancellationToken) =>
        RetireAsync(silo, acceptedLoss: null, cancellationToken);

    /// <summary>Like a removal, but the silo still counts among the holders against which health is measured.</summary>
    /// <param name="silo">The silo.</param>
    /// <param name="acceptedLoss">How many groups may be left with fewer copies than configured.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public Task<int> DrainAsync(string silo, int acceptedLoss, CancellationToken cancellationToken) =>
        RetireAsync(silo, acceptedLoss, cancellationToken);

    /// <summary>Lets the autopilot only advise for a time. Zero ends the pause. Returns when it ends.</summary>
    public async Task<DateTimeOffset> PauseAsync(TimeSpan duration, CancellationToken cancellationToken)
    {
        var until = duration > TimeSpan.Zero ? settings.Time.GetUtcNow() + duration : default;
        var what = duration > TimeSpan.Zero ? $"paused the autopilot until {until:u}" : "resumed the autopilot";
        CatalogStep[] steps = [new CatalogStep.Pause(until), Record(new(StepKind.Request, $"an operator has {what}"))];
        await control.ProposeAsync(new CatalogChange(null, [.. steps]), cancellationToken);
        return until;
    }

    // The accepted loss is null for a removal.
    private async Task<int> RetireAsync(string silo, int? acceptedLoss, CancellationToken cancellationToken)
    {
        await survey.ObserveAsync(cancellationToken);
        var (catalog, request) = await StoreAsync(
            // A silo that has left and was forgotten is out of service already.
            catalog =>
                catalog.BindingOf(silo) is null && members.IsDead(silo)
                    ? new()
                    : new() { Changes = RetireWithin(catalog, silo, acceptedLoss), Retire = silo },
            cancellationToken,
            isDrain: acceptedLoss is not null
        );
        var lacking = request.Changes.Count(static change => change.Add.IsEmpty);
        if (lacking > 0)
        {
            LogFewerReplicas(settings.Logger, silo, lacking);
        }

        WarnOfOthers(catalog, request.Changes);
        return request.Changes.Length;
    }

    /// <summary>Throws what a removal would throw now, and changes nothing.</summary>
    public async Task CheckRetireAsync(string silo, CancellationToken cancellationToken)
    {
        await survey.ObserveAsync(cancellationToken);
        var catalog = await roster.WithHolderSettingsAsync(await control.ReadAsync(cancellationToken));
        if (catalog.BindingOf(silo) is not null)
        {
            Retire(catalog, silo);
        }
    }

    /// <summary>Moves replicas of one group, and keeps the planner from undoing that.</summary>
    public async Task PlaceAsync(PlacementChange change, CancellationToken cancellationToken)
    {
        var (catalog, _) = await StoreAsync(
            catalog =>
            {
                ClusterPlanner.RequireHolders(catalog, change, settings.Errors);
                return new() { Changes = [change] };
            },
            cancellationToken
        );
        WarnOfOthers(catalog, [change]);
    }

    /// <summary>Lets the planner move a group again whose replicas were placed by hand.</summary>
    public async Task UnpinAsync(RaftGroupId group, CancellationToken cancellationToken)
    {
        await finder.FindAsync(group, cancellationToken);
        if ((await control.ReadAsync(cancellationToken)).PlacementOf(group) is { IsPinned: true })
        {
            var steps = (CatalogStep[])
                [
                    new CatalogStep.Pin(group, IsPinned: false),
                    Record(new(StepKind.Request, $"an operator has unpinned {group}")),
                ];
            await control.ProposeAsync(new CatalogChange(null, [.. steps]), cancellationToken);
        }
    }

    /// <summary>
    /// Skips a command on which a group has stopped. Throws if the group has not stopped there, or if not all replicas
    /// have promised in time.
    /// </summary>
    public async Task SkipAsync(SkippedCommand request, CancellationToken cancellationToken)
    {
        await finder.FindAsync(request.Group, cancellationToken);
        var catalog = await control.ReadAsync(cancellationToken);
        if (!catalog.Skipped.Any(request.IsSameCommand) && await FindObstacleAsync(catalog, request) is { } reason)
        {
            throw settings.Errors.Refused($"{request} can't be skipped: {reason}. Nothing was changed.");
        }

        await control.ProposeAsync(new MetaCommand.Skip(request), cancellationToken);
        var deadline = Deadline.After(settings.RequestTimeout, settings.Time);
        while (true)
        {
            catalog = await control.ReadAsync(cancellationToken);
            if (catalog.Skipped.FirstOrDefault(request.IsSameCommand) is not { } known)
            {
                throw settings.Errors.Refused(
                    $"{request} can't be skipped: a replica has applied it meanwhile. Nothing was changed."
                );
            }

            if (known.IsDecided)
            {
                return;
            }

            if (!await deadline.TryPauseAsync(settings.TickInterval * 2, cancellationToken))
            {
                var missing = catalog
                    .MayRun(request.Group)
                    .Where(replica => !known.Agreed.Contains(replica.Replica))
                    .Select(replica => replica.Silo);
                throw settings.Errors.Unavailable(
                    $"{request} is not skipped yet: {string.Join(", ", missing)} has not promised. The others wait "
                        + "for it."
                );
            }
        }
    }

    // Plans a request from the current catalog and stores it; returns both.
    private Task<(Catalog Catalog, Request Request)> StoreAsync(
        Func<Catalog, Request> plan,
        CancellationToken cancellationToken,
        bool isDrain = false
    )
    {
        return control.ChangeAsync(
            PlanAsync,
            Deadline.After(settings.RequestTimeout, settings.Time),
            $"Other requests have kept changing the catalog for {settings.RequestTimeout}. Ask again when fewer "
                + "replicas are moving.",
            cancellationToken
        );

        async ValueTask<CatalogPlan<(Catalog, Request)>> PlanAsync(Catalog decided)
        {
            var catalog = await roster.WithHolderSettingsAsync(decided);
            var request = plan(catalog);
            var records = RecordsOf(catalog, request, isDrain).Where(step => step.Level <= catalog.FeatureLevel);
            return new((catalog, request), [.. StepsOf(request), .. records]);
        }
    }

    private static IEnumerable<CatalogStep> StepsOf(Request request)
    {
        foreach (var step in request.TakeBack)
        {
            yield return step;
        }

        foreach (var change in request.Changes)
        {
            yield return new CatalogStep.Move(change);
        }

        if (request.Admit.Length > 0)
        {
            yield return new CatalogStep.Admit(request.Admit);
        }

        if (request.Retire.Length > 0)
        {
            yield return new CatalogStep.Retire(request.Retire);
        }
    }

    // A silo whose setting has made it give its replicas away counts as one. A worker and a removed silo don't.
    private static bool WasMeantToHold(SiloBinding? silo) =>
        silo is not null
        && (
            Holders.Includes(silo)
            || silo is { AwaitsRemoval: true } or { IsRetired: false, HolderSetting: HolderSetting.Declines }
        );

    // One event for each group would push all others out of the list.
    private static string Describe(ImmutableArray<PlacementChange> changes) =>
        string.Concat(
            changes
                .GroupBy(static one => PlanEvent.DescribeMove(one.Add, one.Leave), static one => one.Group)
                .Take(MostDescribed)
                .Select(static same => $"; {(same.Count() > 1 ? "each of " : "")}{MessageText.List(same)} {same.Key}")
        );

    private static string DescribeKept(ImmutableArray<CatalogStep> steps) =>
        steps.OfType<CatalogStep.Keep>().Select(static keep => keep.Group).ToArray() is [_, ..] groups
            ? $"; it stays in {MessageText.List(groups)}"
            : "";

    // What the planner and its list of events learn of a request.
    private CatalogStep[] RecordsOf(Catalog catalog, Request request, bool isDrain) =>
        request switch
        {
            { Admit: { Length: > 0 } silo } =>
            [
                Record(
                    new(
                        StepKind.Request,
                        $"an operator has added {silo}{DescribeKept(request.TakeBack)}{Describe(request.Changes)}"
                    )
                    {
                        Silo = silo,
                    }
                ),
            ],
            { Retire: { Length: > 0 } silo } =>
            [
                .. isDrain && WasMeantToHold(catalog.BindingOf(silo))
                    ? [new CatalogStep.AwaitRemoval(silo)]
                    : Array.Empty<CatalogStep>(),
                Record(
                    new(
                        StepKind.Request,
                        $"an operator has {(isDrain ? "drained" : "removed")} {silo}{Describe(request.Changes)}"
                    )
                    {
                        Silo = silo,
                    }
                ),
            ],
            { Changes: [var change] } =>
            [
                new CatalogStep.Pin(change.Group, IsPinned: true),
                Record(
                    new(StepKind.Request, "an operator has requested it")
                    {
                        Change = change,
                        FirstReplica = catalog.PlacementOf(change.Group)?.NextReplica ?? 0,
                    }
                ),
            ],
            _ => [],
        };

    private CatalogStep.RecordEvent Record(PlanEvent described) =>
        new(described with { Time = settings.Time.GetUtcNow() });

    private void WarnOfOthers(Catalog catalog, ImmutableArray<PlacementChange> changes)
    {
        var holders = Holders.Of(catalog).ToHashSet(StringComparer.Ordinal);
        var others = changes.SelectMany(static change => change.Add).Where(silo => !holders.Contains(silo));
        foreach (var (silo, count) in others.CountBy(static silo => silo, StringComparer.Ordinal))
        {
            LogPlacedOnOther(settings.Logger, silo, count);
        }
    }

    private async Task<string?> FindObstacleAsync(Catalog catalog, SkippedCommand request)
    {
        var holders = catalog.MayRun(request.Group).ToArray();
        var reports = (await peers.ReportAsync(holders.Select(holder => holder.Silo), request.Group))
            .SelectMany(silo => silo.Replicas)
            .ToDictionary(replica => replica.Replica);
        foreach (var holder in holders)
        {
            if (!reports.TryGetValue(holder.Replica.Value, out var report))
            {
                return $"{holder.Silo} does not answer, and may have applied it";
            }

            if (HasStoppedThere(report))
            {
                continue;
            }

            if (report.Fault.Length > 0)
            {
                return $"{holder.Silo} has stopped for another reason: {report.Fault}";
            }

            if (report.Applied >= request.Index)
            {
                return $"{holder.Silo} has applied it";
            }
        }

        return reports.Values.Any(HasStoppedThere) ? null : "no replica has stopped there";

        bool HasStoppedThere(ReplicaReport report) =>
            (report.StoppedEntry, report.StoppedOffset) == (request.Index, request.Offset);
    }

    private ImmutableArray<PlacementChange> RetireWithin(Catalog catalog, string silo, int? acceptedLoss)
    {
        var changes = Retire(catalog, silo);
        var loss = CountLoss(catalog, changes);
        return loss > acceptedLoss
            ? throw settings.Errors.Refused(
                $"No silo can take the replicas of {silo}, so {MessageText.Count(loss, "group")} would have fewer copies than "
                    + "configured. Nothing was changed. A restart or short maintenance needs no drain. Otherwise start "
                    + $"another holder first, or give those copies up with --accept-loss {loss}."
            )
            : changes;
    }

    private int CountLoss(Catalog catalog, ImmutableArray<PlacementChange> changes) =>
        changes.Count(change =>
            change.Add.IsEmpty
            && catalog.PlacementOf(change.Group)!.Staying().Count()
                <= ClusterPlanner.ConfiguredFor(catalog, change.Group, FactorOf)
        );

    private ImmutableArray<PlacementChange> Retire(Catalog catalog, string silo)
    {
        var changes = ClusterPlanner.Retire(catalog, silo, members.IsActive, settings.Errors);

        // A silo that is down adds nothing to a majority. Silos that are gone for good must not keep each other in service.
        if (IsDown(silo))
        {
            return changes;
        }

        var groups = new ObservedCluster(catalog, survey.Seen).Groups.ToDictionary(static group => group.Id);
        var obstacles = ObstaclesOf(changes);

        // Other successors may be up. But one that has missed an answer must not cost a copy.
        if (!obstacles.IsEmpty && CountSuccessors(changes) > 0)
        {
            var around = ClusterPlanner.Retire(catalog, silo, other => !IsDown(other), settings.Errors);
            if (CountSuccessors(around) == CountSuccessors(changes))
            {
                changes = around;
                obstacles = ObstaclesOf(around);
            }
        }

        if (!obstacles.IsEmpty)
        {
            throw settings.Errors.Busy(
                $"The replicas of {silo} can't leave while {obstacles.Describe()}. {obstacles.DescribeRemedy()} "
                    + "Nothing was changed."
            );
        }

        return changes;

        static int CountSuccessors(ImmutableArray<PlacementChange> plan) => plan.Sum(static one => one.Add.Length);

        DrainObstacles ObstaclesOf(ImmutableArray<PlacementChange> plan)
        {
            var found = new DrainObstacles(IsDown);
            foreach (var change in plan)
            {
                var group = groups[change.Group];
                var staying = group.Staying.Select(static one => one.Name).Except(change.Leave);
                found.Check(group, [.. staying, .. change.Add], change.Add);
            }

            return found;
        }
    }

    private Request Admit(Catalog catalog, string silo)
    {
        var takeBack = ClusterPlanner.TakeBack(catalog, survey.Seen, silo, FactorOf);
        return new()
        {
            TakeBack = takeBack,
            Changes = ClusterPlanner.Admit(
                After(catalog, takeBack),
                silo,
                FactorOf,
                settings.Errors,
                !takeBack.IsEmpty
            ),
            Admit = silo,
        };
    }

    // A silo that is down gets no further replicas, whose moves would only wait for it.
    private Request CancelDrain(Catalog catalog, string silo)
    {
        if (catalog.BindingOf(silo) is not { AwaitsRemoval: true, HolderSetting: not HolderSetting.Declines })
        {
            return new();
        }

        return IsDown(silo)
            ? new() { TakeBack = ClusterPlanner.TakeBack(catalog, survey.Seen, silo, FactorOf), Admit = silo }
            : Admit(catalog, silo);
    }

    private Catalog After(Catalog catalog, IEnumerable<CatalogStep> steps) =>
        CatalogChanges.TryApply(ref catalog, new CatalogChange(null, [.. steps]), catalog.Version) is { } refusal
            ? throw settings.Errors.Refused($"{refusal}. Nothing was changed.")
            : catalog;

    // The survey notices a crash sooner than membership, but does not watch workers.
    private bool IsDown(string silo) =>
        !members.IsActive(silo) || survey.Seen.Silos.GetValueOrDefault(silo) is { IsDown: true };

    [LoggerMessage(
        EventId = (int)RaftEvent.FewerReplicas,
        Level = LogLevel.Warning,
        Message = "{Silo} goes out of service, and {Groups} groups have one replica fewer: no silo runs that could take "
            + "it. 'orleans-raft silo add SILO' or AddSiloAsync gives them to a silo that has none of the group."
    )]
    private static partial void LogFewerReplicas(ILogger logger, string silo, int groups);

    [LoggerMessage(
        EventId = (int)RaftEvent.PlacedOnOther,
        Level = LogLevel.Warning,
        Message = "{Silo} is given {Replicas} replicas although it is not a holder. If it has a persistent volume, "
            + "run 'orleans-raft silo add' or call AddSiloAsync for it. If not, add a holder, and run "
            + "'orleans-raft silo drain' or call RemoveSiloAsync for {Silo} before you shut it down permanently."
    )]
    private static partial void LogPlacedOnOther(ILogger logger, string silo, int replicas);

    // What an operator asks for, as it was planned from one catalog.
    private sealed record Request
    {
        public ImmutableArray<CatalogStep> TakeBack { get; init; } = [];

        public ImmutableArray<PlacementChange> Changes { get; init; } = [];

        public string Admit { get; init; } = "";

        public string Retire { get; init; } = "";
    }
}
