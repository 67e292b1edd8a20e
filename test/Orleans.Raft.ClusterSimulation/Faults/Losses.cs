namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Faults that destroy what one silo has stored. The cluster must repair them without an operator, as long as a majority
/// of each group survives. So each waits until all groups have three intact replicas again.
/// </summary>
internal sealed class Losses(SimCluster cluster)
{
    // A row that no feature reads, so only an audit finds it.
    private static readonly byte[] WrongKey = StateKeys.OfUser([0, 200]);

    private readonly World _world = cluster.World;
    private (SimMachine Machine, DiskContent Content)? _copy;
    private bool _isRedundant;

    public bool HasCopy => _copy is not null;

    /// <summary>Gives one replica a row that the others lack.</summary>
    public static Task AddWrongRowAsync(SimSilo silo, RaftGroupId group)
    {
        silo.Machine.Cluster.Note(Fault.WrongRow, silo.Name);
        return silo.Process.CallAsync(() => PutWrongRowAsync(silo, silo.Local.Opened.Groups.ReplicaOf(group)!));
    }

    /// <summary>Notes whether the last loss has been repaired.</summary>
    public void Observe() =>
        _isRedundant =
            _isRedundant
            || (
                Health.WhyNotWhole(cluster) is null
                && CatalogGroups.Placements(cluster.Catalog!).All(static placement => placement.Replicas.Length >= 3)
                && !cluster.Living.Any(static silo =>
                    silo.Replicas.Any(replica =>
                        silo.Machine.Disk.States!.Get(replica.Generation, WrongKey) is not null
                    )
                )
            );

    /// <summary>Completes when the fault has ended. Null if it is of another kind.</summary>
    public Task? Begin(Fault kind)
    {
        var machine = _world.Random.Pick(cluster.Present)!;
        if (kind is Fault.RollBack)
        {
            _world.Tell($"the volume of {machine.Name} is copied");
            _copy = (machine, machine.Disk.Content.Copy());
            return Task.CompletedTask;
        }

        return kind is Fault.Wipe or Fault.LostSilo or Fault.DamagedFile or Fault.WrongRow
            ? LoseAsync(kind, machine)
            : null;
    }

    /// <summary>
    /// Restores the copy of a volume. Other silos recognize a copy only if they have seen the original since, so there
    /// must be no other fault meanwhile (docs/safety/history.md#restored-copies).
    /// </summary>
    public async Task RollBackAsync()
    {
        ((var machine, var content), _copy) = (_copy!.Value, null);
        await _world.WaitAsync(Seconds(8));
        _isRedundant = false;
        Observe();
        if (_isRedundant && !machine.IsGone && content.Id == machine.Disk.Content.Id)
        {
            _isRedundant = false;
            machine.StartFrom(content);
            await _world.WaitAsync(Seconds(8) + cluster.Mix.SettleTime);
            if (machine.Silo!.Local.Opened.Progress.Refusal is not null)
            {
                // The cluster rejects a copy from before the last start, and leaves it to an operator to empty it.
                _world.Tell($"{machine.Name} is rejected, and its directory is emptied");
                machine.Kill();
                machine.Disk.Wipe();
                machine.Start();
            }
        }
    }

    private async Task LoseAsync(Fault kind, SimMachine machine)
    {
        if (!_isRedundant)
        {
            return;
        }

        _isRedundant = false;
        cluster.Note(kind, machine.Name);
        if (kind is Fault.WrongRow)
        {
            var silo = machine.Silo!;
            await Outcomes.OfAsync(silo.Process.CallAsync(() => AddWrongRowAsync(silo)));

            // Until the row was written, the cluster looked repaired.
            _isRedundant = false;
        }
        else if (kind is Fault.DamagedFile)
        {
            machine.Disk.Content.IsDamaged = true;
        }
        else
        {
            machine.Kill();
            machine.Disk.Wipe();
            machine.IsGone = kind is Fault.LostSilo;
            await _world.WaitAsync(_world.Random.Between(Seconds(1), Seconds(30)));
            (kind is Fault.LostSilo ? cluster.AddMachine() : machine).Start();
        }
    }

    private Task AddWrongRowAsync(SimSilo silo) =>
        _world.Random.Pick(silo.Replicas.Where(static one => one.Rows is not null && one.HasApplied(1))) is { } replica
            ? PutWrongRowAsync(silo, replica)
            : Task.CompletedTask;

    private static Task PutWrongRowAsync(SimSilo silo, Replica replica)
    {
        silo.Machine.World.Tell($"{replica.Group} gets a wrong row");
        var batch = new StateBatch(silo.Machine.Disk.States!, replica.Generation);
        batch.Put(WrongKey, [1]);
        return silo.Machine.Disk.States!.WriteAsync(batch).AsTask();
    }
}
