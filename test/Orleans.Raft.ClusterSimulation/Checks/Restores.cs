using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Keeps the backups that a cluster completes, and restores some of them into new clusters of other sizes.</summary>
internal sealed class Restores
{
    private const int MostRestores = 2;

    private readonly SimCluster _source;
    private readonly World _world;
    private readonly Dictionary<string, TimeSpan> _begun = [];
    private readonly List<(string Name, SimSink Files, Moment Moment)> _complete = [];

    public Restores(SimCluster source)
    {
        (_source, _world) = (source, source.World);
        source.Sink.Stored += OnStored;
    }

    public async Task CheckAsync(IWorkload[] workloads)
    {
        foreach (var (name, files, moment) in _complete.OrderBy(_ => _world.Random.Next()).Take(MostRestores))
        {
            var silos = _world.Random.OneOf(1, 1, 3);
            var mix = _source.Mix with
            {
                Silos = silos,
                Founders = silos,
                Groups = _world.Random.OneOf(1, 2, 3),
                Work = _source.Mix.Work & ~Work.ScheduledBackups,
                FirstLevel = FeatureLevels.Known,
                WaitsForRestore = true,
            };
            _world.Tell($"the backup {name} is restored into {silos} new silos");
            var cluster = new SimCluster(_world, mix, files, prefix: "r");
            await RestoreAsync(cluster, name);
            foreach (var workload in workloads)
            {
                await workload.CheckRestoredAsync(cluster, moment);
            }

            _world.Count(RarePaths.BackupRestored);
            cluster.Destroy();
        }
    }

    private static RestoreStage? StageOn(SimSilo silo) =>
        silo.Services.GetRequiredService<BackupLedger>().Known.Restore?.Stage;

    private void OnStored(string backup, string file)
    {
        if (file == BackupManifest.Incomplete)
        {
            _begun[backup] = _world.Now;
        }
        else if (file == BackupManifest.Complete && _begun.TryGetValue(backup, out var began))
        {
            _complete.Add((backup, _source.Sink.CopyOf(backup), new Moment(backup, began, _world.Now)));
        }
    }

    // An operator repeats a restore that a crash has interrupted.
    private async Task RestoreAsync(SimCluster cluster, string name)
    {
        await Health.AwaitAsync(cluster);
        var crashing =
            cluster.Mix.Has(Fault.Crash) && _world.Random.Percent(50) ? CrashAsync(cluster) : Task.CompletedTask;
        await _world.UntilAsync($"the backup {name} is not restored", Health.Limit, async () =>
        {
            var restoring = cluster.CallAsync(async silo =>
            {
                if (StageOn(silo) is RestoreStage.Writing)
                {
                    _world.Count(RarePaths.RestoreResumed);
                }

                await (
                    StageOn(silo) is RestoreStage.Complete
                        ? Task.CompletedTask
                        : silo.Services.GetRequiredService<IRaftBackups>().RestoreAsync(name)
                );
            });
            return await Outcomes.OfAsync(restoring) is Outcome.Done
                ? null
                : $"{restoring.Exception?.InnerException?.Message}";
        });
        await crashing;
        await Health.AwaitAsync(cluster);
    }

    private async Task CrashAsync(SimCluster cluster)
    {
        await _world.WaitAsync(_world.Random.Between(Millis(100), Millis(800)));
        await new PassingFaults(cluster).Begin(Fault.Crash)!;
    }
}
