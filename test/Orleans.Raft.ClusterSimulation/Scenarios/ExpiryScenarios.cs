using Orleans.Configuration;
using Orleans.Storage;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>States that expire (docs/safety/expiry.md#expiry).</summary>
internal static class ExpiryScenarios
{
    private static readonly Mix Quiet = new() { Groups = 1, Work = Work.Expiry };

    /// <summary>States expire all the time, while one clock after another is wrong and silos do not answer.</summary>
    [Scenario(Seeds = 2)]
    public static Task BusyExpiry(World world) =>
        new Story(
            world,
            new Mix
            {
                Silos = world.Random.OneOf(3, 3, 4),
                Work = Work.Expiry,
                Faults =
                    world.Random.OneOf(Fault.WrongClocks, Fault.WrongClocks, Fault.Transfer)
                    | world.Random.OneOf(Fault.Partition, Fault.Pause, Fault.Crash, Fault.LateMessages)
                    | world.Random.OneOf(Fault.None, Fault.Split, Fault.Backup, Fault.CancelledCalls),
                Duration = Seconds(25),
                FaultPause = Seconds(4),
                HasSteadyClocks = world.Random.Percent(80),
                HasTinyWindows = world.Random.Percent(50),
            }
        ).RunAsync();

    /// <summary>While no state is due, the groups sleep, and the silos don't ask each other for anything.</summary>
    [Scenario(Seeds = 1)]
    public static async Task ExpiryAtRest(World world)
    {
        var cluster = await StartAsync(world, Quiet);
        var grain = await WriteAsync(cluster["s1"], ExpiringGrain.ByTime, "late", world.Now + Seconds(120));
        await world.WaitAsync(Seconds(40));

        var requests = 0;
        cluster.Asked += request => requests += request.Clock || request.Expiry is not null ? 1 : 0;
        for (var second = 0; second < 60; second++)
        {
            var replicas = cluster.Active.SelectMany(static silo => silo.Replicas);
            Require(requests == 0, "an idle cluster sends requests for expiry");
            Require(
                replicas.All(static one => one.Group.Name != SiloServices.Storage || one.IsAsleep),
                "a group is awake"
            );
            await world.WaitAsync(Seconds(1));
        }

        await world.WaitAsync(Seconds(30));
        Require(!await ExistsAsync(cluster, grain), "the state of a sleeping group has not expired");
    }

    /// <summary>A state is written again while the sweeper waits for a silo to name its active grains.</summary>
    [Scenario(Seeds = 1)]
    public static async Task RenewalBeatsExpiry(World world)
    {
        var (cluster, asked) = (await StartAsync(world, Quiet), new TaskCompletionSource());
        var leader = cluster.LeaderOf(new RaftGroupId(SiloServices.Storage, 0))!;
        var (slow, state) = (cluster.Active.First(silo => silo != leader), new GrainState<Ticket>());
        var grain = await WriteAsync(leader.Machine, ExpiringGrain.ByTime, "renewed", world.Now, state);
        cluster.Asked += request =>
        {
            if (request.Expiry is not null && !asked.Task.IsCompleted)
            {
                slow.Process.Pause();
                world.Outside.After(TimeSpan.Zero, () => asked.TrySetResult());
            }
        };

        await asked.Task;
        await WriteAsync(leader.Machine, ExpiringGrain.ByTime, "renewed", until: null, state);
        slow.Process.Resume();
        await world.WaitAsync(Seconds(5));
        Require(await ExistsAsync(cluster, grain), "a state has been deleted although it was renewed");
    }

    /// <summary>Grains that stay active, on a silo that stops answering, come before an inactive one.</summary>
    [Scenario(Seeds = 1)]
    public static async Task ExpiryBehindActiveGrains(World world)
    {
        var cluster = await StartAsync(world, Quiet with { HasTinyWindows = true });
        var leader = cluster.LeaderOf(new RaftGroupId(SiloServices.Storage, 0))!;
        var host = cluster.Active.First(silo => silo != leader);
        var active = host.Services.GetRequiredService<SimActivations>().Grains;
        for (var number = 0; number < 9; number++)
        {
            active.Add(await WriteAsync(host.Machine, ExpiringGrain.ByWrite, $"{number}", until: null));
        }

        var idle = await WriteAsync(host.Machine, ExpiringGrain.ByWrite, "idle", until: null);
        await world.WaitAsync(ExpiringGrain.Span + Seconds(4));
        Require(!await ExistsAsync(cluster, idle), "active grains keep another state from expiring");

        host.Process.Pause();
        await world.WaitAsync(Seconds(20));
        host.Process.Resume();
        foreach (var grain in active.OrderBy(static one => $"{one.Key}", StringComparer.Ordinal))
        {
            Require(await ExistsAsync(cluster, grain), $"the state of the active grain {grain} has been deleted");
        }
    }

    /// <summary>The selector gives later times than those in the index, and its version was not raised.</summary>
    [Scenario(Seeds = 1)]
    public static async Task ExpiryAfterChangedSelector(World world)
    {
        var (type, extension) = (GrainType.Create("extended"), TimeSpan.Zero);
        var expiry = RaftIndex
            .For<Ticket>(type, ExpiringGrain.StateName)
            .ExpireAfter(ExpiringGrain.Span, ticket => ticket.ValidUntil + extension);
        var mix = Quiet with
        {
            ConfigureMore = silo =>
                silo.AddRaftGrainStorage(SiloServices.Storage, (RaftGrainStorageOptions one) =>
                    one.Indexes.Add(expiry)
                ),
        };
        var cluster = await StartAsync(world, mix);
        var grain = await WriteAsync(cluster["s1"], type, "a", world.Now);
        extension = Seconds(20);

        await world.WaitAsync(Seconds(15));
        Require(await ExistsAsync(cluster, grain), "a state has been deleted by the time in its entry");
        await world.WaitAsync(Seconds(30));
        Require(!await ExistsAsync(cluster, grain), "a state has not been deleted by its selector's time");
    }

    /// <summary>A clock is a year ahead while the silos that could outvote it are down, first one and then both.</summary>
    [Scenario(Seeds = 1)]
    public static async Task ExpiryWithFewClocks(World world)
    {
        var cluster = await StartAsync(world, Quiet with { Factor = 1, DeadAfter = Seconds(600) });
        var own = cluster.LeaderOf(new RaftGroupId(SiloServices.Storage, 0))!.Machine;
        var others = cluster.Machines.Where(one => one != own).ToArray();
        var valid = await WriteAsync(own, ExpiringGrain.ByTime, "valid", world.Now + Seconds(3600));

        // After its first deletion, the silo no longer needs the catalog's majority.
        await WriteAsync(own, ExpiringGrain.ByWrite, "first", until: null);
        await world.WaitAsync(Seconds(10));
        own.Silo!.Process.Clock.Error = TimeSpan.FromDays(365);
        var written = new List<GrainId>();
        foreach (var other in others)
        {
            cluster.Note(Fault.Crash, other.Name);
            cluster.Membership.Set(other.Silo!, SiloStatus.Dead);
            other.Kill();
            await world.WaitAsync(Seconds(10));
            written.Add(await WriteAsync(own, ExpiringGrain.ByWrite, other.Name, until: null));
        }

        await world.WaitAsync(Seconds(10));
        Array.ForEach(others, static other => other.Start());
        await world.WaitAsync(Seconds(30));
        Require(await ExistsAsync(cluster, valid), "one clock has deleted a state");
        foreach (var grain in written)
        {
            Require(!await ExistsAsync(cluster, grain), $"the state of {grain} keeps the time of a wrong clock");
        }
    }

    private static void Require(bool condition, string violation)
    {
        if (!condition)
        {
            throw new ViolationException(violation);
        }
    }

    private static async Task<SimCluster> StartAsync(World world, Mix mix)
    {
        var cluster = new SimCluster(world, mix, new SimSink(world));
        await Health.AwaitAsync(cluster);

        // The leaders move to their preferred silos, and the indexes are built.
        await world.WaitAsync(Seconds(15));
        return cluster;
    }

    private static async Task<GrainId> WriteAsync(
        SimMachine machine,
        GrainType type,
        string key,
        TimeSpan? until,
        GrainState<Ticket>? state = null
    )
    {
        var (silo, grain) = (machine.Silo!, GrainId.Create(type, IdSpan.Create(key)));
        state ??= new GrainState<Ticket>();
        state.State = new Ticket { ValidUntil = until is { } time ? SimClock.DateAt(time) : null };
        await silo.Process.CallAsync(() =>
            silo
                .Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage)
                .WriteStateAsync(ExpiringGrain.StateName, grain, state)
        );
        return grain;
    }

    private static Task<bool> ExistsAsync(SimCluster cluster, GrainId grain) =>
        cluster.InsistAsync("a state cannot be read", async silo =>
            await ExpiringGrain
                .CatalogOf(silo)
                .ReadAsync(grain, ExpiringGrain.StateName, RaftReadOptions.Linearizable, default)
                is not null
        );
}
