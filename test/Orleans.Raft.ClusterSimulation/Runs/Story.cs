namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// The course of a run. A cluster starts, and callers use it during the faults. Then it must heal without an operator.
/// Its data and the callers' histories are checked, and so are its backups, one of them by a restore.
/// </summary>
internal sealed class Story
{
    private static readonly TimeSpan LongestSplitUnderLoad = Seconds(30);

    // They sort before and after the names of the other families and states, or begin like one of them.
    private static readonly string[] Providers = ["states", "Default", "event", "z.states-2", new('p', 60)];
    private static readonly string[] StateNames = ["note", "Nöte", "i", "zz.note"];

    private readonly World _world;
    private readonly SimCluster _cluster;
    private readonly RowMonitor _rows;
    private readonly RetentionMonitor _retention;
    private readonly ServiceMonitor _service;
    private Load? _load;
    private TimeSpan? _faultsEnded;

    public Story(World world, Mix mix)
    {
        // The service id is hashed into the slot of each state.
        var number = world.Random.Next();
        mix = mix with { ServiceId = $"service-{number}" };
        SiloServices.Storage = Providers[number % Providers.Length];
        StateWorkload.Name = StateNames[number % StateNames.Length];
        world.LimitDivisor = world.Random.OneOf(1, 1, 8, 64, 256);
        world.Tell(
            $"{mix}, states {StateWorkload.Name} in {SiloServices.Storage}, with 1/{world.LimitDivisor} of the limits"
        );
        (_world, _cluster) = (world, new SimCluster(world, mix, new SimSink(world)));
        (_rows, _retention) = (new RowMonitor(_cluster), new RetentionMonitor(_cluster));
        (Increments, _service) = (new IncrementMonitor(_cluster), new ServiceMonitor(_cluster));
        _rows.SplitStep += OnSplitStep;
        _cluster.Asked += request => (request.Barrier is null ? null : _load)?.OnStep();
    }

    public SimCluster Cluster => _cluster;

    public IncrementMonitor Increments { get; }

    private bool CatalogSurvivesTwoLosses =>
        _cluster.Catalog!.PlacementOf(CatalogGroups.MetaId)!.Staying().Count() >= 5;

    /// <summary>Runs with the faults of the mix, at random times.</summary>
    public Task RunAsync() =>
        RunAsync(load =>
            new AimedFaults(_cluster, load, _rows).AccompanyAsync(new FaultSchedule(_cluster, load).RunAsync())
        );

    /// <summary>Runs with other faults, which are over when their task completes.</summary>
    public async Task RunAsync(Func<Load, Task> faults)
    {
        await _world.UntilAsync("the cluster does not start", Seconds(60), () =>
            _cluster.Active.Count() == _cluster.Mix.Silos
            && _cluster.Catalog?.FamilyOf(SiloServices.Storage) is not null
                ? null
                : "it has no groups"
        );
        _world.Spawn(new PlanMonitor(_cluster).RunAsync);
        _world.Spawn(_service.RunAsync);
        _world.Spawn(new HealthMonitor(_cluster, _service).RunAsync);
        await (_cluster.Mix.Has(Work.ScheduledBackups) ? _retention.AddForeignBackupAsync() : Task.CompletedTask);
        if (_cluster.Mix is { Founders: >= 5, FirstLevel: FeatureLevels.Known } && _cluster.Mix.Has(Fault.LostMajority))
        {
            await LoseMajorityAsync();
        }

        var (restores, workloads) = (new Restores(_cluster), StartCallers(round: "", isStrict: true));
        var writer = new SoleWriter(_cluster, _load!);
        writer.Start();
        new SplitMonitor(_cluster).Start();
        await faults(_load!);
        while (_cluster.Present.Any(static machine => machine.FeatureLevel < FeatureLevels.Known))
        {
            await new PassingFaults(_cluster).UpgradeAsync();
        }

        _world.Tell("the faults have ended");
        _faultsEnded = _world.Now;
        await Health.AwaitAsync(_cluster);
        await ZoneCheck.AwaitAsync(_cluster);
        _world.Tell("the cluster is healthy");
        if (_cluster.Mix.Has(Fault.Backup))
        {
            await _cluster.InsistAsync("no backup can be taken", static silo =>
                silo.Services.GetRequiredService<IRaftBackups>().CreateAsync()
            );
        }

        await (_cluster.Mix.HasIncrements ? Increments.AwaitProgressAsync() : Task.CompletedTask);
        await _load!.StopAsync();
        await writer.CheckAsync();
        foreach (var workload in workloads)
        {
            await workload.CheckAsync();
        }

        if (_cluster.Mix.HasChangeFeed)
        {
            FeedCheck.Run(
                _world,
                workloads.OfType<StateWorkload>().Single(),
                workloads.OfType<Bank>().Single().Changes
            );
        }

        await _rows.CheckOwnersAsync();
        await Health.CompareReplicasAsync(_cluster);
        await restores.CheckOvertakenAsync();
        _cluster.Destroy();
        await Increments.CompareAsync();
        await restores.CheckAsync(workloads);
    }

    // Callers can outrun pages of a few rows, and a split then waits until the load falls. Under
    // load it also rests after each page that it deletes, which adds up to many minutes with such pages.
    private void OnSplitStep(SplitProgress progress)
    {
        _load?.OnStep();
        if (
            _cluster.Mix.SplitPageBytes <= 512
            && progress.Stage is SplitStage.Sending or SplitStage.Receiving or SplitStage.Reclaiming
            && _world.Now - _faultsEnded > LongestSplitUnderLoad
        )
        {
            _world.Count(RarePaths.SplitOutrun);
            _load?.Lull();
        }
    }

    // A recovery may lose acknowledged writes, so the callers of this part have keys of their own, and their histories
    // are not judged. The rest of the run shows that the recovered groups keep all promises again.
    private async Task LoseMajorityAsync()
    {
        await Health.AwaitAsync(_cluster);
        if (!CatalogSurvivesTwoLosses || _cluster.Mix.Zones > 0)
        {
            // The catalog might lose its majority too, which only the offline recovery repairs.
            return;
        }

        var (workloads, person) = (StartCallers(round: "early-", isStrict: false), new Operator(_cluster));
        await _world.WaitAsync(Seconds(5));
        var placement = _world.Random.Pick(CatalogGroups.Placements(_cluster.Catalog!).Skip(1))!;
        if (_world.Random.Percent(50))
        {
            await person.Begin(Fault.Split, placement.Group);
            await Task.WhenAny(_load!.NextStep, _world.WaitAsync(Seconds(5)));
            await _world.WaitAsync(_world.Random.Between(Millis(1), Millis(500)));
        }

        // The survivor lags, and so lacks what was acknowledged.
        var machines = placement
            .Replicas.Select(one => _cluster[one.Silo])
            .OrderBy(_ => _world.Random.Next())
            .ToArray();
        _cluster.Note(Fault.Crash, machines[^1].Name);
        machines[^1].Kill();
        await _world.WaitAsync(_world.Random.Percent(30) ? _world.Random.Between(Millis(1), Seconds(2)) : Seconds(5));

        // If these callers stop now, the first writes of the recovered groups are judged too.
        await (_world.Random.Percent(50) && machines.Length > 2 ? _load!.StopAsync() : Task.CompletedTask);
        _rows.ComparesOwners = false;
        machines[^1].Start();
        _faultsEnded = _world.Now;

        // The autopilot may have counted the survivor as lost by now.
        await (CatalogSurvivesTwoLosses ? person.LoseAsync(machines.Take(2)) : Task.CompletedTask);
        await _load!.StopAsync();
        await Task.WhenAll(workloads.OfType<Bank>().Select(static bank => bank.SettleAsync()));
        await Health.AwaitAsync(_cluster);
        _rows.ComparesOwners = true;
        _faultsEnded = null;
    }

    private IWorkload[] StartCallers(string round, bool isStrict)
    {
        var (mix, load) = (_cluster.Mix, _load = new Load(_cluster));
        IWorkload?[] chosen =
        [
            new StateWorkload(_cluster, load, round, isStrict) { Service = _service },
            mix.Has(Work.Reminders) ? new ReminderWorkload(_cluster, load, round) : null,
            mix.Has(Work.Journals) ? new JournalWorkload(_cluster, load, round) : null,
            mix.Has(Work.Indexes) ? new IndexWorkload(_cluster, load, round, isStrict) : null,
            mix.HasUniqueNames ? new UniqueWorkload(_cluster, load, round, isStrict) : null,
            mix.HasTransactions ? new TransactionWorkload(_cluster, load) : null,
            mix.Has(Work.Expiry) && isStrict ? new ExpiryWorkload(_cluster, load) : null,
            mix.Has(Work.Bank) ? new Bank(_cluster, load, round, new Ledger(_world, mix, isStrict)) : null,
        ];
        IWorkload[] workloads = [.. chosen.OfType<IWorkload>()];
        Array.ForEach(workloads, static workload => workload.Start());
        return workloads;
    }
}
