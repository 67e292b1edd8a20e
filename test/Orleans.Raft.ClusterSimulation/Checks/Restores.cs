using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Reads each backup that a cluster completes, and restores one of them into a new cluster of another size.</summary>
internal sealed class Restores
{
    private readonly SimCluster _source;
    private readonly World _world;
    private readonly Dictionary<string, (TimeSpan Time, SimProcess Writer)> _begun = [];

    // The other processes that have deleted files of a backup.
    private readonly Dictionary<string, HashSet<SimProcess>> _deleters = [];
    private readonly List<(string Name, SimSink Files, Moment Moment)> _complete = [];

    public Restores(SimCluster source)
    {
        (_source, _world) = (source, source.World);
        source.Sink.Stored += OnStored;
        source.Sink.Deleted += OnDeleted;
    }

    public async Task CheckAsync(IWorkload[] workloads)
    {
        foreach (var (place, (name, files, moment)) in _complete.OrderBy(_ => _world.Random.Next()).Index())
        {
            var backup = await files.CheckAsync(name, _source.Mix.GetKeys(), progress: null, default);
            var notes = await ReadMetadataAsync(backup, files);
            CheckLevel(backup);
            workloads.OfType<StateWorkload>().Single().CheckBackup(notes, moment);
            if (place > 0)
            {
                continue;
            }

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
            var rows = new RowMonitor(cluster);
            await new RestoreTrial(cluster, backup, notes).RunAsync();
            foreach (var workload in workloads)
            {
                await workload.CheckRestoredAsync(cluster, moment);
            }

            await rows.CheckOwnersAsync();
            _world.Count(backup.Increment is null ? RarePaths.BackupRestored : RarePaths.IncrementRestored);
            cluster.Destroy();
        }
    }

    private async Task<List<RaftStateRecord>> ReadMetadataAsync(RaftBackup backup, SimSink files)
    {
        var part = backup.Parts.Single(static one => one.Name == SiloServices.Storage);
        var chain = await BackupChain.ReadAsync(files, backup.Name, keys: null, progress: null, default);
        return await chain
            .ReadAsync(
                part,
                new PartReader(files, "", 0, progress: null),
                _source.Mix.GetKeys(),
                scratch: null,
                default
            )
            .Where(static one => one.StateName == StateWorkload.Name)
            .ToListAsync();
    }

    // A release of a lower level would restore queues that it cannot read (docs/safety/events.md#tokens).
    private static void CheckLevel(RaftBackup backup)
    {
        if (
            backup.Parts.Any(static part =>
                part is { Records: > 0, FeatureLevel: < FeatureLevels.RisingTokens }
                && part.Name.StartsWith(FamilySettings.Streams, StringComparison.Ordinal)
            )
        )
        {
            throw new ViolationException($"the backup {backup.Name} does not name the feature level of its queues");
        }
    }

    /// <summary>
    /// Requires that a backup that a deletion has overtaken does not stay listed as complete. Either its writer or the
    /// deleting silo removes the manifest, unless one of them ends first or the object store fails.
    /// </summary>
    public Task CheckOvertakenAsync() =>
        _world.UntilAsync("a backup without its parts does not leave the list", Seconds(60), () =>
            _deleters.Keys.FirstOrDefault(name =>
                !_source.Injected.HasFlag(Fault.FailingSink)
                && _source.Sink.Has(name, BackupManifest.Complete)
                && _begun.TryGetValue(name, out var began)
                && _deleters[name].Append(began.Writer).All(static process => process.IsAlive)
                && LacksPart(name)
            )
        );

    private bool LacksPart(string backup) =>
        _source
            .Sink.ManifestOf(backup, BackupManifest.Complete)
            .Parts.Any(part => !_source.Sink.Has(backup, part.File));

    // RetentionMonitor judges whether another silo may delete a backup. Its writer may still store the manifest then.
    private void OnDeleted(string backup, string file)
    {
        if (_begun.GetValueOrDefault(backup).Writer != _world.Running)
        {
            _deleters.TryAdd(backup, []);
            _deleters[backup].Add(_world.Running);
        }
    }

    private void OnStored(string backup, string file)
    {
        if (file == BackupManifest.Incomplete)
        {
            _begun.TryAdd(backup, (_world.Now, _world.Running));
        }
        else if (
            file == BackupManifest.Complete
            && _begun.TryGetValue(backup, out var began)
            && !(_deleters.ContainsKey(backup) && LacksPart(backup))
        )
        {
            _complete.Add((backup, _source.Sink.CopyOf(backup), new Moment(backup, began.Time, _world.Now)));
        }
    }
}
