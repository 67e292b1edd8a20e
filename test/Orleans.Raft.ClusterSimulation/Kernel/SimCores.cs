namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// The cores of a process. Code runs in no time, so a scenario that is about processors charges a cost for some of it. The
/// scheduler that ran the code then needs a core for that long, and runs nothing else meanwhile.
/// </summary>
internal sealed class SimCores(World world, SimProcess process)
{
    private static readonly TimeSpan Interval = Seconds(2);

    private readonly Queue<(TimeSpan Cost, Action Then)> _waiting = new();
    private int _busy;
    private (TimeSpan Since, TimeSpan Used) _interval;
    private TimeSpan _changedAt;

    public int Count { get; set; } = 4;

    /// <summary>All that was charged.</summary>
    public TimeSpan Charged { get; private set; }

    /// <summary>The cores that were busy in the last interval, on average.</summary>
    public double Used
    {
        get => _busy == 0 && world.Now - _changedAt >= Interval ? 0 : field;
        private set;
    }

    public void Charge(TimeSpan cost) => Charged += cost;

    /// <summary>Waits for a core, and keeps it for a time.</summary>
    public void Occupy(TimeSpan cost, Action then)
    {
        _waiting.Enqueue((cost, then));
        Change(0);
    }

    private void Change(int busy)
    {
        _interval.Used += _busy * (world.Now - _changedAt);
        (_changedAt, _busy) = (world.Now, _busy + busy);
        if (world.Now - _interval.Since is var length && length >= Interval)
        {
            Used = _interval.Used / length;
            _interval = (world.Now, TimeSpan.Zero);
        }

        while (_busy < Count && _waiting.TryDequeue(out var next))
        {
            _busy++;
            process.After(next.Cost, () =>
            {
                Change(-1);
                next.Then();
            });
        }
    }
}
