namespace Orleans.Raft.ClusterSimulation;

/// <summary>Makes an operator's requests, without regard to what else is going on. A request may be rejected.</summary>
internal sealed class Operator(SimCluster cluster)
{
    private const int MostSilos = 9;
    private const int MostGroups = 24;

    private readonly World _world = cluster.World;

    /// <summary>Completes when the request is answered. It is about the preferred group, if that is possible.</summary>
    public Task Begin(Fault kind, RaftGroupId? preferred = null)
    {
        var groups = CatalogGroups.Placements(cluster.Catalog!).ToArray();
        var possible = Array.FindAll(groups, one => kind is not Fault.Split || CanSplit(one.Group));
        var placement = Array.Find(possible, one => one.Group == preferred) ?? _world.Random.Pick(possible)!;
        var (group, member) = (placement.Group, _world.Random.Pick(placement.Replicas)!.Silo);
        var other = _world
            .Random.Pick(cluster.Present.Where(one => one.HoldsReplicas && !placement.IsOn(one.Name)))
            ?.Name;
        return kind switch
        {
            Fault.Join when cluster.Present.Count() < MostSilos => JoinAsync(),
            Fault.Drain => DrainAsync(cluster[member]),
            Fault.Backup => AskAsync(kind, "all", static silo =>
                silo.Services.GetRequiredService<IRaftBackups>().CreateAsync()
            ),
            Fault.Split when groups.Length < MostGroups => AskAsync(kind, $"{group}", silo =>
                silo.Local.Opened.Splits.RequestAsync(group, default)
            ),
            Fault.Transfer => AskAsync(kind, $"{group} to {member}", silo =>
                silo.Local.Groups.Get(group).TransferLeadershipAsync(member, default)
            ),
            Fault.Move when other is not null => AskAsync(kind, $"{group} from {member} to {other}", silo =>
                silo.Local.Opened.Requests.PlaceAsync(new PlacementChange(group, [other], [member]), default)
            ),
            _ => Task.CompletedTask,
        };
    }

    /// <summary>Destroys silos, and recovers the groups that have lost their majority by that.</summary>
    public async Task LoseAsync(IEnumerable<SimMachine> machines)
    {
        foreach (var machine in machines)
        {
            cluster.Note(Fault.LostMajority, machine.Name);
            machine.Kill();
            machine.Disk.Wipe();

            // A group that has lost all its replicas is recovered on one of its silos, with an empty directory.
            machine.IsGone = cluster.Mix.Factor >= 3;
            (machine.IsGone ? cluster.AddMachine() : machine).Start();
        }

        await _world.UntilAsync("the groups are not recovered", Health.Limit, async () =>
        {
            await Outcomes.OfAsync(
                cluster.CallAsync(static async silo =>
                {
                    var recoveries = silo.Local.Management.Recoveries;
                    foreach (
                        var plan in (await recoveries.PlanAsync(default)).Where(static plan =>
                            plan.Confirmation is not null
                        )
                    )
                    {
                        await recoveries.RecoverAsync(plan.Group, plan.Confirmation!, default);
                    }

                    foreach (var emptied in EmptiedGroups.Of(await silo.Local.Opened.Control.ReadAsync(default)))
                    {
                        await recoveries.RecoverAsync(emptied, EmptiedGroups.ConfirmationOf(emptied), default);
                    }
                })
            );
            return Health.WhyNotWhole(cluster);
        });
    }

    private static bool CanSplit(RaftGroupId group) =>
        group != CatalogGroups.MetaId && !group.Name.StartsWith(FamilySettings.Streams, StringComparison.Ordinal);

    private Task JoinAsync()
    {
        var machine = cluster.AddMachine();
        cluster.Note(Fault.Join, machine.Name);
        machine.Start();
        return Task.CompletedTask;
    }

    // The silo is removed as soon as the cluster says that this is safe. If that takes long, it stays as a worker.
    private async Task DrainAsync(SimMachine machine)
    {
        var needed = Math.Max(3, Math.Max(cluster.Mix.Factor, cluster.Mix.Founders));
        if (
            machine.IsGone
            || !machine.HoldsReplicas
            || cluster.Present.Count(static one => one.HoldsReplicas) <= needed
        )
        {
            return;
        }

        cluster.Note(Fault.Drain, machine.Name);
        machine.HoldsReplicas = false;
        for (
            var end = _world.Now + Seconds(30);
            _world.Now < end && !machine.IsGone;
            await _world.WaitAsync(Seconds(1))
        )
        {
            var check = cluster.CallAsync(silo =>
                silo.Local.Management.Plans.CheckAsync(machine.Name, isForGood: true, default)
            );
            if (await Outcomes.OfAsync(check) is Outcome.Done && check.Result.IsSafe)
            {
                _world.Tell($"{machine.Name} is drained, and is removed");
                _world.Count(RarePaths.DrainedSiloRemoved);
                machine.IsGone = true;
                await machine.StopAsync();
            }
        }
    }

    private async Task AskAsync(Fault kind, string subject, Func<SimSilo, Task> request)
    {
        cluster.Note(kind, subject);
        var asking = cluster.CallAsync(request);
        _world.Tell(
            $"END {kind}: {subject}: {await Outcomes.OfAsync(asking)} {asking.Exception?.InnerException?.Message}"
        );
    }
}
