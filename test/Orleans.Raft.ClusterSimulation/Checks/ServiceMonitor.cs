namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Checks that callers are served while silos are down or paused, as long as every group has a majority of working
/// replicas on the others. Single calls may fail, for example during an election. The calls for one key must not keep
/// failing. Times with a fault of the network or of a disk are not judged.
/// </summary>
internal sealed class ServiceMonitor(SimCluster cluster)
{
    private const int MostFailures = 2;

    private static readonly TimeSpan LongestOutage = Seconds(15);

    // By key: its calls that have failed in a row, since the majorities were last in doubt.
    private readonly Dictionary<string, (TimeSpan Since, int Count)> _failing = [];
    private readonly World _world = cluster.World;

    // By silo: when the first and the last of the calls ended that have failed since its last answer.
    private readonly Dictionary<SimSilo, (TimeSpan First, TimeSpan Last)> _unserved = [];
    private TimeSpan _doubted;

    public async Task RunAsync()
    {
        for (; cluster.Present.Any(); await _world.WaitAsync(Millis(200)))
        {
            if (!HasWellMajorities())
            {
                _doubted = _world.Now;
                _failing.Clear();
            }
        }
    }

    /// <summary>Whether all calls on a silo have failed for some time, up to now.</summary>
    public bool KeepsFailing(SimSilo silo, TimeSpan span) =>
        _unserved.TryGetValue(silo, out var failed)
        && failed.Last - failed.First >= span
        && _world.Now - failed.Last < Seconds(1);

    /// <summary>Judges a call that has just ended.</summary>
    public void OnEnded(string key, SimSilo silo, TimeSpan began, Task call)
    {
        // The others are answers, or have their cause in the caller.
        var error = call.Exception?.InnerException;
        if (error is RaftException or OutcomeUnknownException)
        {
            var isContinued = _unserved.TryGetValue(silo, out var before) && began - before.Last < Seconds(2);
            _unserved[silo] = (isContinued ? before.First : _world.Now, _world.Now);
        }
        else
        {
            _unserved.Remove(silo);
        }

        if (error is not (RaftException or OutcomeUnknownException) || error is RaftBusyException || !silo.IsActive)
        {
            _failing.Remove(key);
        }
        else if (began > _doubted && error.InnerException is not OperationCanceledException)
        {
            var (since, count) = _failing.GetValueOrDefault(key, (_world.Now, 0));
            _failing[key] = (since, ++count);
            if (count > MostFailures && _world.Now - since > LongestOutage)
            {
                _world.Fail(
                    $"all {count} calls for {key} since {since.TotalSeconds:f1} s have failed, although every group has "
                        + $"had a working majority: {error.Message}"
                );
            }
        }
    }

    private bool HasWellMajorities() =>
        cluster.Network is { Cuts: [], Lagging.Count: 0, WithoutBatches.Count: 0, LossPercent: 0, DelayPercent: 0 }
        && cluster.Present.All(one => one.Disk is { Slowness: 1, IsFull: false } && one.Disk.HangsUntil < _world.Now)
        && CatalogGroups
            .Placements(cluster.Catalog!)
            .All(placement =>
                IsMajority(placement, placement.Replicas)
                && IsMajority(placement, [.. placement.Replicas.Where(static one => !one.IsLeaving)])
            );

    private bool IsMajority(GroupPlacement placement, IReadOnlyCollection<PlacedReplica> replicas) =>
        2
            * replicas.Count(placed =>
                cluster[placed.Silo]
                    is { Silo: { IsActive: true, Process.IsPaused: false } silo, Disk.Content.IsDamaged: false }
                && silo.Local.Opened.Groups.ReplicaOf(placement.Group)
                    is { IsVoter: true, Fault: null, IsQuarantined: false } replica
                && replica.Id == placed.Replica
            )
        > replicas.Count;
}
