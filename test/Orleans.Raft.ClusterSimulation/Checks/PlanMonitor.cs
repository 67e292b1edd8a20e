namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Checks each step of the autopilot against what the silos were really doing when it was planned
/// (docs/safety/history.md#autopilot). The planner may have asked a silo at any time during its last round, so a step
/// is wrong only if it was wrong during all of that round.
/// </summary>
internal sealed class PlanMonitor(SimCluster cluster)
{
    private static readonly TimeSpan LongestRound = Seconds(3);
    private static readonly TimeSpan Memory = Seconds(30);

    private readonly Queue<Sample> _samples = new();
    private readonly Dictionary<SimSilo, DateTimeOffset> _started = [];
    private readonly HashSet<(DateTimeOffset, string, RaftGroupId?)> _judged = [];

    /// <summary>The time between two samples of the silos.</summary>
    public TimeSpan Interval { get; init; } = Millis(100);

    /// <summary>Watches until the cluster is destroyed.</summary>
    public async Task RunAsync()
    {
        // Only the planner's clock tells when a step was planned.
        for (
            var version = 0L;
            cluster.Present.Any() && !cluster.Mix.Has(Fault.WrongClocks);
            await cluster.World.WaitAsync(Interval)
        )
        {
            var catalog = TakeSample().Catalog;
            foreach (var step in catalog.Version > version ? catalog.Events : [])
            {
                if (_judged.Add((step.Time, step.Reason, step.Change?.Group)))
                {
                    Judge(step, catalog);
                }
            }

            version = catalog.Version;
        }
    }

    private static string[] StayingIn(Catalog catalog, RaftGroupId group) =>
        [.. (catalog.PlacementOf(group)?.Staying() ?? []).Select(static one => one.Silo)];

    private static string? WhyNotLost(string name, Sample[] round) =>
        round[0].SiloOf(name) is { } silo
        && round
            .SelectMany(static one => one.Views)
            .All(view => view.Members.GetValueOrDefault(silo.SiloAddress)?.Status is SiloStatus.Active)
            ? "membership has shown it as active on all silos"
            : null;

    private static string? WhyVoteNeeded(PlacementChange change, Sample[] round, Catalog after) =>
        ((Catalog[])[round[^1].Catalog, after]).All(catalog =>
            StayingIn(catalog, change.Group).Except(change.Add).Except(change.Leave).ToArray() is var others
            && others.Count(name => round.Any(one => one.SiloOf(name) is not null)) <= (others.Length + 1) / 2
        )
            ? "the other running replicas are no majority"
            : null;

    private Sample TakeSample()
    {
        var (now, living) = (cluster.World.Outside.Clock.GetUtcNow(), cluster.Living.ToArray());
        var sample = new Sample(
            now,
            cluster.Catalog!,
            living,
            Array.ConvertAll(living, static silo => silo.Membership.CurrentSnapshot),
            living.Any(static silo => silo.Process.IsPaused)
        );
        Array.ForEach(living, silo => _started.TryAdd(silo, _samples.Count == 0 ? default : now - Interval));
        _samples.Enqueue(sample);
        if (now - _samples.Peek().Time > Memory)
        {
            _samples.Dequeue();
        }

        return sample;
    }

    private void Judge(PlanEvent step, Catalog after)
    {
        var round = _samples.Where(one => one.Time > step.Time - LongestRound && one.Time <= step.Time).ToArray();

        // A pause can stretch a round to any length.
        if (round.Length < LongestRound / Interval || round.Any(static one => one.HasPause))
        {
            return;
        }

        // Membership may have given a silo up between the round's last sample and the step.
        var next = _samples.Where(one => one.Time > step.Time).Take(1);
        cluster.World.Count(RarePaths.Of(step.Kind));
        var objection = step switch
        {
            { Kind: StepKind.Death } when step.Reason.Contains("(it does not answer)") => WhyNotLost(
                step.Silo,
                [.. round, .. next]
            ),
            { Kind: StepKind.Repair or StepKind.Drain or StepKind.Relieve, Change: { Add: [] } change } => WhyNotSpare(
                change,
                round[^1].Catalog,
                after
            ),
            { Kind: StepKind.Rebuild, Change: { Leave: [_] } change } => WhyVoteNeeded(change, round, after),
            { Kind: StepKind.Balance or StepKind.Spread or StepKind.Shrink } => WhyNotSteady(round, after),
            _ => null,
        };
        if (objection is not null)
        {
            cluster.World.Fail($"the autopilot has taken a step although {objection}: {step}");
        }
    }

    private string? WhyNotSpare(PlacementChange change, params Catalog[] catalogs) =>
        catalogs.Max(catalog => StayingIn(catalog, change.Group).Except(change.Leave).Count()) is var left
        && left < cluster.Mix.Factor
            ? $"it leaves {left} of {cluster.Mix.Factor} replicas"
            : null;

    private string? WhyNotSteady(Sample[] round, Catalog after)
    {
        return Occupied(round[^1].Catalog)
            .Intersect(Occupied(after))
            .Where(name =>
                round.All(one =>
                    one.SiloOf(name) is not { } silo || one.Time + Interval - _started[silo] < cluster.Mix.SettleTime
                )
            )
            .Select(static name => $"{name} is down or has only just started")
            .FirstOrDefault();

        static IEnumerable<string> Occupied(Catalog catalog) =>
            CatalogGroups
                .All(catalog)
                .SelectMany(group => StayingIn(catalog, group))
                .Where(name => catalog.BindingOf(name) is { IsDead: false });
    }

    private sealed record Sample(
        DateTimeOffset Time,
        Catalog Catalog,
        SimSilo[] Living,
        ClusterMembershipSnapshot[] Views,
        bool HasPause
    )
    {
        public SimSilo? SiloOf(string name) => Array.Find(Living, silo => silo.Name == name);
    }
}
