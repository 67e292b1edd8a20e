using Orleans.Configuration;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Measures large clusters: their traffic while they are idle, and the repair of a lost silo and of a lost
/// zone. The groups are empty, so the times are those of planning and of changing members, without copying data.
/// </summary>
internal static class ScaleScenarios
{
    private const int GroupsPerSilo = 100;
    private const int Providers = 4;
    private const int MessagesPerChannel = 16;

    [Scenario(Seeds = 0)]
    public static Task Scale6(World world) => MeasureAsync(world, silos: 6, zones: 3);

    [Scenario(Seeds = 0)]
    public static Task Scale25(World world) => MeasureAsync(world, silos: 25, zones: 5);

    [Scenario(Seeds = 0)]
    public static Task Scale100(World world) => MeasureAsync(world, silos: 100, zones: 5);

    [Scenario(Seeds = 1, IsLong = true)]
    public static async Task MostSilosOfALargeClusterTakeTheFindingsOfOthers(World world)
    {
        var cluster = new SimCluster(world, new Mix { Silos = 6, Groups = 1700 }, new SimSink(world))
        {
            AwaitsAllSilos = true,
        };
        await Health.AwaitAsync(cluster);
        var surveyors = cluster.Active.Where(static silo => silo.Local.Opened.Catalog.IsFollowed).ToArray();
        var (others, asked) = (cluster.Active.Except(surveyors).ToArray(), 0);
        var (resting, failing) = (others[^1], Array.ConvertAll(others[..^1], static silo => silo.Machine));
        cluster.Asked += request => asked += request.IsBrief && request.Silo == resting.Name ? 1 : 0;

        // No silo passes requests on, so that each sees only the silos that it reaches itself.
        var isForward = false;
        cluster.Asked += request => isForward = request.Forward is not null;

        Assert.Empty(Diagnosis.Of(HealthInput.Of(await CheckAsync(static (_, _) => false), null, [])));
        Assert.Equal(0, asked);

        // Membership declares no silo dead.
        var outage = await CheckAsync((from, _) => failing.Contains(from));
        Assert.Equal(failing.Select(static one => one.Name), Unavailable(outage));
        Assert.NotEmpty(outage.WithoutMajority);
        Assert.Equal(0, asked);

        // Only this silo reaches all others, so the surveyors' findings would be wrong.
        Assert.Empty(Unavailable(await CheckAsync((from, to) => from != resting.Machine && to != resting.Machine)));
        Assert.Equal(cluster.Machines.Count - 1, asked);

        // Without a surveyor, a death ends the rest.
        cluster.Membership.Set(failing[0].Silo!, SiloStatus.Dead);
        await world.WaitAsync(Millis(200));
        Assert.Equal([failing[0].Name], Unavailable(await HealthAsync()));

        // Begins a rest in a sound cluster, and returns what a health check finds during a partition.
        async Task<ReplicaFindings> CheckAsync(Func<SimMachine, SimMachine, bool> cut)
        {
            cluster.Network.Cuts.Clear();
            await world.WaitAsync(Seconds(2));
            await SurveyAsync(resting);
            asked = 0;
            cluster.Network.Cuts.AddRange([(_, _) => Interlocked.Exchange(ref isForward, false), cut]);
            await world.WaitAsync(Millis(200));
            await Task.WhenAll(surveyors.Select(SurveyAsync));
            await world.WaitAsync(Seconds(1));
            return await HealthAsync();
        }

        async Task<ReplicaFindings> HealthAsync() =>
            (await resting.Process.CallAsync(() => resting.Local.GetHealthWithClusterAsync(default))).Cluster;

        static IEnumerable<string> Unavailable(ReplicaFindings findings) =>
            findings.Silos.Keys.Where(silo =>
                findings.Silos[silo].StartsWith("is unavailable", StringComparison.Ordinal)
            );

        static Task SurveyAsync(SimSilo silo) =>
            silo.Process.CallAsync(() => silo.Local.Opened.Survey.JudgeAfterRoundAsync(default));
    }

    [Scenario(Seeds = 1)]
    public static async Task ASiloCatchesUpWithTheCatalogOfOneOtherUnlessThatFails(World world)
    {
        using var silos = new Scene(world, 8, static orleans => orleans.AddNotes(1));
        await silos.StartAsync([.. Enumerable.Range(0, 8)]);
        await Health.AwaitAsync(silos.Cluster);
        var (late, fetches, losses, isLost) = (silos[7], 0, 0, false);

        // The silo follows the catalog in no other way.
        silos.Cluster.Asked += request =>
            isLost =
                request is { HasCatalog: true, WantsVersion: false }
                && request.Silo == late.Name
                && (request.TakesDelta || ++fetches <= losses);
        silos.Cluster.Network.Cuts.Add((_, _) => Interlocked.Exchange(ref isLost, false));
        foreach (var (lost, expected) in ((int, int)[])[(0, 1), (1, 4), (4, 7)])
        {
            await silos.StopAsync(6);
            await silos.StartAsync(6);
            await world.WaitAsync(Seconds(3));

            // Only a silo that has something newer is asked, so all seven must have it.
            await world.UntilAsync("a silo lags behind the catalog", Seconds(30), () =>
                silos
                    .Cluster.Active.FirstOrDefault(silo =>
                        silo != late && silo.Local.Opened.Catalog.Current?.Version != silos.Cluster.Catalog!.Version
                    )
                    ?.Machine.Name
            );
            var (own, version) = (late.Local.Opened, silos.Cluster.Catalog!.Version);
            Assert.True(own.Catalog.Current!.Version < version);

            (fetches, losses) = (0, lost);
            await late.Process.CallAsync(() => own.Catalog.CatchUpAsync(own.Record.Value.Genesis));
            Assert.Equal((true, expected), (own.Catalog.Current.Version >= version, fetches));
        }
    }

    [Scenario(Seeds = 1, IsLong = true)]
    public static async Task ASiloWithManyNeighborsSendsEachFewerHeartbeatsAndStillNoticesALostLeader(World world)
    {
        var cluster = new SimCluster(
            world,
            new Mix
            {
                Silos = 20,
                Groups = 20,
                Factor = 9,
            },
            new SimSink(world)
        );

        // Silos that join after the groups were created get their share only when they have run for a while.
        await Health.AwaitAsync(cluster);
        await world.UntilAsync("a silo gets no replicas", Health.Limit, () =>
            cluster.Active.FirstOrDefault(static silo => silo.Local.Opened.Groups.Replicas.Count() < 8)?.Machine.Name
        );
        await AwaitRestAsync(cluster);
        var traffic = cluster.Network.Traffic = new Traffic(world);
        await world.WaitAsync(Seconds(5));
        var neighbors = cluster
            .Active.Select(static silo => silo.Local.Opened.Groups.Neighbors.Distinct().Count() - 1)
            .Order()
            .ToArray();
        Assert.InRange(neighbors[neighbors.Length / 2], 17, 19);
        Assert.InRange(traffic.MedianMessages("Channels"), 1, 16 * MessagesPerChannel);

        // Nobody calls the group, and membership is late.
        var group = new RaftGroupId(SiloServices.Storage, 0);
        var leader = cluster.LeaderOf(group)!;
        Assert.True(leader.Local.Opened.Groups.ReplicaOf(group)!.IsAsleep);
        cluster.Network.Cuts.Add((from, to) => from == leader.Machine || to == leader.Machine);
        await world.UntilAsync("the group has no new leader", Seconds(5), () =>
            cluster.Active.Any(silo =>
                silo != leader && silo.Local.Opened.Groups.ReplicaOf(group) is { IsLeader: true }
            )
                ? null
                : "it sleeps"
        );
    }

    [Scenario(Seeds = 1)]
    public static async Task SilosThatShareNoGroupSendFewerHeartbeats(World world)
    {
        const int Silos = 20;
        var cluster = new SimCluster(world, new Mix { Silos = Silos, Groups = Silos }, new SimSink(world))
        {
            AwaitsAllSilos = true,
        };
        await AwaitRestAsync(cluster);
        await ReadEverywhereAsync(cluster);
        await world.WaitAsync(Seconds(10));
        var traffic = cluster.Network.Traffic = new Traffic(world);
        await world.WaitAsync(Seconds(5));
        var (messages, channels) = (
            traffic.MedianMessages("Channels"),
            cluster.Active.Min(static silo => silo.Local.Opened.Channels.Senders.Count())
        );
        if (channels < Silos - 3 || messages > 0.75 * channels * MessagesPerChannel)
        {
            world.Fail($"an idle silo with {channels} or more channels has {messages:f0} messages per second");
        }

        // No call fails because a silo has ended unnoticed.
        cluster.Machines[^1].HasPower = false;
        cluster.Machines[^1].Kill();
        await ReadEverywhereAsync(cluster);
    }

    /// <summary>A free mix on so many silos that most of them share no group.</summary>
    [Scenario(Seeds = 0)]
    public static Task ManySilos(World world) =>
        new Story(world, Mix.Choose(world.Random) with { Silos = 16 }).RunAsync();

    private static async Task MeasureAsync(World world, int silos, int zones)
    {
        var groups = silos * GroupsPerSilo / Providers;
        var mix = new Mix
        {
            Silos = silos,
            Zones = zones,
            Groups = groups,
            DeadAfter = Seconds(10),
            ConfigureMore = silo =>
                Enumerable
                    .Range(2, Providers - 1)
                    .ToList()
                    .ForEach(number =>
                        silo.AddRaftGrainStorage($"states{number}", (RaftGrainStorageOptions storage) =>
                            storage.Groups = groups
                        )
                    ),
        };
        var cluster = new SimCluster(world, mix, new SimSink(world)) { AwaitsAllSilos = true };
        await MeasureAsync(cluster, $"{silos} silos create {groups * Providers} groups", () =>
            world.UntilAsync("the groups are not created", Health.Limit, () =>
                Show(cluster, Health.WhyNotWhole(cluster))
            )
        );
        await MeasureAsync(cluster, "replicas and leaders come to rest", () => AwaitRestAsync(cluster));
        await MeasureAsync(cluster, "idle", () => world.WaitAsync(Seconds(35)));
        await ReadEverywhereAsync(cluster);
        await world.WaitAsync(Seconds(10));
        await MeasureAsync(cluster, "idle after calls between all silos", () => world.WaitAsync(Seconds(10)));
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

    private static async Task AwaitRestAsync(SimCluster cluster)
    {
        await Health.AwaitAsync(cluster);
        await cluster.World.UntilAsync("the leaders do not come to rest", Health.Limit, () =>
            Show(
                cluster,
                LeaderPlan
                    .Of(cluster.Catalog!)
                    .Count(choice =>
                        cluster[choice.Value].Silo!.Local.Opened.Groups.ReplicaOf(choice.Key) is not { IsLeader: true }
                    )
            )
        );
        await cluster.World.WaitAsync(Seconds(10));
    }

    // Opens the channels between silos that share no group. With so many keys, hardly any pair of silos is left out.
    private static async Task ReadEverywhereAsync(SimCluster cluster)
    {
        foreach (var keys in Enumerable.Range(0, 3 * cluster.Machines.Count).Chunk(20))
        {
            await Task.WhenAll(
                from silo in cluster.Active
                let storage = silo.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage)
                from key in keys
                select silo.Process.CallAsync(() =>
                    storage.ReadStateAsync("state", GrainId.Create(silo.Name, $"{key}"), new GrainState<int>())
                )
            );
        }
    }

    private static Task LoseAsync(SimCluster cluster, SimMachine[] lost)
    {
        foreach (var machine in lost)
        {
            (machine.IsGone, machine.HasPower) = (true, false);
            machine.Kill();
            cluster.Membership.Set(machine.Silo!, SiloStatus.Dead);
        }

        // Moves that only even out the load afterwards don't count.
        var gone = lost.Select(static one => one.Name).ToHashSet();
        return cluster.World.UntilAsync("the groups are not repaired", TimeSpan.FromHours(1), () =>
            Show(
                cluster,
                CatalogGroups
                    .Placements(cluster.Catalog!)
                    .Count(one => one.Replicas.Any(replica => gone.Contains(replica.Silo)))
            )
        );
    }

    private static string? Show(SimCluster cluster, int left) =>
        Show(cluster, left > 0 ? $"{left} groups are left" : null);

    // A large run takes minutes, so it shows its progress.
    private static string? Show(SimCluster cluster, string? obstacle)
    {
        if (obstacle is not null && cluster.World.Now.Seconds % 4 == 0)
        {
            Console.WriteLine(
                $"... at {cluster.World.Now.TotalSeconds:f0} s, with {Environment.CpuUsage.TotalTime.TotalSeconds:f0} s of processor time and {Environment.WorkingSet / 1e9:f1} GB: {obstacle}"
            );
        }

        return obstacle;
    }
}
