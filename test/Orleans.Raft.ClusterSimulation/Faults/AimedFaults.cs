using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Holds up a split or a backup between two of its steps, until something has happened that it does not expect. Faults
/// at random times would hardly ever begin and end at two such points.
/// </summary>
internal sealed class AimedFaults(SimCluster cluster, Load load, RowMonitor rows)
{
    // Bounds the cost of a run with many backups.
    private const int MostSplits = 3;

    private readonly World _world = cluster.World;
    private readonly List<Task> _begun = [];
    private TaskCompletionSource _sealing = new();
    private TaskCompletionSource _backupBegun = new();
    private int _splits;

    // Has written the first file of a backup, and has yet to read it back.
    private SimProcess? _beginner;

    private bool IsDue => _world.Random.Percent(cluster.Mix.AimedPercent);

    /// <summary>Is active until the other faults have ended.</summary>
    public async Task AccompanyAsync(Task faults)
    {
        rows.SplitStep += OnSplitStep;
        cluster.Asked += OnAsked;
        cluster.Sink.Delay = DelayAsync;
        await faults;
        rows.SplitStep -= OnSplitStep;
        cluster.Asked -= OnAsked;
        cluster.Sink.Delay = null;
        await _world.WaitAsync(Millis(1));
        await Task.WhenAll(_begun);
    }

    private void Begin(string path, Func<Task> fault) => _world.Outside.After(TimeSpan.Zero, () =>
        {
            _world.Count(path);
            _world.Tell($"BEGIN {path}");
            _begun.Add(_world.WatchAsync(fault));
        });

    private Task AwaitAsync(Task happening) => Task.WhenAny(happening, _world.WaitAsync(Seconds(8)));

    private void OnSplitStep(SplitProgress progress)
    {
        if (progress is { Stage: SplitStage.Sending, Round: > 0 })
        {
            _world.Outside.After(TimeSpan.Zero, () => Interlocked.Exchange(ref _sealing, new()).SetResult());
        }

        // The rollback of a volume must not overlap with a pause.
        if (progress is { Stage: SplitStage.Sending, Round: 0 } && !cluster.Mix.Has(Fault.RollBack) && IsDue)
        {
            var driver = _world.Running;
            Begin(RarePaths.DriverPaused, () => PauseDriverAsync(driver));
        }
    }

    // It continues while its successor is copying.
    private async Task PauseDriverAsync(SimProcess driver)
    {
        await _world.WaitAsync(load.CallTime * _world.Random.NextDouble() * 3);
        driver.Pause();
        await _world.WaitAsync(Millis(300));
        await AwaitAsync(load.NextStep);
        await _world.WaitAsync(load.CallTime * _world.Random.NextDouble() * 3);
        driver.Resume();
    }

    // The request that is being sent arrives late, so the silos take this step of the barrier at different times.
    private void OnAsked(PeerRequest request)
    {
        if (
            request.Barrier?.Step is BarrierRequest.Types.Step.Hold or BarrierRequest.Types.Step.Release
            && cluster.Network.DelayPercent == 0
            && IsDue
        )
        {
            cluster.Network.DelayPercent = 60;
            Begin(RarePaths.BarrierDelayed, async () =>
            {
                cluster.Network.DelayPercent = 0;
                await _world.WaitAsync(load.CallTime);
                await (_world.Random.Percent(50) ? LendLeadershipAsync() : Task.CompletedTask);
            });
        }
    }

    // Another replica leads a group for a few writes.
    private async Task LendLeadershipAsync()
    {
        var placement = _world.Random.Pick(
            CatalogGroups.Placements(cluster.Catalog!).Where(static one => one.Group.Name == SiloServices.Storage)
        )!;
        if (
            cluster.LeaderOf(placement.Group) is { } leader
            && _world.Random.Pick(placement.Replicas.Where(one => one.Silo != leader.Name)) is { } other
        )
        {
            foreach (var next in (string[])[other.Silo, leader.Name])
            {
                await Outcomes.OfAsync(
                    leader.Process.CallAsync(() =>
                        leader.Local.Groups.Get(placement.Group).TransferLeadershipAsync(next, default)
                    )
                );
                load.Rush();
                await _world.WaitAsync(5 * load.CallTime);
            }
        }
    }

    // Runs in the silo that uses the object store.
    private async Task DelayAsync(SinkAccess access, string file)
    {
        if (access is SinkAccess.List && IsDue && _world.Random.Percent(50))
        {
            Begin(RarePaths.LeaseLost, () => Outcomes.OfAsync(cluster.CallAsync(TakeLeaseAwayAsync)));
            await _world.Outside.CallAsync(() => AwaitAsync(_backupBegun.Task));
        }
        else if (access is SinkAccess.Write && file != BackupManifest.Incomplete)
        {
            _world.Outside.After(TimeSpan.Zero, () => Interlocked.Exchange(ref _backupBegun, new()).SetResult());
        }
        else if (access is SinkAccess.Write)
        {
            _beginner = _world.Running;
        }
        else if (file == BackupManifest.Incomplete && _beginner == _world.Running)
        {
            // This is the last access before the barrier.
            _beginner = null;
            await (
                access is SinkAccess.Read && cluster.Mix.Has(Fault.Split) && IsDue && _splits++ < MostSplits
                    ? AwaitSealAsync()
                    : Task.CompletedTask
            );
        }
    }

    private async Task AwaitSealAsync()
    {
        Begin(RarePaths.BackupMeetsSplit, () => new Operator(cluster).Begin(Fault.Split));
        await _world.Outside.CallAsync(() => AwaitAsync(_sealing.Task));
        await _world.WaitAsync(load.CallTime * _world.Random.NextDouble());
    }

    // Stands for a silo that is declared dead and does not learn of it: the others find that the claim is not being run.
    private Task TakeLeaseAwayAsync(SimSilo silo)
    {
        var ledger = silo.Services.GetRequiredService<BackupMetadataStore>();
        var (lease, run) = (ledger.Known.Lease, _world.Running.NewGuid());
        return ledger.ChangeAsync(
            notes =>
                lease is { Ended: null } && notes.Lease == lease
                    ? notes with
                    {
                        Lease = lease with { Run = run },
                    }
                    : notes,
            default
        );
    }
}
