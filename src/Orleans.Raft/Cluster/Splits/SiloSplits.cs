using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// This silo's part in splits. The catalog says which splits are under way. The silo that leads a split's source runs a
/// <see cref="SplitDriver"/> for it, and records in the catalog when it is done.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="silo">Its parts.</param>
/// <param name="sizes">Measures the groups that it leads.</param>
/// <param name="loads">Measures how busy they are.</param>
internal sealed partial class SiloSplits(RaftSiloSettings settings, RaftSilo silo, GroupSizes sizes, GroupLoads loads)
{
    private const int FirstPageBytes = 512 << 10;

    // Silos without a replica of the control group fetch the catalog once a second. They should know the new group by
    // the time the source refuses its slots.
    private static readonly TimeSpan NewsTime = TimeSpan.FromMilliseconds(1200);

    // Elections and restarts cause shorter interruptions.
    private static readonly TimeSpan LoggedAfter = TimeSpan.FromSeconds(30);

    private readonly Dictionary<RaftGroupId, Task> _running = [];
    private readonly HashSet<(string Family, int Groups)> _lowered = [];

    /// <summary>Starts the work that the catalog asks for. Called by the catalog's follower only.</summary>
    public void Follow(Catalog known, CancellationToken stopping)
    {
        foreach (var ended in _running.Where(static one => one.Value.IsCompleted).ToArray())
        {
            _running.Remove(ended.Key);
        }

        foreach (var family in known.Families)
        {
            ReportLowered(family);
            foreach (var (split, index) in family.Unfinished)
            {
                var target = new RaftGroupId(family.Name, index);
                if (!_running.ContainsKey(target) && silo.Groups.ReplicaOf(new(family.Name, split.Source)) is not null)
                {
                    _running[target] = Task.Run(() => DriveAsync(split, target, stopping), CancellationToken.None);
                }
            }
        }

        sizes.Follow(known, silo.Pacer, stopping);
        loads.Follow(known, silo.Channels.LacksProcessorsAlone);
    }

    /// <summary>Completes when the work has ended, after the silo has begun to stop.</summary>
    public Task EndAsync() => Task.WhenAll([.. _running.Values, sizes.Measuring]);

    /// <summary>Stores an operator's request to split a group, and returns the new group.</summary>
    public async Task<RaftGroupId> RequestAsync(RaftGroupId group, CancellationToken cancellationToken)
    {
        // Unlike ControlGroup.ChangeAsync, this also waits for obstacles that pass.
        var deadline = Deadline.After(settings.RequestTimeout, settings.Time);
        while (true)
        {
            var seen = (await silo.Survey.ObserveAsync(cancellationToken))?.Seen ?? Observations.None;
            var ((target, obstacle, isLasting), isOutdated) = await silo.Control.TryChangeAsync(
                catalog => PlanAsync(catalog, seen, group),
                cancellationToken
            );
            if (target is not null && !isOutdated)
            {
                return await AwaitKnownAsync(target.Value, cancellationToken);
            }

            if (isLasting || !await deadline.TryPauseAsync(settings.TickInterval, cancellationToken))
            {
                var reason = $"{group} can't be split: {obstacle ?? WireTexts.CatalogOutdated}. Nothing was changed.";
                throw isLasting ? settings.Errors.Refused(reason) : settings.Errors.Unavailable(reason);
            }
        }
    }

    private async ValueTask<CatalogPlan<(RaftGroupId? Target, string? Obstacle, bool IsLasting)>> PlanAsync(
        Catalog decided,
        Observations seen,
        RaftGroupId group
    )
    {
        var catalog = await silo.Roster.WithHolderSettingsAsync(decided);
        var (step, obstacle, isLasting) = SplitRule.Request(new ObservedCluster(catalog, seen), group);
        if (step is null)
        {
            return new((null, obstacle, isLasting));
        }

        var target = new RaftGroupId(group.Name, catalog.FamilyOf(group.Name)!.Count);
        var eventStep = new CatalogStep.RecordEvent(step.Event with { Time = settings.Time.GetUtcNow() });
        return new((target, obstacle, isLasting), step.Steps.Add(eventStep));
    }

    // The caller may ask this silo about the new group next. The request has succeeded in any case.
    private async Task<RaftGroupId> AwaitKnownAsync(RaftGroupId target, CancellationToken cancellationToken)
    {
        var deadline = Deadline.After(2 * NewsTime, settings.Time);
        await deadline.UntilAsync(() => silo.Groups.TryFind(target, out _), settings.TickInterval, cancellationToken);
        return target;
    }

    private async Task DriveAsync(GroupSplit split, RaftGroupId target, CancellationToken stopping)
    {
        var port = new Port(settings, silo, new(target.Name, split.Source), stopping);
        var pageBytes = (int)
            Math.Min(settings.MaxSplitPageBytes, Math.Min(settings.WindowBytes, settings.MaxRequestBytes) / 4);
        var pace = new SplitPageSizer(FirstPageBytes, pageBytes, settings.TimeoutOf(target.Name) / 3);
        var driver = new SplitDriver(split, target.Index, port, pace);
        var begun = settings.Clock.Now;
        var failing = (TimeSpan?)null;
        await RoundLoop.RunAsync(WaitAsync, RunOnceAsync, OnFailed, stopping);

        async ValueTask<bool> WaitAsync(CancellationToken token)
        {
            await Task.Delay(settings.TickInterval, settings.Time, token);
            return silo.Groups.ReplicaOf(port.Source) is not null
                && silo.Catalog.Current?.FamilyOf(target.Name)?.Unfinished.Any(one => one.Target == target.Index)
                    is true;
        }

        async Task RunOnceAsync(CancellationToken token)
        {
            if (port.IsDriving && settings.Clock.Now - begun >= NewsTime && await driver.RunAsync())
            {
                await RecordDoneAsync(port.Source, target, token);
            }

            failing = null;
        }

        void OnFailed(Exception exception)
        {
            failing ??= settings.Clock.Now;
            if (settings.Clock.Now - failing >= LoggedAfter)
            {
                failing = settings.Clock.Now;
                LogWaits(settings.Logger, settings.Silo, port.Source, target, exception.Message);
            }
        }
    }

    // The version keeps a second driver from recording the event again.
    private async Task RecordDoneAsync(RaftGroupId source, RaftGroupId target, CancellationToken stopping)
    {
        if (
            await silo.Control.TryChangeAsync<bool>(catalog => new(Plan(catalog)), stopping) is
            (true, IsOutdated: false)
        )
        {
            LogDone(settings.Logger, settings.Silo, source, target);
        }

        CatalogPlan<bool> Plan(Catalog catalog)
        {
            var done = new PlanEvent(StepKind.Split, $"the split of {source} is complete, and {target} serves its half")
            {
                Time = settings.Time.GetUtcNow(),
            };
            return catalog.FamilyOf(target.Name)?.OriginOf(target.Index) is { IsDone: false }
                ? new(true, [new CatalogStep.EndSplit(target), new CatalogStep.RecordEvent(done)])
                : new(false);
        }
    }

    // A value below the family's first one at the silo's start is reported by ReplicaKeeper.
    private void ReportLowered(CatalogFamily family)
    {
        if (settings.Families.GetValueOrDefault(family.Name) is not { Splitting: { } splitting } own)
        {
            return;
        }

        var groups = splitting.Report().Groups;
        if (
            groups > 0
            && groups < family.Configured
            && (groups >= family.Groups || groups != own.Groups)
            && _lowered.Add((family.Name, groups))
        )
        {
            LogLowered(settings.Logger, settings.Silo, family.Name, groups, family.Count);
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.GroupSplit,
        Level = LogLevel.Information,
        Message = "Raft on {Silo}: the split of {Source} is complete, and {Target} serves its half."
    )]
    private static partial void LogDone(ILogger logger, string silo, RaftGroupId source, RaftGroupId target);

    [LoggerMessage(
        EventId = (int)RaftEvent.SplitWaits,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: the split of {Source} into {Target} keeps failing, and is retried: {Reason}"
    )]
    private static partial void LogWaits(
        ILogger logger,
        string silo,
        RaftGroupId source,
        RaftGroupId target,
        string reason
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.GroupsLowered,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: family {Family} is configured with {Groups} groups and has {Count}. Groups never "
            + "merge, so the lower value of Groups is ignored."
    )]
    private static partial void LogLowered(ILogger logger, string silo, string family, int groups, int count);

    private sealed class Port(RaftSiloSettings settings, RaftSilo silo, RaftGroupId source, CancellationToken stopping)
        : ISplitPort
    {
        public RaftGroupId Source => source;

        public TimeSpan Now => settings.Clock.Now;

        public int StepBytes => silo.Pacer.StepBytes;

        public bool IsDriving => silo.Groups.ReplicaOf(source) is { IsLeader: true, Fault: null };

        public Task<ReadOnlyMemory<byte>> ReadAsync(int group, ReadOnlyMemory<byte> query) =>
            ClientOf(group).ReadAtOnceAsync(query, stopping);

        public Task<ReadOnlyMemory<byte>> ProposeAsync(int group, ReadOnlyMemory<byte> command) =>
            ClientOf(group).ProposeAsync(command, skipsLine: true, stopping);

        public Task RestAsync(TimeSpan took, double weight) =>
            silo.Pacer.RestAsync(took, weight, isUrgent: null, stopping);

        public async Task CloseIfLackingAsync(int target, bool isCutShort)
        {
            var group = new RaftGroupId(Source.Name, target);
            if (isCutShort || silo.Catalog.Current?.PlacementOf(Source) is { IsEmptied: true })
            {
                await silo.Control.ChangeAsync<bool>(
                    catalog => new(Plan(catalog)),
                    Deadline.After(settings.RequestTimeout, settings.Time),
                    $"{group}: other requests have kept changing the catalog.",
                    stopping
                );
            }

            CatalogPlan<bool> Plan(Catalog catalog) =>
                catalog.IsUnfinished(group) && catalog.PlacementOf(group) is { IsEmptied: false }
                    ? new(true, [new CatalogStep.SetEmptied(group, true)])
                    : new(false);
        }

        public async Task<bool> IsEverywhereAsync(int group, long index)
        {
            var id = new RaftGroupId(source.Name, group);
            var catalog = silo.Catalog.Current!;
            var placed = catalog.MayRun(id).Where(one => catalog.BindingOf(one.Silo) is { IsDead: false }).ToArray();
            var reports = await silo.Peers.ReportAsync(placed.Select(static one => one.Silo), id);
            var applied = reports.SelectMany(static report => report.Replicas).Where(one => one.Applied >= index);
            return placed.All(one => applied.Any(report => report.Replica == one.Replica.Value));
        }

        private GroupClient ClientOf(int group) =>
            silo.Groups.TryFind(new(source.Name, group), out var found)
                ? found.Client
                : throw settings.Errors.Unavailable($"{source.Name}/{group} is not open on {settings.Silo} yet.");
    }
}
