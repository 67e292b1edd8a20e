using Orleans.Raft.Core;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Compares each silo's verdict, its advice and its answers to "can-stop" with what is really so
/// (docs/safety/liveness.md#health). A silo learns of a change only with its next survey, so it is held only to facts that
/// have lasted for <see cref="Notice"/>. While messages are lost or late, a silo may miss one that runs, but it must not
/// say healthy in spite of a fault.
/// </summary>
internal sealed class HealthMonitor(SimCluster cluster, ServiceMonitor service)
{
    // A link counts as cut after about 7 s, and a survey takes up to 7 s more.
    private static readonly TimeSpan Notice = Seconds(15);

    // Shorter than any fault.
    private static readonly TimeSpan Interval = Millis(250);

    private static readonly string[] ForDownSilos =
    [
        Remedies.SiloDown("").Kind,
        Remedies.StartAgain("").Kind,
        Remedies.WorkerSilent("").Kind,
    ];

    private static readonly string[] Recoveries =
    [
        Remedies.MajorityLost().Kind,
        Remedies.CatalogLost("").Kind,
        Remedies.CatalogGone("").Kind,
    ];

    private readonly World _world = cluster.World;

    // The replicas that have had a vote at some time.
    private readonly HashSet<(RaftGroupId, ReplicaId)> _voters = [];

    // Since when each fact has held without a break.
    private Dictionary<(Fact Fact, object One, object? Other), TimeSpan> _since = [];
    private Task _asking = Task.CompletedTask;

    private enum Fact
    {
        Reliable,
        Runs,
        Open,
        Unsurveyed,
        Down,
        Full,
        Reaches,
        Cut,
        Votes,
        Lacks,
        Placed,
    }

    /// <summary>Watches until the cluster is destroyed.</summary>
    public async Task RunAsync()
    {
        for (var round = 0; cluster.Present.Any(); round++, await _world.WaitAsync(Interval))
        {
            _since = FindFacts()
                .Distinct()
                .ToDictionary(static key => key, key => _since.GetValueOrDefault(key, _world.Now));
            var steady = cluster.Active.Where(silo => Lasts(Fact.Runs, silo)).ToArray();
            if (round % 4 == 0 && steady.Length > 0)
            {
                Judge(steady[round / 4 % steady.Length], steady);
            }

            if (round % 12 == 0 && _asking.IsCompleted && steady.Length > 0)
            {
                _asking = _world.WatchAsync(() =>
                    AskCanStopAsync(_world.Random.Pick(steady)!, _world.Random.Pick(steady)!)
                );
            }
        }
    }

    private static bool Knows(SimSilo silo, SimSilo other) => StatusOf(silo, other) is SiloStatus.Active;

    private static SiloStatus StatusOf(SimSilo silo, SimSilo other) =>
        silo.Membership.CurrentSnapshot.GetSiloStatus(other.SiloAddress);

    // A group that is not being moved, by the numbers of its replicas.
    private static string? KeyOf(GroupPlacement placement) =>
        placement.Replicas.Any(static one => one.IsLeaving)
            ? null
            : $"{placement.Group} {string.Join(' ', placement.Replicas.Select(static one => one.Replica))}";

    private bool Lasts(Fact fact, object one, object? other = null, TimeSpan? span = null) =>
        _since.TryGetValue((fact, one, other), out var since) && _world.Now - since >= (span ?? Notice);

    private IEnumerable<(Fact, object, object?)> FindFacts()
    {
        var network = cluster.Network;
        var running = cluster.Active.Where(silo => !silo.Process.IsPaused && Knows(silo, silo)).ToArray();
        if (network is { LossPercent: 0, DelayPercent: 0, Lagging.Count: 0 })
        {
            yield return (Fact.Reliable, network, null);
        }

        foreach (var silo in running)
        {
            yield return (Fact.Runs, silo, null);
            foreach (var other in running.Where(other => other != silo && Knows(silo, other)))
            {
                var isCut = network.IsCut(silo.Machine, other.Machine) || network.IsCut(other.Machine, silo.Machine);
                yield return (isCut ? Fact.Cut : Fact.Reaches, silo, other);
            }

            foreach (var replica in silo.Replicas.Where(static one => one is { IsVoter: true, Fault: null }))
            {
                _voters.Add((replica.Group, replica.Id));
                yield return (Fact.Votes, silo, (replica.Group, replica.Id));
            }
        }

        foreach (var silo in running.Where(static silo => silo.Local.IsOpen))
        {
            yield return (Fact.Open, silo.Local.Opened, null);
            if (!silo.Local.Opened.Survey.HasFindings && silo.Local.GetHealth().Waits is null)
            {
                yield return (Fact.Unsurveyed, silo.Local.Opened, null);
            }
        }

        foreach (var machine in cluster.Machines.Where(static one => !one.IsRunning || one.Disk.IsFull))
        {
            yield return (machine.IsRunning ? Fact.Full : Fact.Down, machine, null);
        }

        var present = running
            .SelectMany(static silo => silo.Replicas.Where(static one => one.Fault is null))
            .Select(static one => (one.Group, one.Id))
            .ToHashSet();
        foreach (var placement in SettledGroups())
        {
            if (KeyOf(placement) is { } key)
            {
                yield return (Fact.Placed, key, null);
            }

            // A voter has stopped, or is gone with its directory, while its silo runs.
            foreach (var one in placement.Replicas.Where(one => running.Any(silo => silo.Name == one.Silo)))
            {
                if ((placement.Group, one.Replica) is var id && _voters.Contains(id) && !present.Contains(id))
                {
                    yield return (Fact.Lacks, id, null);
                }
            }
        }
    }

    private IEnumerable<GroupPlacement> SettledGroups() =>
        cluster.Catalog is { } catalog
            ? CatalogGroups.Placements(catalog).Where(one => !catalog.IsUnfinished(one.Group))
            : [];

    private GroupPlacement[] SteadyGroups(TimeSpan span) =>
        [.. SettledGroups().Where(one => KeyOf(one) is { } key && Lasts(Fact.Placed, key, span: span))];

    private void Judge(SimSilo judge, SimSilo[] steady)
    {
        // A silo that empties its damaged directory forgets its surveys, as in a restart.
        if (!Lasts(Fact.Open, judge.Local.Opened))
        {
            return;
        }

        if (Lasts(Fact.Unsurveyed, judge.Local.Opened))
        {
            _world.Fail($"{judge.Name} waits for nothing, and its first survey does not end");
        }

        var health = judge.Local.Judge(judge.Local.Opened.Survey.Judge());
        var known = Array.FindAll(steady, silo =>
            silo == judge || (Lasts(Fact.Reliable, cluster.Network) && IsKnownToRun(judge, silo, steady))
        );

        // A silo that is cut off keeps an old catalog.
        var groups = Array.FindAll(SteadyGroups(Notice), one =>
            judge.Local.Opened.Catalog.Current?.PlacementOf(one.Group) is { } own && KeyOf(own) == KeyOf(one)
        );

        // Before its first survey has ended, a silo's health check and gauge say that it does not know.
        var saysHealthy = health is { Waits: null, Findings.Count: 0 } && judge.Local.Opened.Survey.HasFindings;
        var wrong = (saysHealthy ? WhyNotHealthy(judge, groups, steady) : null)
            ?? known
                .Where(silo => health.Findings.Any(one => one.Silo == silo.Name && ForDownSilos.Contains(one.Kind)))
                .Select(static silo => $"{silo.Name} runs, and is within its reach")
                .FirstOrDefault()
            ?? groups
                .Where(one => health.Cluster.WithoutMajority.Contains(one.Group) && HasMajority(one, known))
                .Where(_ => health.Findings.Any(static one => Recoveries.Contains(one.Kind)))
                .Select(static one => $"a majority of {one.Group} runs, and is within its reach")
                .FirstOrDefault();
        _world.Count(health.Findings.Count == 0 ? RarePaths.HealthyJudged : RarePaths.FindingJudged);
        if (wrong is not null)
        {
            _world.Fail($"{judge.Name} is wrong, because {wrong}. It says: {health.Advise()}");
        }
    }

    // A silo asks only four intermediaries, so it is sure to find one only if there are not many silos to choose from.
    // It asks none whose channel is silent, and one that takes the judge for dead drops its channel to it.
    private bool IsKnownToRun(SimSilo judge, SimSilo silo, SimSilo[] steady) =>
        Lasts(Fact.Reaches, judge, silo)
        || (
            Lasts(Fact.Cut, judge, silo)
            && cluster.Living.Count() <= 6
            && steady
                .Where(intermediary => StatusOf(intermediary, judge) is not SiloStatus.Dead)
                .Any(intermediary =>
                    Lasts(Fact.Reaches, judge, intermediary) && Lasts(Fact.Reaches, intermediary, silo)
                )
        );

    private bool HasMajority(GroupPlacement placement, SimSilo[] known) =>
        placement.Replicas.Count(one => known.Any(silo => Lasts(Fact.Votes, silo, (placement.Group, one.Replica))))
        > placement.Replicas.Length / 2;

    // A silo that is cut off may not know that it was declared dead. It then counts only while it has replicas.
    private string? WhyNotHealthy(SimSilo judge, GroupPlacement[] groups, SimSilo[] steady) =>
        groups
            .SelectMany(static one => one.Replicas)
            .Select(one => cluster[one.Silo])
            .Where(machine => Lasts(Fact.Down, machine) || Lasts(Fact.Full, machine))
            .Select(static machine => $"{machine.Name} has replicas, and is down or its disk is full")
            .Concat(
                from one in steady
                from other in steady
                where Lasts(Fact.Cut, one, other) && IsBound(one) && IsBound(other)
                where Lasts(Fact.Cut, other, one) || groups.Any(placed => placed.IsOn(one.Name))
                select $"{one.Name} does not reach {other.Name}"
            )
            .Concat(
                steady
                    .Where(silo => IsBound(silo) && service.KeepsFailing(silo, Notice))
                    .Where(silo => StatusOf(judge, silo) is not SiloStatus.Dead || HasReplicas(silo))
                    .Select(static silo => $"all calls on {silo.Name} keep failing")
            )
            .FirstOrDefault();

    private bool HasReplicas(SimSilo silo) =>
        SettledGroups().Any(placed => placed.Staying().Any(one => one.Silo == silo.Name));

    private bool IsBound(SimSilo silo) =>
        cluster.Active.All(any => any.Local.Opened.Catalog.Current?.BindingOf(silo.Name) is { IsRetired: false });

    // This answer is not cached, so it is held to all that was so during the whole call.
    private async Task AskCanStopAsync(SimSilo judge, SimSilo silo)
    {
        var began = _world.Now;
        var call = judge.Process.CallAsync(() => judge.Local.Management.Plans.CheckAsync(silo.Name, false, default));
        if (await Outcomes.OfAsync(call) is not Outcome.Done || !(await call).IsSafe || !cluster.Present.Any())
        {
            return;
        }

        // A replica may have come back since the last look.
        var holding = FindFacts().ToHashSet();
        _since = _since.Where(one => holding.Contains(one.Key)).ToDictionary();
        var span = _world.Now - began + (2 * Interval);
        foreach (var placement in SteadyGroups(span).Where(one => one.IsOn(silo.Name)))
        {
            var left = placement
                .Replicas.Where(one => !Lasts(Fact.Lacks, (placement.Group, one.Replica), span: span))
                .Select(one => cluster[one.Silo])
                .Count(one =>
                    one != silo.Machine && !Lasts(Fact.Down, one, span: span) && !Lasts(Fact.Full, one, span: span)
                );
            _world.Count(RarePaths.StopJudged);
            if (left <= placement.Replicas.Length / 2)
            {
                _world.Fail(
                    $"{judge.Name} lets {silo.Name} stop, although {placement.Group} could not write without it"
                );
            }
        }
    }
}
