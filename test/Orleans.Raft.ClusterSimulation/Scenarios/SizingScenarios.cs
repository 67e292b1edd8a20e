using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// A cluster chooses its number of groups (docs/autopilot.md#splitting-groups). Commands cost processor time here, and far
/// more than real ones do, so that minutes of full load are a few calls.
/// </summary>
internal static class SizingScenarios
{
    private const string Provider = SiloServices.UsualStorage;
    private const int Automatic = FamilySettings.AutomaticGroups;
    private const int Cores = 16;
    private const int Callers = 96;

    // With more, a single burst of a group's loop would take as long as a window of the measurement.
    private const int CallersPerGroup = 16;
    private const int KeysPerCaller = 16;

    [Scenario(Seeds = 1, IsLong = true)]
    public static async Task A_busy_cluster_splits_until_its_cores_have_work_and_then_stops(World world)
    {
        var best = 0.0;
        foreach (var groups in (int[])[12, 24, 36, 48, 72, 96])
        {
            using var other = await StartAsync(world, groups, recordMillis: 20, isBalanced: true);
            var rate = await WriteAsync(world, other, Seconds(30));
            world.Tell($"{groups} groups: {rate:0} writes per second");
            best = Math.Max(best, rate);
        }

        using var silos = await StartAsync(world, Automatic, recordMillis: 20, isBalanced: true);
        Assert.Equal(1, CountOf(silos));
        var states = new Dictionary<int, GrainState<Note>>();
        var deadline = world.Now + Seconds(600);
        var (reached, count) = (0.0, 0);
        while (count < CountOf(silos))
        {
            Assert.True(world.Now < deadline, $"it still splits with {count} groups");
            count = CountOf(silos);
            reached = await WriteAsync(world, silos, Seconds(60), states);
        }

        world.Tell($"{count} groups by splits: {reached:0} writes per second");

        // Splits end when no silo has a whole core to spare. Even a group for each core reaches only nine tenths.
        Assert.InRange(reached, 0.85 * best, double.MaxValue);
        Assert.Contains(silos.Cluster.Catalog!.Events, static one => one.Reason.Contains("has a core to spare"));
    }

    [Scenario(Seeds = 1)]
    public static async Task Bursts_split_nothing_and_a_load_that_lasts_does_within_30_seconds(World world)
    {
        using var silos = await StartAsync(world, Automatic);
        var states = new Dictionary<int, GrainState<Note>>();
        for (var burst = 0; burst < 3; burst++)
        {
            await WriteAsync(world, silos, Seconds(12), states);
            await world.WaitAsync(Seconds(10 + burst));
        }

        await world.WaitAsync(Seconds(30));
        Assert.Equal(1, CountOf(silos));
        await WriteAsync(world, silos, Seconds(28), states);
        Assert.Equal(2, CountOf(silos));
    }

    [Scenario(Seeds = 1)]
    public static async Task The_first_minutes_after_a_restart_split_nothing(World world)
    {
        using var silos = await StartAsync(world, Automatic);
        var states = new Dictionary<int, GrainState<Note>>();
        await silos.StopAsync(2);
        await silos.StartAsync(2);
        await silos.BecomeWholeAsync(Provider);
        silos[2].Process.Cores.Count = Cores;
        await LoadAsync(leader: "s3");
        await LoadAsync(leader: "s1");
        Assert.Equal(1, CountOf(silos));

        await world.WaitAsync(Seconds(220));
        await WriteAsync(world, silos, Seconds(28), states);
        Assert.Equal(2, CountOf(silos));

        async Task LoadAsync(string leader)
        {
            await silos.Group(0, 0, Provider).TransferLeadershipAsync(leader, default);
            await WriteAsync(world, silos, Seconds(40), states);
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task A_leader_that_lacks_processors_splits_only_if_another_silo_has_room(World world)
    {
        using var silos = await StartAsync(world, Automatic);
        var states = new Dictionary<int, GrainState<Note>>();
        silos.Cluster.Machines.ForEach(static machine => machine.Silo!.Process.HasBusyProcessors = true);
        await WriteAsync(world, silos, Seconds(40), states);
        Assert.Equal(1, CountOf(silos));

        // The loop now has time left, and the rest of its silo has none.
        await world.WaitAsync(Seconds(10));
        var leader = (await silos.Group(0, 0, Provider).GetStatusAsync(default)).Leader;
        foreach (var silo in silos.Cluster.Active)
        {
            silo.Process.HasBusyProcessors = silo.Name == leader;
        }

        await WriteAsync(world, silos, Seconds(28), states, pause: Seconds(0.4));
        Assert.Equal(2, CountOf(silos));
        Assert.Contains(silos.Cluster.Catalog!.Events, static one => one.Reason.Contains("could take a half"));
    }

    [Scenario(Seeds = 1)]
    public static async Task A_restore_splits_nothing_for_its_load(World world)
    {
        const int states = 5_000;
        SimSink files;
        using (var source = new Scene(world, 3, static orleans => orleans.AddNotes(groups: 1)))
        {
            await source.StartAsync(0, 1, 2);
            await source.BecomeWholeAsync(Provider);
            await source.WriteAllAsync(0, states, "kept");
            await source.Service<IRaftBackups>(0).CreateAsync("b");
            files = source.Cluster.Sink;
        }

        // Smaller chunks, because a whole one would outlast the timeouts at this cost.
        world.LimitDivisor = 256;
        using var silos = await StartAsync(world, Automatic, recordMillis: 20);
        var began = world.Now;
        await silos.Service<IRaftBackups>(0).RestoreAsync("b", files);
        Assert.InRange(world.Now - began, Seconds(120), Seconds(3600));
        Assert.Equal(1, CountOf(silos));
    }

    [Scenario(Seeds = 1)]
    public static async Task A_group_is_not_split_for_the_load_of_one_state(World world)
    {
        using var silos = await StartAsync(world, Automatic);
        var state = new GrainState<Note>(new());
        for (var end = world.Now + Seconds(60); world.Now < end; )
        {
            await silos.WriteAsync(0, 0, state);
        }

        Assert.Equal(1, CountOf(silos));
    }

    [Scenario(Seeds = 1)]
    public static async Task A_cluster_that_grows_from_3_to_12_holders_gets_leaders_on_all_of_them(World world)
    {
        using var silos = new Scene(world, 12, static orleans =>
            orleans
                .AddNotes(Automatic)
                .Configure<RaftOptions>(static raft => (raft.SettleTime, raft.LeaderBalancing) = (Seconds(5), true))
        );
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(Provider);
        await silos.WriteAllAsync(0, 100, "kept");
        await world.WaitAsync(Seconds(15));
        Assert.Equal(1, CountOf(silos));

        await silos.StartAsync([.. Enumerable.Range(3, 9)]);
        await world.UntilAsync("not every holder leads", Seconds(300), () =>
            CountOf(silos) < 12
                ? "groups are missing"
                : silos
                    .Cluster.Active.FirstOrDefault(static silo => !silo.Replicas.Any(static one => one.IsLeader))
                    ?.Name
        );
        await world.WaitAsync(Seconds(30));
        Assert.Equal(12, CountOf(silos));
        await silos.AssertHasAsync(11, 100, "kept");
    }

    [Scenario(Seeds = 1)]
    public static async Task A_family_that_exists_keeps_its_groups_without_a_warning(World world)
    {
        var (many, few) = (16, 2);
        using var silos = new Scene(world, 3, orleans =>
            orleans
                .AddNotes(many)
                .UseRaftReminderService(reminders => reminders.Groups = few)
                .Configure<RaftOptions>(static raft => raft.SettleTime = TimeSpan.Zero)
        );
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(FamilySettings.Reminders);
        await silos.BecomeWholeAsync(Provider);
        await silos.StopAsync(0, 1, 2);

        (many, few) = (Automatic, Automatic);
        silos.Warnings.Clear();
        await silos.StartAsync(0, 1, 2);
        await world.WaitAsync(Seconds(60));
        Assert.Equal((16, 2), (CountOf(silos), silos.Cluster.Catalog!.FamilyOf(FamilySettings.Reminders)!.Count));
        Assert.True((await silos.Management(0).GetPlanAsync()).IsAtRest);
        Assert.Empty(silos.Warnings);
    }

    private static int CountOf(Scene silos) => silos.Cluster.Catalog!.FamilyOf(Provider)!.Count;

    // The timeouts outlast a burst of a replica's loop.
    private static async Task<Scene> StartAsync(World world, int groups, int recordMillis = 5, bool isBalanced = false)
    {
        var silos = new Scene(world, 3, orleans => orleans
                .AddNotes(groups)
                .Configure<RaftOptions>(raft =>
                {
                    (raft.TickInterval, raft.RequestTimeout) = (Millis(500), Seconds(25));
                    (raft.SettleTime, raft.LeaderBalancing) = (Seconds(5), isBalanced);
                }));
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(Provider);
        foreach (var machine in silos.Cluster.Machines)
        {
            (machine.RecordCost, machine.Silo!.Process.Cores.Count) = (Millis(recordMillis), Cores);
        }

        return silos;
    }

    // Each caller writes its own states, and waits for each write. Returns the writes per second.
    private static async Task<double> WriteAsync(
        World world,
        Scene silos,
        TimeSpan length,
        Dictionary<int, GrainState<Note>>? states = null,
        TimeSpan pause = default
    )
    {
        var (end, done) = (world.Now + length, 0);
        var groups = CountOf(silos);
        states ??= [];
        await Task.WhenAll(Enumerable.Range(0, Callers).Select(CallAsync));
        return done / length.TotalSeconds;

        async Task CallAsync(int caller)
        {
            while (world.Now < end)
            {
                if (caller >= CallersPerGroup * groups)
                {
                    await world.WaitAsync(Seconds(1));
                    groups = CountOf(silos);
                    continue;
                }

                if (pause > TimeSpan.Zero)
                {
                    await world.WaitAsync(2 * world.Random.NextDouble() * pause);
                }

                var key = (caller * KeysPerCaller) + world.Random.Next(KeysPerCaller);
                states.TryAdd(key, new(new()));
                await silos.WriteAsync(caller % 3, key, states[key]);
                done += world.Now < end ? 1 : 0;
            }
        }
    }
}
