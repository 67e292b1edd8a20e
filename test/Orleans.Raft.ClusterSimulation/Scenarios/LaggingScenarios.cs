using Orleans.Configuration;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>A silo answers and looks well, but lacks the news of one group, or has yet to find its own damage.</summary>
internal static class LaggingScenarios
{
    private static readonly RaftGroupId Group = new(SiloServices.UsualStorage, 0);

    private static readonly Mix Steady = new()
    {
        Groups = 1,
        DeadAfter = Seconds(600),
        ConfigureMore = static silo => silo.AddRaft(static raft => raft.LeaderBalancing = false),
    };

    // docs/safety/splits.md#split-recovery
    [Scenario(Seeds = 1)]
    public static async Task The_target_of_a_split_forgets_the_states_and_the_index_that_a_recovery_has_lost(
        World world
    )
    {
        var declares = false;

        // No silo has settled before the loss, so no replica moves.
        var mix = Steady with { Silos = 6, Founders = 5, DeadAfter = Seconds(20), SettleTime = Seconds(30) };
        mix = mix with { ConfigureMore = mix.ConfigureMore + Declare };
        var cluster = new SimCluster(world, mix, new SimSink(world));
        var builder = cluster["s6"];
        builder.HoldsReplicas = false;
        await Health.AwaitAsync(cluster);
        var leader = cluster.LeaderOf(Group)!;
        var holders = cluster.Catalog!.PlacementOf(Group)!.Replicas.Select(one => cluster[one.Silo]).ToArray();
        var survivor = holders.First(one => one != leader.Machine);
        await WriteItemsAsync(leader, "kept");
        await world.WaitAsync(Seconds(1));

        cluster.Network.Lagging.Add((survivor, Group));
        await WriteItemsAsync(leader, "lost");
        await DeployAsync(withIndex: true);
        await DeployAsync(withIndex: false);
        await new Operator(cluster).Begin(Fault.Split, Group);
        for (var end = world.Now + Health.Limit; !HasCopiedRows(survivor); await world.WaitAsync(Millis(0.5)))
        {
            Assert.True(world.Now < end, "the split copies nothing");
        }

        var losing = new Operator(cluster).LoseAsync(holders.Except([survivor]));
        await world.WaitAsync(Seconds(1));
        cluster.Network.Lagging.Clear();
        await losing;
        await DeployAsync(withIndex: true);
        var keys = await cluster.InsistAsync("the states cannot be listed", static async silo =>
            await silo
                .Services.GetRequiredKeyedService<IRaftStorageCatalog>(SiloServices.Storage)
                .ReadAllAsync(RaftReadOptions.Linearizable, default)
                .Select(static one => $"{one.GrainId.Key}"[..4])
                .ToListAsync()
        );
        Assert.Equal(Enumerable.Repeat("kept", 16), keys);
        cluster.Destroy();

        void Declare(ISiloBuilder silo) =>
            silo.Services.Configure<RaftGrainStorageOptions>(SiloServices.Storage, storage =>
            {
                if (declares && world.Running.Name == "s6")
                {
                    storage.Indexes.Add(ItemIndex.All[0].Declaration);
                }
            });

        async Task DeployAsync(bool withIndex)
        {
            await builder.StopAsync();
            declares = withIndex;
            builder.Start();
            await world.UntilAsync("s6 does not start", Health.Limit, () => builder.Silo!.IsActive ? null : "starting");
            await IndexAudit.RunAsync(cluster);
        }
    }

    // docs/safety/history.md#replacement
    [Scenario(Seeds = 1)]
    public static async Task A_restarted_leader_changes_no_members_by_the_catalog_that_it_has_replayed(World world)
    {
        var cluster = new SimCluster(world, Steady with { Silos = 4 }, new SimSink(world));
        await Health.AwaitAsync(cluster);
        var restarted = cluster["s1"];
        await MoveAsync(from: "s3", to: "s4");
        await Health.AwaitAsync(cluster);
        await TransferAsync(cluster, Group, "s4");
        await TransferAsync(cluster, CatalogGroups.MetaId, "s2");
        cluster.Network.Lagging.Add((restarted, CatalogGroups.MetaId));
        await MoveAsync(from: "s2", to: "s3");
        await restarted.StopAsync();
        restarted.Start();
        await TransferAsync(cluster, Group, restarted.Name);
        await world.WaitAsync(Seconds(10));

        var replica = restarted.Silo!.Local.Opened.Groups.ReplicaOf(Group)!;
        var members = await restarted.Silo.Process.CallAsync(async () =>
            await replica.AskAsync(static node => node.Status().ConfState)
        );
        Assert.Equal(
            cluster.Catalog!.PlacementOf(Group)!.Replicas.Select(static one => one.Replica).Order(),
            members.Voters.Concat(members.Learners).Order()
        );
        cluster.Network.Lagging.Clear();
        await Health.AwaitAsync(cluster);
        cluster.Destroy();

        async Task MoveAsync(string from, string to)
        {
            var silo = cluster["s4"].Silo!;
            await silo.Process.CallAsync(() =>
                silo.Local.Opened.Requests.PlaceAsync(new PlacementChange(Group, [to], [from]), default)
            );
            await world.UntilAsync("the move does not end", Health.Limit, () =>
                cluster.Catalog!.PlacementOf(Group)!.Replicas.Any(one => one.Silo == from) ? $"{from} stays" : null
            );
        }
    }

    // docs/safety/damage.md#renewal
    [Scenario(Seeds = 1)]
    public static async Task A_damaged_directory_stays_while_a_marked_replica_does_not_know_its_damage_flag(World world)
    {
        var mix = Steady with { AuditInterval = Seconds(10), SettleTime = Seconds(600) };
        var cluster = new SimCluster(world, mix, new SimSink(world));
        await Health.AwaitAsync(cluster);
        var marked = cluster["s1"];
        await TransferAsync(cluster, Group, "s3");
        await TransferAsync(cluster, CatalogGroups.MetaId, "s3");
        cluster.Network.Lagging.Add((marked, CatalogGroups.MetaId));
        await Losses.AddWrongRowAsync(marked.Silo!, Group);
        await world.UntilAsync("no audit finds the row", Health.Limit, () =>
            cluster.Catalog!.Events.Any(static step => step.Kind is StepKind.Damage) ? null : "nothing is marked"
        );
        await RequireKeptAsync(cluster["s2"]);
    }

    // docs/safety/damage.md#renewal
    [Scenario(Seeds = 1)]
    public static async Task A_damaged_directory_stays_while_another_silo_has_yet_to_find_its_own_damage(World world)
    {
        var cluster = new SimCluster(world, Steady, new SimSink(world));
        await Health.AwaitAsync(cluster);
        cluster["s1"].Disk.ScrubFailsAfter = Seconds(20);
        await RequireKeptAsync(cluster["s2"]);
    }

    private static async Task RequireKeptAsync(SimMachine machine)
    {
        var content = machine.Disk.Content;
        content.IsDamaged = true;
        await machine.World.WaitAsync(Seconds(40));
        Assert.True(content == machine.Disk.Content, $"{machine.Name} has emptied a directory that a group needs");
        machine.World.RequireReached(nameof(RaftEvent.DirectoryKept));
        machine.Cluster.Destroy();
    }

    private static Task TransferAsync(SimCluster cluster, RaftGroupId group, string successor) =>
        cluster.World.UntilAsync($"{successor} does not lead {group}", Seconds(60), async () =>
        {
            if (cluster.LeaderOf(group) is { } leader)
            {
                await Outcomes.OfAsync(
                    leader.Process.CallAsync(() =>
                        leader.Local.Groups.Get(group).TransferLeadershipAsync(successor, default)
                    )
                );
            }

            return cluster.LeaderOf(group)?.Name == successor ? null : "another silo does, or none";
        });

    private static bool HasCopiedRows(SimMachine machine) =>
        machine.Silo!.Local.Opened.Groups.ReplicaOf(new(Group.Name, 1))?.Rows?.Get([0, 1]) is { } row
        && SplitProgress.Parser.ParseFrom(row) is { Stage: SplitStage.Receiving, Cursor.IsEmpty: false };

    private static Task WriteItemsAsync(SimSilo silo, string name) =>
        silo.Process.CallAsync(() =>
            Task.WhenAll(
                Enumerable
                    .Range(0, 16)
                    .Select(number =>
                        silo.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage)
                            .WriteStateAsync(
                                ItemIndex.State,
                                GrainId.Create(ItemIndex.State, $"{name}{number}"),
                                new GrainState<Item>(Item.None)
                            )
                    )
            )
        );
}
