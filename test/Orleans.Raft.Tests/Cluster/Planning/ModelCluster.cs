using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// A cluster in which the catalog, the timers and the planner are real, and silos and groups are a model. Time passes in
/// rounds. In each, groups that have a majority carry out a part of their moves, the silos report, and the control
/// group's leader plans. Every stored plan is checked against the planner's limits.
/// </summary>
internal sealed class ModelCluster
{
    public static readonly TimeSpan Round = TimeSpan.FromSeconds(5);
    public static readonly TimeSpan DeadAfter = TimeSpan.FromMinutes(2);
    public static readonly TimeSpan SettleTime = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan MembershipDelay = TimeSpan.FromSeconds(15);

    private readonly Dictionary<string, ModelSilo> _silos = [];
    private readonly Dictionary<RaftGroupId, (HashSet<long> Voters, long Bytes, string Name)> _groups = [];
    private readonly Dictionary<string, int> _factors = [];
    private readonly HashSet<(RaftGroupId, ReplicaId)> _unreadable = [];
    private string? _leader;

    /// <summary>Founds a cluster on the first three silos, and starts the others.</summary>
    /// <param name="seed">Decides how long copies take, and how large groups are.</param>
    /// <param name="silos">The number of silos, which are called s0, s1 and so on.</param>
    /// <param name="zones">One letter for each silo's zone, repeated as needed; empty for none.</param>
    /// <param name="founders">The number of founders.</param>
    public ModelCluster(int seed, int silos, string zones = "", int founders = 3)
    {
        Random = new Random(seed);
        Scene = new CatalogScene(
            string.Join(' ', Enumerable.Range(0, Math.Min(founders, silos)).Select(static i => $"s{i}"))
        );
        Track(CatalogGroups.MetaId);
        for (var i = 0; i < silos; i++)
        {
            Add(zones.Length == 0 ? "" : zones[i % zones.Length].ToString());
        }
    }

    public Random Random { get; }

    public CatalogScene Scene { get; }

    public Catalog Catalog => Scene.Catalog;

    public TimeSpan Now { get; private set; }

    public int MovesPerSilo { get; set; } = 2;

    /// <summary>While true, no copy finishes.</summary>
    public bool HoldsCopies { get; set; }

    /// <summary>The size of the rows that leaders report for each slot of their groups.</summary>
    public long BytesPerSlot { get; set; }

    /// <summary>If set, leaders keep reporting a measurement of so many slots.</summary>
    public int? MeasuredSlots { get; set; }

    /// <summary>What the leaders of all groups say about their loops, whatever their number of slots.</summary>
    public BusyLoop? Busy { get; set; }

    /// <summary>The last plan; null if the control group had no leader.</summary>
    public ClusterPlan? Plan { get; private set; }

    /// <summary>All steps that were stored, with the model's time.</summary>
    public List<(TimeSpan At, PlanEvent Step)> Stored { get; } = [];

    public IEnumerable<PlanEvent> Moves =>
        Stored.Select(static one => one.Step).Where(static step => step.Change is not null);

    public IEnumerable<ModelSilo> Silos => _silos.Values;

    public ModelSilo Leader => _silos[_leader!];

    public string Obstacles => string.Join('\n', Plan!.Obstacles);

    public ModelSilo this[string silo] => _silos[silo];

    /// <summary>Starts a further silo.</summary>
    public ModelSilo Add(string zone = "", HolderSetting holderSetting = HolderSetting.Holds, string? name = null)
    {
        var silo = new ModelSilo(name ?? $"s{_silos.Count}") { Zone = zone, HolderSetting = holderSetting };
        foreach (var (family, factor) in _factors)
        {
            silo.Factors[family] = factor;
        }

        _silos[silo.Name] = silo;
        Start(silo.Name);
        return silo;
    }

    /// <summary>Configures a family on all silos, and creates it where the planner puts it.</summary>
    public void Create(string family, int groups, int factor)
    {
        Configure(family, factor);
        var settings = new FamilySettings(family, groups, factor, default, static _ => new object());
        Scene.Do(new CatalogStep.Create(ClusterPlanner.PlanFamily(Catalog, settings, [], static _ => true).Family!));
        for (var i = 0; i < groups; i++)
        {
            Track(new RaftGroupId(family, i));
        }
    }

    public void Configure(string family, int factor)
    {
        _factors[family] = factor;
        Silos.ToList().ForEach(silo => silo.Factors[family] = factor);
    }

    public void Start(string name, bool isWiped = false)
    {
        var silo = _silos[name];
        (silo.IsUp, silo.Since, silo.Timers, silo.Failure) = (true, Now, new(), "");
        if (isWiped)
        {
            var binding = new SiloBinding(default, name, Guid.NewGuid(), 1, Guid.NewGuid())
            {
                FeatureLevel = silo.Level,
            };
            Assert.Null(Scene.Apply(new MetaCommand.Announce(binding, Scene[name].Store)));
        }

        Scene.Start(name, silo.HolderSetting, silo.Level);
        if (Catalog.FeatureLevel >= FeatureLevels.Autopilot)
        {
            Scene.Do(new CatalogStep.Locate(name, silo.Zone));
        }
    }

    public void Stop(params IEnumerable<string> names)
    {
        foreach (var name in names)
        {
            (_silos[name].IsUp, _silos[name].Since) = (false, Now);
        }
    }

    public void Drain(string name)
    {
        _silos[name].HolderSetting = HolderSetting.Declines;
        Scene.Do(new CatalogStep.Declare(name, Scene[name].Process, HolderSetting.Declines));
    }

    /// <summary>A replica faults, because it can't read its log or its state.</summary>
    public void MakeUnreadable(RaftGroupId group, string silo) =>
        _unreadable.Add((group, Catalog.PlacementOf(group)!.StayingOn(silo)!.Replica));

    /// <summary>An audit finds that the replicas on some silos differ from the others.</summary>
    public void Audit(RaftGroupId group, AuditOutcome outcome, params string[] damaged)
    {
        var placement = Catalog.PlacementOf(group)!;
        var audit = new GroupAudit(group, outcome, DateTimeOffset.UnixEpoch + Now)
        {
            Damaged = [.. damaged.Select(silo => placement.StayingOn(silo)!.Replica)],
            NextReplica = placement.NextReplica,
        };
        Scene.Do(new CatalogStep.SetAudit(audit));
    }

    /// <summary>A group as the planner would see it now.</summary>
    public PlannedGroup Picture(RaftGroupId group) =>
        new ObservedCluster(Catalog, Observe()).Groups.Single(one => one.Id == group);

    public void Run(TimeSpan time)
    {
        for (var end = Now + time; Now < end; )
        {
            Tick();
        }
    }

    public void RunUntil(Func<bool> isSo)
    {
        for (var round = 0; !isSo(); round++)
        {
            Assert.True(
                round < 3000,
                $"Not so after {Now}. Steps: {string.Join('\n', Stored.TakeLast(10))}\n{(Plan is null ? "" : Obstacles)}"
            );
            Tick();
        }
    }

    /// <summary>Runs until no step has been stored and no move has been under way for longer than any timer.</summary>
    public void Settle()
    {
        var lastBusy = Now;
        RunUntil(() =>
        {
            lastBusy = Plan is null || Plan.Due.Any() || !Plan.UnderWay.IsEmpty ? Now : lastBusy;
            return Now - lastBusy > DeadAfter + (4 * Round);
        });
    }

    public void Tick()
    {
        Now += Round;
        CarryOut();
        FinishSplits();
        var round = Observe();
        var occupied = CatalogGroups.Occupied(Catalog);
        foreach (var silo in Silos.Where(static silo => silo.Works))
        {
            silo.Seen = silo.Timers.Add(Catalog, occupied, round, Now);
        }

        var control = Catalog.PlacementOf(CatalogGroups.MetaId)!;
        _leader = FindLeader(control)?.Silo;
        Plan = _leader is null ? null : ClusterPlanner.Plan(Catalog, Leader.Seen);
        if (Plan?.ToChange(DateTimeOffset.UnixEpoch + Now) is { } change)
        {
            var before = Catalog;
            Assert.Null(Scene.Apply(change));
            Stored.AddRange(Plan.Due.Select(step => (Now, step.Event)));
            CatalogGroups.All(Catalog).Except(_groups.Keys).ToList().ForEach(Track);
            CheckLimits(before, Plan);
        }
    }

    /// <summary>What the silos report now.</summary>
    public Observations Observe()
    {
        var reports = Silos
            .Where(static silo => silo is { IsUp: true, IsCutOff: false })
            .ToDictionary(static silo => silo.Name, static silo => new SiloReport { Silo = silo.Name });
        foreach (var placement in CatalogGroups.Placements(Catalog))
        {
            var ((voters, bytes, name), leader) = (_groups[placement.Group], FindLeader(placement));
            var slots = BytesPerSlot == 0 ? 0 : MeasuredSlots ?? SlotsOf(placement.Group);
            foreach (var replica in placement.Replicas.Where(IsThere))
            {
                var isVoter = voters.Contains(replica.Replica.Value);
                var (isLost, isMarked) = (!Runs(placement, replica), IsMarked(placement, replica));
                reports[replica.Silo]
                    .Replicas.Add(
                        new ReplicaReport
                        {
                            Group = name,
                            Replica = replica.Replica.Value,
                            Role = (int)(replica == leader ? RaftRole.Leader : RaftRole.Follower),
                            Voters = { voters },
                            HeldUp =
                                isMarked ? "is damaged"
                                : !isVoter ? "has no vote yet"
                                : leader is null ? "knows no leader"
                                : "",
                            Bytes = isVoter ? bytes : 0,
                            RowSlots = slots,
                            Busy =
                                Busy is null || placement.Group == CatalogGroups.MetaId
                                    ? null
                                    : new(Busy) { Slots = MeasuredSlots ?? SlotsOf(placement.Group) },
                            RowBytes = slots * BytesPerSlot,
                            Fault = isLost ? "has faulted" : "",
                            Damage = isLost || isMarked ? "is damaged" : "",
                        }
                    );
            }
        }

        foreach (var (name, report) in reports)
        {
            report.Facts = _silos[name].Level < FeatureLevels.Autopilot ? null : FactsOf(_silos[name], report);
        }

        return new(
            Silos.ToDictionary(
                static silo => silo.Name,
                silo => new SiloObservation(
                    reports.GetValueOrDefault(silo.Name),
                    silo.IsEvicted || (!silo.IsUp && Now - silo.Since >= MembershipDelay)
                )
            )
        );
    }

    public IEnumerable<GroupPlacement> Placements(string? family = null) =>
        CatalogGroups.Placements(Catalog).Where(placement => family is null || placement.Group.Name == family);

    public int LoadOf(string silo, string? family = null) =>
        Placements(family).Count(placement => placement.IsOn(silo));

    public double FullnessOf(string silo) =>
        1 - ((double)Observe()[silo].Report!.Facts.FreeBytes / _silos[silo].DiskBytes);

    /// <summary>Each group of a family has a number of voting replicas, all on silos that work.</summary>
    public void AssertWhole(string family, int factor) => Assert.All(Placements(family), placement =>
        {
            Assert.Equal(factor, placement.Replicas.Length);
            Assert.All(placement.Replicas, replica =>
                Assert.True(IsIntact(placement, replica), $"{placement.Group} is on {replica.Silo}")
            );
            Assert.Equal(
                placement.Staying().Select(static replica => replica.Replica.Value).Order(),
                _groups[placement.Group].Voters.Order()
            );
        });

    /// <summary>The working holders differ by one replica of a family at most.</summary>
    public void AssertEven(string family, bool byZone = false)
    {
        var loads = Placements(family)
            .SelectMany(static placement => placement.Replicas)
            .CountBy(static replica => replica.Silo)
            .ToDictionary();
        foreach (
            var zone in Silos
                .Where(static silo => silo is { Works: true, HolderSetting: HolderSetting.Holds })
                .GroupBy(silo => byZone ? silo.Zone : "")
        )
        {
            var counts = zone.Select(silo => loads.GetValueOrDefault(silo.Name)).ToArray();
            Assert.True(counts.Max() - counts.Min() <= 1, $"{family} in zone '{zone.Key}': {string.Join(' ', counts)}");
        }
    }

    /// <summary>No zone has more than some replicas of a group.</summary>
    public void AssertSpread(int most = 1, string? family = null) =>
        Assert.All(Placements(family), placement =>
            Assert.InRange(
                placement.Replicas.CountBy(replica => _silos[replica.Silo].Zone).Max(static zone => zone.Value),
                1,
                most
            )
        );

    private SiloFacts FactsOf(ModelSilo silo, SiloReport report)
    {
        var free = Math.Max(0, silo.DiskBytes - silo.OtherBytes - report.Replicas.Sum(static replica => replica.Bytes));
        return new SiloFacts
        {
            Mode = (int)silo.Mode,
            DeadAfterTicks = DeadAfter.Ticks,
            SettleTicks = SettleTime.Ticks,
            MovesPerSilo = MovesPerSilo,
            Factors = { silo.Factors },
            Splitting = { silo.Splitting },
            Processors = 2,
            HasSpareProcessor = !silo.LacksProcessors,
            MaxGroupBytes = PlacementSettings.Default.MaxGroupBytes,
            IsInService = true,
            SteadyTicks = (Now - silo.Since).Ticks,
            Failure = silo.Failure,
            DiskBytes = silo.DiskBytes,
            FreeBytes = free,
            IsShort = free == 0,
        };
    }

    private int SlotsOf(RaftGroupId group) => Catalog.FamilyOf(group.Name)?.Slots()[group.Index].Count ?? 0;

    private void FinishSplits()
    {
        foreach (var family in Catalog.Families)
        {
            foreach (var (_, target) in family.Unfinished.Where(_ => Random.Next(3) == 0))
            {
                Scene.Do(new CatalogStep.EndSplit(new(family.Name, target)));
            }
        }
    }

    private void Track(RaftGroupId group) =>
        _groups[group] = (
            [.. Catalog.PlacementOf(group)!.Replicas.Select(static replica => replica.Replica.Value)],
            Random.Next(500, 1500),
            group.ToString()
        );

    private bool IsThere(PlacedReplica replica) =>
        _silos[replica.Silo].Works && Scene[replica.Silo].Store == replica.Store;

    private bool Runs(GroupPlacement placement, PlacedReplica replica) =>
        IsThere(replica) && !_unreadable.Contains((placement.Group, replica.Replica));

    private bool IsMarked(GroupPlacement placement, PlacedReplica replica) =>
        Catalog.Audits.GetValueOrDefault(placement.Group)?.ShowsDamage(replica.Replica, placement) is true;

    private bool IsIntact(GroupPlacement placement, PlacedReplica replica) =>
        Runs(placement, replica) && !IsMarked(placement, replica);

    private PlacedReplica? FindLeader(GroupPlacement placement)
    {
        var voters = _groups[placement.Group].Voters;
        var running = placement
            .Replicas.Where(replica => voters.Contains(replica.Replica.Value) && Runs(placement, replica))
            .ToArray();
        var able = Array.FindAll(running, replica => !IsMarked(placement, replica));
        return running.Length > voters.Count / 2 && able.Length > 0 ? able[placement.Group.Index % able.Length] : null;
    }

    // One step in each group, in the order of MembershipPlanner.
    private void CarryOut()
    {
        foreach (var placement in Catalog.Placements.Values)
        {
            var voters = _groups[placement.Group].Voters;
            var coming = placement.Staying().Where(replica => !voters.Contains(replica.Replica.Value)).ToArray();
            var leaving = placement.Replicas.Where(static replica => replica.IsLeaving).ToArray();
            if (coming.Length + leaving.Length == 0 || FindLeader(placement) is null)
            {
                continue;
            }

            var runs = (PlacedReplica replica) => Runs(placement, replica);
            var going = leaving.Where(replica => voters.Contains(replica.Replica.Value)).OrderBy(runs).ToArray();
            if (
                coming.FirstOrDefault(replica =>
                    runs(replica) && _silos[replica.Silo].OtherBytes < _silos[replica.Silo].DiskBytes
                ) is
                { } copied
            )
            {
                if (!HoldsCopies && Random.Next(3) > 0)
                {
                    voters.Add(copied.Replica.Value);
                    voters.Remove(going.FirstOrDefault()?.Replica.Value ?? 0);
                }
            }
            else if (coming.Length == 0 && placement.Staying().Count(runs) > placement.Staying().Count() / 2)
            {
                voters.ExceptWith(going.Select(static replica => replica.Replica.Value));
                foreach (var left in leaving)
                {
                    Scene.Apply(new MetaCommand.Forget(placement.Group, left.Replica));
                }
            }
        }
    }

    private void CheckLimits(Catalog before, ClusterPlan plan)
    {
        var moves = plan.Due.Select(static step => step.Event).Where(static step => step.Change is not null).ToArray();
        Assert.InRange(plan.Steps.Length, 1, PlanDraft.MaxSteps);
        Assert.Distinct(moves.Select(static step => step.Change!.Group));
        foreach (var step in moves)
        {
            var (old, next) = (before.PlacementOf(step.Change!.Group)!, Catalog.PlacementOf(step.Change.Group)!);
            Assert.True(FindLeader(old) is not null, $"{step}, but the group has no leader");
            foreach (var target in step.Change.Add.Select(silo => _silos[silo]))
            {
                Assert.True(
                    target is { Works: true, HolderSetting: HolderSetting.Holds } && Now - target.Since >= SettleTime,
                    $"{step}, which is no settled holder"
                );
                Assert.InRange(
                    Catalog.Placements.Values.Count(placement => IsCopiedTo(placement, target.Name)),
                    1,
                    MovesPerSilo
                );
            }

            // Only a copy that was never made, a damaged one, or one beyond the factor, goes without a successor.
            var factor =
                old.Group == CatalogGroups.MetaId
                    ? (step.Kind is StepKind.Drain ? _factors.Values.Max() : 3)
                    : Catalog.TargetOf(old.Group.Name)?.Factor ?? _factors[old.Group.Name];
            Assert.True(
                next.Staying().Count() >= old.Staying().Count()
                    || step.Kind is StepKind.Redirect
                    || next.Staying().Count(replica => IsIntact(next, replica))
                        >= (step.Kind is StepKind.Rebuild ? (old.Staying().Count() / 2) + 1 : factor),
                $"{step}, which leaves too few replicas"
            );
        }
    }

    private bool IsCopiedTo(GroupPlacement placement, string silo) =>
        placement.StayingOn(silo) is { } replica
        && !_unreadable.Contains((placement.Group, replica.Replica))
        && !_groups[placement.Group].Voters.Contains(replica.Replica.Value)
        && FindLeader(placement) is not null;
}
