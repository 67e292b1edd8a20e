using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>
/// The voters' group as its planner sees it, in rounds of one second: a real catalog and real timers, and silos that
/// only report. A move ends in the round after its last new replica runs.
/// </summary>
internal sealed class ModelVoters
{
    public const int DeadAfter = 60;
    public const int SettleTime = 10;

    private readonly Dictionary<string, Silo> _silos = [];
    private readonly SiloUptimeTracker _uptimes = new();
    private readonly LaggingSpares _lagging = new();
    private HashSet<long> _voting;
    private Catalog _catalog;
    private int _now;
    private int _changedAt;

    /// <summary>A group whose silos are a, b and so on, all with one list.</summary>
    public ModelVoters(int candidates, int count)
    {
        var list = "abcdefghi"[..candidates];
        var founders = list[..count]
            .Select(static (name, i) => Bind($"{name}") with { Replica = new ReplicaId(i + 1) });
        _catalog = CatalogGroups.Begin(new Genesis(Guid.NewGuid(), [.. founders])) with
        {
            FeatureLevel = FeatureLevels.Known,
        };
        _voting = [.. Placement.Replicas.Select(static replica => replica.Replica.Value)];
        Start(list, list, count);
        Run(SettleTime + 1);
    }

    public AutopilotMode Mode { get; set; } = AutopilotMode.On;

    public List<string> Moves { get; } = [];

    public VoterPlan Plan { get; private set; } = new();

    /// <summary>The silos that vote, as in "abc".</summary>
    public string Voters =>
        string.Concat(
            Placement.Replicas.Where(one => _voting.Contains(one.Replica.Value)).Select(static one => one.Silo).Order()
        );

    public bool IsMoving => Placement.Replicas.Any(one => one.IsLeaving || !_voting.Contains(one.Replica.Value));

    private GroupPlacement Placement => _catalog.PlacementOf(CatalogGroups.MetaId)!;

    public Silo this[char name] => _silos[$"{name}"];

    /// <summary>Starts or restarts silos with a list.</summary>
    public void Start(string silos, string list, int? count = null)
    {
        foreach (var name in silos.Select(static name => $"{name}"))
        {
            _silos.TryAdd(name, new Silo());
            var silo = _silos[name];
            (silo.List, silo.Count, silo.StartedAt) = (list, count ?? VoterList.LargestCount(list.Length), _now);
            _catalog = _catalog.BindingOf(name) is null
                ? _catalog with
                {
                    Silos = _catalog.Silos.Add(Bind(name)),
                }
                : _catalog;
        }
    }

    public void Stop(char silo) => this[silo].StartedAt = null;

    /// <summary>Restarts silos one after the other, with long pauses in between.</summary>
    public void Roll(string silos, string list, int? count = null)
    {
        foreach (var silo in silos)
        {
            Stop(silo);
            Run(5);
            Start($"{silo}", list, count);
            Run(2 * SettleTime);
        }
    }

    public void Apply(params CatalogStep[] steps)
    {
        Assert.Null(CatalogChanges.TryApply(ref _catalog, new(_catalog.Version, [.. steps]), _catalog.Version + 1));
        _changedAt = steps.Any(static step => step is CatalogStep.Move or CatalogStep.Keep) ? _now : _changedAt;
    }

    public void Run(int seconds)
    {
        for (var end = _now + seconds; _now < end; _now++)
        {
            CarryOut();
            var running = Placement.Replicas.Where(one => _voting.Contains(one.Replica.Value) && Runs(one)).ToArray();
            if (running.Length <= _voting.Count / 2)
            {
                continue;
            }

            var round = _silos.ToDictionary(
                static one => one.Key,
                one => VoterPlanner.Observe(Report(one.Key, running[0]))
            );
            var seen = _uptimes.Add(
                _catalog,
                new HashSet<string> { running[0].Silo },
                new(round),
                TimeSpan.FromSeconds(_now)
            );
            var picture = new ObservedVoters(_catalog, seen, one =>
                _lagging.IsResting(one, TimeSpan.FromSeconds(_now))
            );
            Plan = VoterPlanner.Plan(picture, TimeSpan.FromSeconds(_now - _changedAt));
            if (Plan.Lagging is { } lagging)
            {
                _lagging.Add(lagging, TimeSpan.FromSeconds(_now));
            }

            Apply([.. Plan.Steps]);
            Moves.AddRange(Plan.Move is { } move ? [move] : []);
        }
    }

    private static SiloBinding Bind(string name) =>
        new(default, name, Guid.NewGuid(), 1, default) { FeatureLevel = FeatureLevels.Known };

    private bool Runs(PlacedReplica replica) => _silos[replica.Silo].StartedAt is not null;

    private void CarryOut()
    {
        var staying = Placement.Staying().ToArray();
        var coming = staying.Where(one => !_voting.Contains(one.Replica.Value));
        if (
            IsMoving
            && coming.All(one => Runs(one) && !_silos[one.Silo].Lags)
            && staying.Count(Runs) > staying.Length / 2
        )
        {
            _voting = [.. staying.Select(static one => one.Replica.Value)];
            var placement = Placement with { Replicas = [.. staying] };
            _catalog = _catalog with { Placements = _catalog.Placements.SetItem(CatalogGroups.MetaId, placement) };
        }
    }

    private SiloReport? Report(string name, PlacedReplica leader)
    {
        var silo = _silos[name];
        var placed = Placement.Replicas.Where(one => one.Silo == name).ToArray();
        if (
            silo.StartedAt is not { } started
            || (placed.Length == 0 && !silo.List.Contains(name, StringComparison.Ordinal))
        )
        {
            return null;
        }

        var upFor = TimeSpan.FromSeconds(_now - started).Ticks;
        var replicas = placed.Select(one => new ReplicaReport
        {
            Replica = one.Replica.Value,
            Role = (int)(one == leader ? RaftRole.Leader : RaftRole.Follower),
            Voters = { _voting },
            Applied = silo.Lags ? 0 : 1,
            Fault = silo.HasFaulted ? "has faulted" : "",
        });
        return new SiloReport
        {
            Silo = name,
            Replicas = { replicas },
            Facts = new SiloFacts
            {
                Mode = (int)Mode,
                DeadAfterTicks = TimeSpan.FromSeconds(DeadAfter).Ticks,
                SettleTicks = TimeSpan.FromSeconds(SettleTime).Ticks,
                IsInService = true,
                SteadyTicks = upFor,
                Vote = new VoteReport
                {
                    Name = name,
                    Candidates = { silo.List.Select(static one => $"{one}") },
                    Count = silo.Count,
                    ListedTicks = upFor,
                    Declines = silo.Declines,
                    Zone = silo.Zone,
                },
            },
        };
    }

    internal sealed class Silo
    {
        public string List { get; set; } = "";

        public int Count { get; set; }

        public int? StartedAt { get; set; }

        public string Zone { get; set; } = "";

        public bool Declines { get; set; }

        public bool Lags { get; set; }

        public bool HasFaulted { get; set; }
    }
}
