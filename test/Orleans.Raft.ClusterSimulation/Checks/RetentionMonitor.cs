using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Checks each deletion in the object store (docs/safety/backups.md#backup-retention). No operator deletes a backup,
/// so it is the work of the schedule, or of the run that writes the backup.
/// </summary>
internal sealed class RetentionMonitor
{
    private const string Foreign = "of-a-former-cluster";

    private readonly SimCluster _cluster;
    private readonly World _world;
    private readonly Dictionary<string, Written> _backups = [];

    public RetentionMonitor(SimCluster cluster)
    {
        (_cluster, _world) = (cluster, cluster.World);
        _cluster.Sink.Stored += OnStored;
        _cluster.Sink.Deleted += OnDeleted;
    }

    private BackupMetadata Notes => BackupMetadata.Parse(_cluster.Catalog!.BackupMetadata);

    /// <summary>Stores an old scheduled backup of the cluster that this one replaces.</summary>
    public Task AddForeignBackupAsync()
    {
        var foreign = new RaftBackup
        {
            Name = Foreign,
            Id = _world.Outside.NewGuid(),
            Cluster = _world.Outside.NewGuid(),
            IsScheduled = true,
        };
        return BackupManifest.WriteAsync(_cluster.Sink, foreign, BackupManifest.Complete, default);
    }

    private void OnStored(string name, string file)
    {
        if (file == BackupManifest.Incomplete && name != Foreign)
        {
            _backups.TryAdd(name, new(_cluster.Sink.ManifestOf(name, file), _cluster[_world.Running.Name].Silo!));
        }
    }

    private void OnDeleted(string name, string file)
    {
        if (file == ClusterLineageFile.File)
        {
            return;
        }

        var written = _backups.GetValueOrDefault(name);
        if (written is { IsUnderWay: true } && written.Writer.Process == _world.Running)
        {
            written.IsFinished = file == BackupManifest.Incomplete && IsComplete(name) && IsMember(written.Writer);
            written.IsPromised = written.IsFinished && (!written.Plan.IsScheduled || HasLease(written));
            written.LeaseAtEnd = Notes.Lease?.Run;
            return;
        }

        _world.Count(RarePaths.BackupExpired);
        var objection = written switch
        {
            null => "another cluster has taken it",
            { Plan.IsScheduled: false, IsFinished: true } => "an operator has taken it",
            { IsUnderWay: true } when (written.Plan.IsScheduled ? HasLease(written) : IsMember(written.Writer)) =>
                $"{written.Writer.Name} is writing it",
            { IsFinished: true } when Notes.Chain?.Last?.Base == IncrementName.BaseOf(name) =>
                "the current increments need it",
            { IsFinished: true } when file == BackupManifest.Complete && FindPromised(name) is { } mark =>
                $"the restore point {mark} needs it, and is within KeepIncrements",
            { IsFinished: true }
                when file == BackupManifest.Complete
                    && !_backups.Keys.Any(IsComplete)
                    && (written.IsPromised || HasLaterLease(written)) => "it is the only complete one",
            _ => null,
        };
        if (objection is not null)
        {
            _world.Fail($"{_world.Running.Name} deletes {file} of the backup {name}, although {objection}");
        }
    }

    private bool IsComplete(string name) => _cluster.Sink.Has(name, BackupManifest.Complete);

    // With late membership, a silo that has just joined is gone as far as the others know.
    private bool IsMember(SimSilo silo) =>
        !_cluster.Mix.Has(Fault.LateMembership)
        && _cluster.Membership.Table.Members[silo.SiloAddress].Status is SiloStatus.Active;

    // An increment of a former chain expires with that chain, even while it is being written.
    private bool HasLease(Written written) =>
        (written.Plan.Increment is null ? Notes.Lease : Notes.Chain?.Lease) is { } lease
        && written.Runs(lease.Run)
        && (written.Plan.Increment is null || written.Plan.Increment.Base == Notes.Chain?.Last?.Base);

    // The deleting silo got its claim after the backup was finished, so it cannot have listed it as incomplete.
    private bool HasLaterLease(Written written) =>
        Notes.Lease is { } lease
        && lease.Run != written.LeaseAtEnd
        && _cluster[_world.Running.Name].Silo!.Services.GetRequiredService<BackupContext>().Runs.ContainsKey(lease.Run);

    // A restore point of the same chain that is recent by the clock of the deleting silo.
    private string? FindPromised(string name) =>
        _backups.Keys.FirstOrDefault(mark =>
            _cluster.Mix.HasIncrements
            && !_cluster.Mix.Has(Fault.WrongClocks)
            && IncrementName.BaseOf(mark) == IncrementName.BaseOf(name)
            && _backups[mark].IsPromised
            && (mark == name || IsComplete(mark))
            && _world.Running.Time.GetUtcNow() - _cluster.Sink.ManifestOf(mark, BackupManifest.Complete).Time
                < _cluster.Mix.KeepIncrements
        );

    private sealed record Written(RaftBackup Plan, SimSilo Writer)
    {
        /// <summary>Whether it was completed by a silo that no other could take for dead.</summary>
        public bool IsFinished { get; set; }

        /// <summary>Whether it also had its claim then. Otherwise the successor may have listed it as incomplete.</summary>
        public bool IsPromised { get; set; }

        /// <summary>The run that had the schedule's claim when it was finished.</summary>
        public Guid? LeaseAtEnd { get; set; }

        public bool IsUnderWay => Writer.Process.IsAlive && Runs(Plan.Id);

        public bool Runs(Guid run) => Writer.Services.GetRequiredService<BackupContext>().Runs.ContainsKey(run);
    }
}
