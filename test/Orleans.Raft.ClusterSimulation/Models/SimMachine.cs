namespace Orleans.Raft.ClusterSimulation;

/// <summary>A silo's name, settings and disk, and the supervisor that starts its processes.</summary>
internal sealed class SimMachine
{
    public SimMachine(SimCluster cluster, int number)
    {
        (Cluster, Number) = (cluster, number);
        var initial = Mix.HasUnorderedNames ? $"{(char)World.Random.Next('a', 'z')}" : "";
        Name = initial + cluster.Prefix + $"{number}".PadLeft($"{Mix.Silos}".Length, '0');
        (Disk, FeatureLevel) = (
            new SimDisk(this),
            cluster.Machines.Select(static one => one.FeatureLevel).Append(Mix.FirstLevel).Max()
        );

        // Leases allow the rates of two clocks to differ by a fifth.
        ClockRate = Mix.Has(Fault.WrongClocks) && !Mix.HasSteadyClocks ? World.Random.Next(92, 109) / 100.0 : 1;
    }

    public SimCluster Cluster { get; }

    public World World => Cluster.World;

    public Mix Mix => Cluster.Mix;

    public int Number { get; }

    public string Name { get; }

    public string? Zone => Mix.Zones == 0 ? null : $"zone-{Math.Max(0, Number - Mix.ZoneSkew) % Mix.Zones}";

    public SimDisk Disk { get; }

    public double ClockRate { get; }

    /// <summary>The level of the release that the next start runs.</summary>
    public int FeatureLevel { get; set; }

    /// <summary>The option, which the silo reloads.</summary>
    public bool HoldsReplicas { get; set; } = true;

    /// <summary>False if nothing in its configuration says whether it holds replicas.</summary>
    public bool HasClaim { get; set; } = true;

    public bool HasPower { get; set; } = true;

    /// <summary>The processor time for reading a state's record, which a replica does for each command.</summary>
    public TimeSpan RecordCost { get; set; }

    /// <summary>Whether it has left the cluster, and never starts again.</summary>
    public bool IsGone { get; set; }

    /// <summary>The latest process, which may have ended.</summary>
    public SimSilo? Silo { get; private set; }

    public bool IsRunning => Silo is { Process.IsAlive: true };

    /// <summary>Starts a process, unless one is running.</summary>
    public void Start()
    {
        if (IsRunning || IsGone)
        {
            return;
        }

        World.Tell($"{Name} starts");
        var former = Silo;
        var silo = Silo = new SimSilo(this);
        HasPower = true;
        Cluster.Processes.Add(silo.SiloAddress, silo);
        silo.Process.After(Millis(1), () => World.Spawn(() => silo.StartAsync(former)));
    }

    /// <summary>Puts an earlier copy of the directory back, and starts on it.</summary>
    public void StartFrom(DiskContent copy)
    {
        Cluster.Note(Fault.RollBack, Name);
        Kill();
        Disk.Content = copy;
        Start();
    }

    /// <summary>Ends the process at once. Membership notices that later.</summary>
    public void Kill()
    {
        if (Silo is { Process.IsAlive: true } silo)
        {
            silo.Kill();
            Disk.Crash();
            World.Outside.After(World.Random.Between(Seconds(2), Seconds(30)), () =>
                Cluster.Membership.Set(silo, SiloStatus.Dead)
            );
        }
    }

    /// <summary>Shuts the silo down in order. One that is still starting is killed.</summary>
    public async Task StopAsync()
    {
        var silo = Silo;
        if (silo is { IsActive: true })
        {
            await Outcomes.OfAsync(silo.Process.CallAsync(silo.StopAsync));
            Cluster.Membership.Set(silo, SiloStatus.Dead);
        }

        if (silo == Silo)
        {
            Kill();
        }
    }

    /// <summary>A process exits of its own accord, and the supervisor starts another.</summary>
    public void Restart(SimSilo silo, string reason) => World.Outside.After(TimeSpan.Zero, () =>
        {
            if (silo.Process.IsAlive)
            {
                World.Tell($"{Name} exits: {reason}");
                Kill();
                World.Outside.After(World.Random.Between(Seconds(1), Seconds(4)), Start);
            }
        });
}
