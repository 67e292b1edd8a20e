using Orleans.Configuration;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Measures large clusters in three zones: their traffic while they are idle, and the repair of a lost silo and of a lost
/// zone. The groups are empty, so the times are those of planning and of changing members, without copying data.
/// </summary>
internal static class ScaleScenarios
{
    private const int GroupsPerSilo = 100;
    private const int Providers = 4;

    [Scenario(Seeds = 0)]
    public static Task Scale6(World world) => MeasureAsync(world, silos: 6);

    [Scenario(Seeds = 0)]
    public static Task Scale25(World world) => MeasureAsync(world, silos: 25);

    [Scenario(Seeds = 0)]
    public static Task Scale100(World world) => MeasureAsync(world, silos: 100);

    private static async Task MeasureAsync(World world, int silos)
    {
        var groups = silos * GroupsPerSilo / Providers;
        var mix = new Mix
        {
            Silos = silos,
            Zones = 3,
            Groups = groups,
            DeadAfter = Seconds(10),
        };
        var cluster = new SimCluster(world, mix, new SimSink(world))
        {
            AwaitsAllSilos = true,
            AddMore = silo =>
                Enumerable
                    .Range(2, Providers - 1)
                    .ToList()
                    .ForEach(number =>
                        silo.AddRaftGrainStorage($"states{number}", (RaftGrainStorageOptions storage) =>
                            storage.Groups = groups
                        )
                    ),
        };
        await MeasureAsync(cluster, $"{silos} silos create {groups * Providers} groups", () =>
            AwaitWholeAsync(cluster)
        );
        await world.WaitAsync(Seconds(10));
        await MeasureAsync(cluster, "idle", () => world.WaitAsync(Seconds(30)));
        await MeasureAsync(cluster, "a silo is lost and repaired", () => LoseAsync(cluster, [cluster.Machines[^1]]));
        await MeasureAsync(cluster, "a zone is lost and repaired", () =>
            LoseAsync(cluster, [.. cluster.Present.Where(one => one.Zone == cluster.Machines[0].Zone)])
        );
    }

    private static async Task MeasureAsync(SimCluster cluster, string what, Func<Task> phase)
    {
        var (began, traffic) = (cluster.World.Now, cluster.Network.Traffic = new Traffic(cluster.World));
        await phase();
        Console.WriteLine(
            $"{what}: {(cluster.World.Now - began).TotalSeconds:f0} s; the catalog then has {MetaCodec.Encode(cluster.Catalog!).Length / 1000.0:f1} kB"
        );
        Console.WriteLine(string.Join('\n', traffic.Describe()));
    }

    private static Task LoseAsync(SimCluster cluster, SimMachine[] lost)
    {
        foreach (var machine in lost)
        {
            (machine.IsGone, machine.HasPower) = (true, false);
            machine.Kill();
            cluster.Membership.Set(machine.Silo!, SiloStatus.Dead);
        }

        return AwaitWholeAsync(cluster);
    }

    // Moves that only even out the load afterwards don't count.
    private static Task AwaitWholeAsync(SimCluster cluster)
    {
        var (gone, shown) = (
            cluster.Machines.Where(static one => one.IsGone).Select(static one => one.Name).ToHashSet(),
            cluster.World.Now
        );
        return cluster.World.UntilAsync("the groups do not get their replicas", TimeSpan.FromHours(1), () =>
        {
            var obstacle =
                gone.Count == 0 ? Health.WhyNotWhole(cluster)
                : CatalogGroups
                    .Placements(cluster.Catalog!)
                    .Count(one => one.Replicas.Any(replica => gone.Contains(replica.Silo)))
                    is > 0
                        and var left
                    ? $"{left} groups are left"
                : null;
            if (cluster.World.Now - shown >= Seconds(10))
            {
                shown = cluster.World.Now;
                Console.WriteLine(
                    $"... at {shown.TotalSeconds:f0} s, after {Environment.CpuUsage.TotalTime.TotalSeconds:f0} s of processor time: {obstacle}"
                );
            }

            return obstacle;
        });
    }
}
