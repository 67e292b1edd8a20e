namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Begins the mix's faults at random times, so that they overlap. Half of them wait for a step of a split or a backup,
/// which lasts only milliseconds and would otherwise hardly be hit.
/// </summary>
internal sealed class FaultSchedule(SimCluster cluster, Load load)
{
    private readonly World _world = cluster.World;
    private readonly PassingFaults _passing = new(cluster);
    private readonly Losses _losses = new(cluster);
    private readonly Operator _operator = new(cluster);
    private readonly List<Task> _begun = [];

    /// <summary>Completes when the last fault has ended.</summary>
    public async Task RunAsync()
    {
        var (mix, random) = (cluster.Mix, _world.Random);
        var kinds = Enum.GetValues<Fault>()
            .Where(mix.Has)
            .SelectMany(static kind => Enumerable.Repeat(kind, WeightOf(kind)))
            .ToArray();
        for (var end = _world.Now + mix.Duration; _world.Now < end; )
        {
            _losses.Observe();
            var pause = _world.WaitAsync(mix.FaultPause * random.NextDouble());
            await (random.Percent(50) ? pause : Task.WhenAny(pause, load.NextStep));
            load.Rush();
            await _world.WaitAsync(random.Between(Millis(1), Millis(256)));
            await BeginAsync(random.Pick(kinds));
        }

        await EndAsync();
    }

    /// <summary>Begins a fault. One that must not overlap with others also ends before this completes.</summary>
    public async Task BeginAsync(Fault kind)
    {
        if (kind is Fault.RollBack && _losses.HasCopy)
        {
            await EndAsync();
            await _losses.RollBackAsync();
        }
        else if (kind is not Fault.None)
        {
            _begun.Add(_world.WatchAsync(() => _passing.Begin(kind) ?? _losses.Begin(kind) ?? _operator.Begin(kind)));
        }
    }

    // Those without a weight are properties of the whole run.
    private static int WeightOf(Fault kind) =>
        kind switch
        {
            Fault.None or Fault.LateMembership or Fault.CancelledCalls or Fault.LostMajority => 0,
            Fault.Upgrade => 6,
            Fault.Crash or Fault.Split or Fault.Backup => 4,
            Fault.PowerCut or Fault.Join => 1,
            _ => 2,
        };

    private Task EndAsync() =>
        _world.UntilAsync("the faults do not end", Seconds(300), () =>
            _begun.TrueForAll(static fault => fault.IsCompleted)
                ? null
                : "a shutdown or an operator's request still waits"
        );
}
