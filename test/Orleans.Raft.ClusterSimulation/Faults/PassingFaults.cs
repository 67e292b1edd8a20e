namespace Orleans.Raft.ClusterSimulation;

/// <summary>Faults that end by themselves and destroy nothing that was synced. Any number of them may overlap.</summary>
internal sealed class PassingFaults(SimCluster cluster)
{
    private readonly World _world = cluster.World;
    private readonly Random _random = cluster.World.Random;
    private readonly SimNetwork _network = cluster.Network;
    private bool _isClockWrong;

    /// <summary>Completes when the fault has ended. Null if it is of another kind.</summary>
    public Task? Begin(Fault kind)
    {
        var machine = _random.Pick(cluster.Present)!;
        var (name, disk, percent) = (machine.Name, machine.Disk, _random.OneOf(2, 10, 40));
        return kind switch
        {
            Fault.Crash => CrashAsync(kind, machine),
            Fault.PowerCut => Task.WhenAll([.. cluster.Present.Select(one => CrashAsync(kind, one))]),
            Fault.Restart => RestartAsync(kind, machine),
            Fault.Upgrade => UpgradeAsync(),
            Fault.Pause => PauseAsync(machine.Silo!),
            Fault.Partition or Fault.OneWayPartition => PartitionAsync(kind, machine),
            Fault.LostMessages => ForAWhileAsync(kind, $"{percent}%", on => _network.LossPercent = on ? percent : 0),
            Fault.RepeatedMessages => ForAWhileAsync(kind, $"{percent}%", on =>
                _network.RepeatPercent = on ? percent : 0
            ),
            Fault.LateMessages => ForAWhileAsync(kind, $"{percent}%", on => _network.DelayPercent = on ? percent : 0),
            Fault.FailingSink => ForAWhileAsync(kind, $"{percent}%", on =>
                cluster.Sink.FailurePercent = on ? percent : 0
            ),
            Fault.SlowDisk => ForAWhileAsync(kind, name, on => disk.Slowness = on ? 5 * percent : 1),
            Fault.FullDisk => ForAWhileAsync(kind, name, on => (disk.IsFull, disk.LacksFiles) = (on, percent == 2)),
            Fault.HangingDisk => HangAsync(machine),
            Fault.WrongClocks when cluster.Mix.Has(Work.Expiry) => SetOneClockAsync(machine.Silo!),
            Fault.WrongClocks => SetClockAsync(machine.Silo!, Seconds(_random.OneOf(-3600, -20, 20, 3600))),
            _ => null,
        };
    }

    /// <summary>Restarts a silo of the earlier release with this one.</summary>
    public async Task UpgradeAsync()
    {
        if (_random.Pick(cluster.Present.Where(static one => one.FeatureLevel < FeatureLevels.Known)) is { } machine)
        {
            machine.FeatureLevel = FeatureLevels.Known;
            await RestartAsync(Fault.Upgrade, machine);
        }
    }

    private Task CrashAsync(Fault kind, SimMachine machine)
    {
        machine.HasPower = kind is Fault.Crash && _random.Percent(60);
        return ForAWhileAsync(kind, machine.Name, on => (on ? machine.Kill : (Action)machine.Start)());
    }

    private async Task RestartAsync(Fault kind, SimMachine machine)
    {
        cluster.Note(kind, machine.Name);
        await machine.StopAsync();
        await _world.WaitAsync(_random.Between(Millis(200), Seconds(4)));
        machine.Start();
    }

    private Task PauseAsync(SimSilo silo) =>
        EvictDuringAsync(
            silo,
            ForAWhileAsync(Fault.Pause, silo.Name, on => (on ? silo.Process.Pause : (Action)silo.Process.Resume)())
        );

    // Some silos may be on neither side, and reach both.
    private Task PartitionAsync(Fault kind, SimMachine machine)
    {
        var (share, bridges) = (_random.OneOf(0, 40), _random.OneOf(0, 0, 40));
        var one = cluster.Present.Where(any => any == machine || _random.Percent(share)).ToList();
        var other = cluster.Present.Except(one).Where(_ => !_random.Percent(bridges)).ToList();
        (one, other) = _random.Percent(50) ? (one, other) : (other, one);
        Func<SimMachine, SimMachine, bool> cut = (from, to) =>
            (one.Contains(from) && other.Contains(to))
            || (kind is Fault.Partition && one.Contains(to) && other.Contains(from));
        var lasting = ForAWhileAsync(kind, $"from {NamesOf(one)} to {NamesOf(other)}", on =>
        {
            _network.Cuts.Remove(cut);
            _network.Cuts.AddRange(on ? [cut] : []);
        });
        return EvictDuringAsync(machine.Silo!, lasting);

        static string NamesOf(List<SimMachine> side) => $"[{string.Join(' ', side.Select(static any => any.Name))}]";
    }

    // Orleans may declare a silo dead that still runs, which exits when it learns of that.
    private async Task EvictDuringAsync(SimSilo silo, Task fault)
    {
        if (
            await Task.WhenAny(fault, _world.WaitAsync(_random.Between(Seconds(4), Seconds(64)))) != fault
            && silo.IsActive
        )
        {
            cluster.Membership.Set(silo, SiloStatus.Dead);
            await _world.WaitAsync(Seconds(10));
        }

        await fault;
    }

    private Task HangAsync(SimMachine machine)
    {
        var span = NextSpan();
        cluster.Note(Fault.HangingDisk, $"{machine.Name}, for {span.TotalSeconds:f1} s");
        machine.Disk.HangsUntil = _world.Now + span;
        return _world.WaitAsync(span);
    }

    // Expiry tolerates only a minority of wrong clocks, so no poll may meet two.
    private async Task SetOneClockAsync(SimSilo silo)
    {
        if (!_isClockWrong)
        {
            _isClockWrong = true;
            await SetClockAsync(silo, _random.OneOf(-1, 1) * _random.OneOf(Seconds(20), TimeSpan.FromDays(365)));
            await _world.WaitAsync(Seconds(3));
            _isClockWrong = false;
        }
    }

    private Task SetClockAsync(SimSilo silo, TimeSpan error) =>
        ForAWhileAsync(Fault.WrongClocks, $"{silo.Name} by {error}", on =>
            silo.Process.Clock.Error = on ? error : default
        );

    private async Task ForAWhileAsync(Fault kind, string subject, Action<bool> turn)
    {
        var span = NextSpan();
        cluster.Note(kind, $"{subject}, for {span.TotalSeconds:f1} s");
        turn(true);
        await _world.WaitAsync(span);
        _world.Tell($"END {kind}: {subject}");
        turn(false);
    }

    private TimeSpan NextSpan() => _random.Between(Millis(400), Seconds(25));
}
