namespace Orleans.Raft.ClusterSimulation;

/// <summary>Situations in which the autopilot must hold back. <see cref="PlanMonitor"/> judges the steps that it takes.</summary>
internal static class AutopilotScenarios
{
    private static readonly Mix Quiet = new() { CallPause = Seconds(30), SettleTime = TimeSpan.Zero };

    /// <summary>Four of seven silos are down for longer than <c>DeadAfter</c>, while the catalog has all its replicas.</summary>
    [Scenario(Seeds = 1)]
    public static Task MostSilosAway(World world) =>
        RunAsync(world, Quiet with { Silos = 7, Groups = 7, Factor = 1 }, async cluster =>
        {
            await world.UntilAsync("the replicas are not spread", Health.Limit, () =>
                cluster.Machines.Exists(static one => !one.Silo!.Replicas.Any())
                    ? "a silo has none"
                    : Health.WhyNotWhole(cluster)
            );
            var away = cluster.Machines.FindAll(one =>
                !cluster.Catalog!.PlacementOf(CatalogGroups.MetaId)!.IsOn(one.Name)
            );
            away.ForEach(static one => one.Kill());
            await world.WaitAsync(Seconds(5));
            var before = cluster.Catalog!.Events.Length;
            cluster.Living.First().Machine.HoldsReplicas = false;
            await world.WaitAsync(2 * cluster.Mix.DeadAfter);
            if (cluster.Catalog.Events.ElementAtOrDefault(before) is { } step)
            {
                throw new ViolationException($"the autopilot has taken a step without a majority of the silos: {step}");
            }

            away[0].Start();
            await world.WaitAsync(cluster.Mix.DeadAfter / 2);
            if (cluster.Catalog.Silos.FirstOrDefault(static silo => silo.IsDead) is { } lost)
            {
                throw new ViolationException($"time without a majority has counted towards the loss of {lost.Silo}");
            }

            away.ForEach(static one => one.Start());
        });

    /// <summary>The planner can't reach a silo that the others and membership see as running.</summary>
    [Scenario(Seeds = 1)]
    public static Task CutFromPlanner(World world) => CutOffAsync(world, hasIntermediary: true);

    /// <summary>No silo can bring the planner the report of a silo that membership sees as running.</summary>
    [Scenario(Seeds = 1)]
    public static Task CutFromAll(World world) => CutOffAsync(world, hasIntermediary: false);

    /// <summary>One of three silos is lost, and no other can take its replicas.</summary>
    [Scenario(Seeds = 1)]
    public static Task LossWithoutSpare(World world) => RunAsync(world, Quiet, async cluster =>
        {
            cluster.Machines[0].Kill();
            await AwaitStepAsync(cluster, StepKind.Death);
            await world.WaitAsync(Seconds(10));
            cluster.Machines[0].Start();
        });

    /// <summary>A silo joins groups that want five replicas, while one of their three is down and never returns.</summary>
    [Scenario(Seeds = 1)]
    public static Task JoinBeforeLoss(World world) => RunAsync(world, Quiet with { Factor = 5 }, async cluster =>
        {
            await AwaitStepAsync(cluster, StepKind.Factor);
            cluster.Machines[0].Kill();
            cluster.Machines[0].IsGone = true;
            await world.WaitAsync(Seconds(8));
            cluster.AddMachine().Start();
            await AwaitStepAsync(cluster, StepKind.Repair);
        });

    /// <summary>A silo joins while another one is being restarted.</summary>
    [Scenario(Seeds = 1)]
    public static Task JoinDuringRestart(World world) =>
        RunAsync(world, Quiet with { Groups = 9, Factor = 1 }, async cluster =>
        {
            await cluster.Machines[0].StopAsync();
            await world.WaitAsync(Seconds(4));
            cluster.AddMachine().Start();
            await world.WaitAsync(Seconds(10));
            cluster.Machines[0].Start();
            await AwaitStepAsync(cluster, StepKind.Balance);
        });

    /// <summary>An audit finds a wrong row. Before its silo has settled and can rebuild the replica, another silo crashes.</summary>
    [Scenario(Seeds = 1)]
    public static Task CrashBeforeRebuild(World world) =>
        RunAsync(
            world,
            Quiet with
            {
                Groups = 1,
                AuditInterval = Seconds(10),
                SettleTime = Seconds(60),
                DeadAfter = Seconds(600),
            },
            async cluster =>
            {
                await world.WaitAsync(cluster.Mix.SettleTime);
                var (group, damaged) = (new RaftGroupId(SiloServices.Storage, 0), cluster.Machines[0]);
                await damaged.StopAsync();
                damaged.Start();
                await Health.AwaitAsync(cluster);
                await Losses.AddWrongRowAsync(damaged.Silo!, group);
                await AwaitStepAsync(cluster, StepKind.Damage);
                var other = cluster.Machines.Skip(1).First(one => one.Silo != cluster.LeaderOf(group));
                other.Kill();
                await world.WaitAsync(cluster.Mix.SettleTime + Seconds(10));
                other.Start();
                await AwaitStepAsync(cluster, StepKind.Rebuild);
            }
        );

    /// <summary>A release adds reminders, while a worker is down that has not yet declared that it holds no replicas.</summary>
    [Scenario(Seeds = 1)]
    public static Task FamilyBesideWorker(World world)
    {
        var hasReminders = false;
        var mix = Quiet with
        {
            ConfigureMore = silo =>
                _ = hasReminders ? silo.UseRaftReminderService(static reminders => reminders.Groups = 2) : silo,
        };
        return RunAsync(world, mix, async cluster =>
        {
            var worker = cluster.AddMachine();
            worker.HoldsReplicas = false;
            worker.Start();
            for (
                var end = world.Now + Seconds(10);
                cluster.Catalog!.BindingOf(worker.Name) is null && world.Now < end;

            )
            {
                await world.WaitAsync(Millis(0.5));
            }

            worker.Kill();
            hasReminders = true;
            foreach (var holder in cluster.Machines.Except([worker]))
            {
                await holder.StopAsync();
                holder.Start();
            }

            await world.UntilAsync("the reminders get no groups", Health.Limit, () =>
                cluster.Catalog!.Families.Length > 1 ? null : "the catalog lacks them"
            );
            if (cluster.Catalog!.Families.Any(family => family.Silos.Contains(worker.Name)))
            {
                throw new ViolationException($"a family was created on the worker {worker.Name}");
            }

            worker.Start();
        });
    }

    private static Task CutOffAsync(World world, bool hasIntermediary) => RunAsync(world, Quiet, async cluster =>
        {
            await world.WaitAsync(Seconds(10));
            var planner = cluster.LeaderOf(CatalogGroups.MetaId)!.Machine;
            var other = cluster.Machines.First(one => one != planner);
            cluster.Network.Cuts.Add((from, to) => IsCut(from, to) || IsCut(to, from));
            await world.WaitAsync(2 * cluster.Mix.DeadAfter);
            if (cluster.Catalog!.Events.FirstOrDefault(static step => step.Kind is StepKind.Death) is { } death)
            {
                throw new ViolationException($"a running silo counts as lost: {death}");
            }

            cluster.Network.Cuts.Clear();

            bool IsCut(SimMachine from, SimMachine to) =>
                to == other && (hasIntermediary ? from == planner : from != other);
        });

    private static Task AwaitStepAsync(SimCluster cluster, StepKind kind) =>
        cluster.World.UntilAsync($"there is no step of the kind {kind}", Health.Limit, () =>
            cluster.Catalog!.Events.Any(step => step.Kind == kind) ? null : "the catalog lists none"
        );

    private static Task RunAsync(World world, Mix mix, Func<SimCluster, Task> faults)
    {
        var story = new Story(world, mix);
        return story.RunAsync(async _ =>
        {
            await Health.AwaitAsync(story.Cluster);
            await faults(story.Cluster);
        });
    }
}
