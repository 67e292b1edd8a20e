using System.Collections.Concurrent;
using Google.Protobuf;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// An eligible silo's part in deciding which silos vote. Every eligible silo reports its list. The one that leads the
/// voters' group collects the reports, runs <see cref="VoterPlanner"/>, and proposes its steps. A leader has a
/// majority, or soon steps down, and its timers start when it takes over: a partition or a full restart therefore makes
/// no voter dead.
/// </summary>
/// <param name="settings">The voter's settings.</param>
/// <param name="own">The settings of its group.</param>
/// <param name="silo">Runs the group.</param>
/// <param name="node">Knows the other eligible silos.</param>
internal sealed partial class VoterAutopilot(
    VoterSettings settings,
    RaftSiloSettings own,
    RaftSilo silo,
    ClusteringNode node
)
{
    // Moves that wait to be recorded among the autopilot's events. A silo without Raft storage never takes them.
    private const int MaxMoves = 16;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly ConcurrentQueue<string> _moves = new();
    private readonly LaggingSpares _lagging = new();
    private readonly Lock _gate = new();
    private (string Text, TimeSpan Since) _list = (settings.ReadList().ToString(), own.Clock.Now);
    private (GroupPlacement Placement, TimeSpan Since)? _placed;
    private SiloUptimeTracker _uptimes = new();
    private volatile Round? _last;
    private volatile VoterSurvey? _survey;

    /// <summary>What the last round has found of the other eligible silos; null if this one knew a leader.</summary>
    public VoterSurvey? Survey => _survey;

    /// <summary>Plans until the voter stops.</summary>
    public Task RunAsync(CancellationToken stopping) =>
        RoundLoop.RunAsync(
            Interval,
            own.Time,
            RunOnceAsync,
            exception => RoundLoop.LogFailed(own.Logger, own.Silo, "planning which silos vote", exception),
            stopping
        );

    /// <summary>Adds what the planners need to know of this eligible silo.</summary>
    public void Complete(VoteReport report)
    {
        var list = settings.ReadList();
        var placement = own.Placement();
        lock (_gate)
        {
            var text = list.ToString();
            if (text != _list.Text)
            {
                _list = (text, own.Clock.Now);
            }

            report.ListedTicks = (own.Clock.Now - _list.Since).Ticks;
        }

        report.Candidates.Add(list.Keys);
        report.Count = list.Count;
        report.Declines = placement.HoldsReplicas is false;
        report.Zone = placement.Zone;
        report.Obstacle = _last?.Plan.Obstacle ?? "";
        report.LacksSpare = _last is { Picture: var seen } && !VoterPlanner.RankSpares(seen, seen.Voters).Any();
        report.Staying.Add(
            silo.Catalog.Current?.PlacementOf(CatalogGroups.MetaId)!.Staying().Select(static one => one.Silo) ?? []
        );
    }

    /// <summary>The moves that this silo has stored since the last call.</summary>
    public IEnumerable<string> TakeMoves()
    {
        while (_moves.TryDequeue(out var move))
        {
            yield return move;
        }
    }

    /// <summary>The leader's answer to <see cref="ReadMode.Spares"/>: the spares that run, best first, then the others.</summary>
    public Answer ListSpares()
    {
        if (_last is not { Picture: var picture })
        {
            return Answer.Busy("the leader has not asked the eligible silos yet");
        }

        var listed = settings.ReadList().Candidates;
        var running = VoterPlanner
            .RankSpares(picture, picture.Voters)
            .Select(one => new Schema.Spare
            {
                Name = one.Vote!.Name,
                Address = node.Links.LinkTo(one.Name)?.Peer?.Address ?? listed.GetValueOrDefault(one.Name, ""),
                IsRunning = true,
            });
        var placement = silo.Catalog.Current!.PlacementOf(CatalogGroups.MetaId)!;
        var spares = running
            .Concat(listed.Select(static one => new Schema.Spare { Name = one.Key, Address = one.Value }))
            .DistinctBy(static spare => spare.Name, StringComparer.OrdinalIgnoreCase)
            .ExceptBy(
                placement.Replicas.Select(static one => one.Silo),
                static spare => spare.Name,
                StringComparer.OrdinalIgnoreCase
            );
        return Answer.Ok(new Schema.Spares { Silos = { spares } }.ToByteArray());
    }

    private async Task RunOnceAsync(CancellationToken stopping)
    {
        // A silo that stops must not be given a vote.
        silo.IsInService = !node.IsStopping;
        _survey = node.Voter is { HasLeader: true }
            ? null
            : await SurveyAsync().WaitAsync(stopping).ConfigureAwait(false);
        if (!silo.Control.IsLeader || !silo.Progress.IsSettled || silo.Catalog.Current is not { } catalog)
        {
            _uptimes = new();
            _placed = null;
            _last = null;
            return;
        }

        var now = own.Clock.Now;
        var placement = catalog.PlacementOf(CatalogGroups.MetaId)!;
        _placed =
            _placed is { } placed && CatalogGroups.IsSame(placed.Placement, placement) ? placed : (placement, now);

        // The leader's own answer stands for the majority that keeps it in office.
        var round = await AskAllAsync(catalog).WaitAsync(stopping).ConfigureAwait(false);
        var seen = _uptimes.Add(catalog, new HashSet<string>(StringComparer.Ordinal) { own.Silo }, round, now);
        var picture = new ObservedVoters(catalog, seen, one => _lagging.IsResting(one, now));
        var plan = VoterPlanner.Plan(picture, now - _placed.Value.Since);
        _last = new Round(picture, plan);
        if (silo.Control.IsLeader)
        {
            await ProposeAsync(plan, catalog.Version, stopping).ConfigureAwait(false);
        }
    }

    private async Task<VoterSurvey> SurveyAsync()
    {
        var list = settings.ReadList();
        var catalog = silo.Catalog.Current
            ?? (silo.Record.Genesis is { } genesis ? CatalogGroups.Begin(genesis) : null);
        var names = list.Keys.Union(catalog?.Silos.Select(static one => one.Silo) ?? []).ToArray();
        var found = await AskAsync(names).ConfigureAwait(false);
        var candidates =
            from name in names
            let report = found.GetValueOrDefault(name)?.Report
            let vote = report?.Facts?.Vote
            let isVoter = catalog?.PlacementOf(CatalogGroups.MetaId)!.StayingOn(name) is not null || catalog is null
            let listed = list.Candidates.Keys.FirstOrDefault(one =>
                one.Equals(name, StringComparison.OrdinalIgnoreCase)
            )
            select new SurveyedSilo(vote?.Name ?? listed ?? name, isVoter, IsRunning: report is not null)
            {
                HasTable = report?.Replicas.Any(static replica => replica.Fault.Length == 0) is true,
                MayRun = report is null && own.Vote!.IsConnected(name),
                IsEmpty = vote is { HasNoData: true },
                Directory = vote?.Directory ?? "",
            };
        return new(IsFirstStart: catalog is null, [.. candidates]);
    }

    private async Task<Dictionary<string, PeerAnswer?>> AskAsync(IEnumerable<string> names)
    {
        var connected = names.Where(name => name == own.Silo || node.Links.LinkTo(name)?.Peer is not null);
        var answers = await Task.WhenAll(
                connected.Select(async name =>
                    KeyValuePair.Create(
                        name,
                        await silo
                            .Peers.AskAsync(name, new PeerRequest { Report = "", IsBrief = true })
                            .ConfigureAwait(false)
                    )
                )
            )
            .ConfigureAwait(false);
        return answers.ToDictionary(StringComparer.Ordinal);
    }

    private async Task<Observations> AskAllAsync(Catalog catalog)
    {
        var found = await AskAsync(catalog.Silos.Select(static one => one.Silo)).ConfigureAwait(false);
        return new(
            catalog.Silos.ToDictionary(
                static one => one.Silo,
                one => VoterPlanner.Observe(found.GetValueOrDefault(one.Silo)?.Report),
                StringComparer.Ordinal
            )
        );
    }

    private async Task ProposeAsync(VoterPlan plan, long version, CancellationToken stopping)
    {
        if (!plan.Steps.IsEmpty)
        {
            var change = new CatalogChange(version, plan.Steps);
            var outcome = await silo.Control.TryProposeAsync(change, stopping).ConfigureAwait(false);
            if (outcome is (true, null) && plan.Move is { } move)
            {
                LogMove(own.Logger, own.Silo, move);
                _moves.Enqueue(move);
                _ = _moves.Count > MaxMoves && _moves.TryDequeue(out _);
                if (plan.Lagging is { } lagging)
                {
                    _lagging.Add(lagging, own.Clock.Now);
                }
            }
        }
        else if (plan.SetAside is { } gone)
        {
            var command = new MetaCommand.Move { Retire = gone, IsGone = true };
            await silo.Control.TryProposeAsync(command, stopping).ConfigureAwait(false);
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.AutopilotStep,
        Level = LogLevel.Information,
        Message = "Raft on {Silo}: autopilot: {Step}."
    )]
    private static partial void LogMove(ILogger logger, string silo, string step);

    private sealed record Round(ObservedVoters Picture, VoterPlan Plan);
}
