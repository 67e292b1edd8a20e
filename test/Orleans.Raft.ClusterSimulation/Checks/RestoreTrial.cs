using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Metadata;
using Orleans.Storage;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Restores a backup into a new cluster, with the mishaps of docs/safety/backups.md#restoring: a damaged copy is
/// tried first, grains read too early, an import writes a state of the backup, and a silo crashes.
/// </summary>
internal sealed class RestoreTrial(SimCluster cluster, RaftBackup backup, List<RaftStateRecord> notes)
{
    private readonly World _world = cluster.World;

    public async Task RunAsync()
    {
        await Health.AwaitAsync(cluster);
        await (_world.Random.Percent(30) ? TryDamagedCopyAsync() : Task.CompletedTask);
        cluster.Sink.Delay = _world.Random.Percent(50) ? (_, _) => ImportStrayAsync() : null;
        var crashing = cluster.Mix.Has(Fault.Crash) && _world.Random.Percent(50) ? CrashAsync() : Task.CompletedTask;
        var restoring = RestoreAsync();
        while (!restoring.IsCompleted && _world.Random.Pick(notes) is { } note)
        {
            await ReadEarlyAsync(note);
            await _world.WaitAsync(_world.Random.Between(Millis(10), Millis(320)));
        }

        await Task.WhenAll(restoring, crashing);
        await Health.AwaitAsync(cluster);
    }

    private static RestoreStage? StageOn(SimSilo silo) =>
        silo.Services.GetRequiredService<BackupMetadataStore>().Known.Restore?.Stage;

    // An operator repeats a restore that a crash has interrupted.
    private Task RestoreAsync() =>
        _world.UntilAsync($"the backup {backup.Name} is not restored", Health.Limit, async () =>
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
                        : silo.Services.GetRequiredService<IRaftBackups>().RestoreAsync(backup.Name)
                );
            });
            return await Outcomes.OfAsync(restoring) is Outcome.Done
                ? null
                : $"{restoring.Exception?.InnerException?.Message}";
        });

    private async Task TryDamagedCopyAsync()
    {
        var copy = cluster.Sink.CopyOf(backup.Name);
        copy.Damage(backup.Name, _world.Random.Pick(backup.Parts)!.File);
        var restoring = cluster.CallAsync(silo =>
            silo.Services.GetRequiredService<IRaftBackups>().RestoreAsync(backup.Name, copy)
        );
        await Task.WhenAny(restoring);
        if (restoring.IsCompletedSuccessfully || cluster.Active.Any(static silo => StageOn(silo) is not null))
        {
            throw new ViolationException($"the restore of a damaged copy of {backup.Name} has changed the cluster");
        }

        if (restoring.Exception?.InnerException is InvalidDataException)
        {
            _world.Count(RarePaths.DamagedBackupRejected);
        }
    }

    private async Task ReadEarlyAsync(RaftStateRecord note)
    {
        var state = new GrainState<Note>(new Note());
        var outcome = await Outcomes.OfAsync(
            cluster.CallAsync(silo =>
                silo.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage)
                    .ReadStateAsync(note.StateName, note.GrainId, state)
            )
        );
        if (outcome is Outcome.Done && state.State!.Text.TrimEnd() != StateWorkload.ValueOf(note))
        {
            throw new ViolationException(
                $"during a restore, {note.GrainId} has read a state that the backup does not have"
            );
        }
    }

    // Runs in the restoring silo, before it reads a file. Unlike the writes of grains, imports are not rejected.
    private async Task ImportStrayAsync()
    {
        var silo = cluster[_world.Running.Name].Silo!;
        if (StageOn(silo) is RestoreStage.Writing && _world.Random.Pick(notes) is { } note)
        {
            cluster.Sink.Delay = null;
            _world.Count(RarePaths.StrayImported);
            RaftStateRecord[] stray =
            [
                new(note.GrainId, note.StateName, note.SerializerId, _world.Random.Pick(notes)!.Payload),
            ];
            await Outcomes.OfAsync(
                silo.Services.GetRequiredKeyedService<IRaftStorageCatalog>(SiloServices.Storage)
                    .ImportAsync(stray.ToAsyncEnumerable())
            );
        }
    }

    private async Task CrashAsync()
    {
        await _world.WaitAsync(_world.Random.Between(Millis(100), Millis(800)));
        await new PassingFaults(cluster).Begin(Fault.Crash)!;
    }
}
