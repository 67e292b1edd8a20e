using Orleans.Configuration;
using Orleans.Storage;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Counts round trips. All links have the same delay, and disks and processors take no time, so the duration of a call
/// is a multiple of the round trip. Silo 0 leads every group, silo 1 follows, and the last silo has no replica.
/// </summary>
internal static class RoundTripScenarios
{
    private const string Provider = SiloServices.UsualStorage;

    private static readonly TimeSpan Zones = Millis(2);

    [Scenario(Seeds = 1)]
    public static Task RoundTripsOfThreeReplicas(World world) =>
        CountAsync(world, factor: 3, RaftReadMode.Safe, reads: [1, 1, 2], wakingReads: [1, 1, 2]);

    // A follower and its leader are no majority of five, so the leader has to ask another replica.
    [Scenario(Seeds = 1)]
    public static Task RoundTripsOfFiveReplicas(World world) =>
        CountAsync(world, factor: 5, RaftReadMode.Safe, reads: [1, 2, 2], wakingReads: [1, 2, 2]);

    // A hibernating group has no lease.
    [Scenario(Seeds = 1)]
    public static Task RoundTripsWithLeases(World world) =>
        CountAsync(world, factor: 3, RaftReadMode.Lease, reads: [0, 1, 1], wakingReads: [1, 1, 2]);

    [Scenario(Seeds = 1)]
    public static async Task RoundTripsOfUniqueValues(World world)
    {
        var byText = RaftIndex
            .For<Note>(GrainType.Create("note"), "note")
            .On("text", static note => note.Text)
            .Unique();
        using var silos = await StartAsync(world, groups: 4, factor: 3, Zones, static _ => { }, byText);
        await world.WaitAsync(Seconds(5));
        foreach (var (silo, write) in ((int, int)[])[(0, 1), (1, 2), (3, 2)])
        {
            await Task.WhenAll(Enumerable.Range(10, 40).Select(key => silos.WriteAsync(silo, key, $"{silo} {key}")));
            var state = new GrainState<Note>();
            foreach (var (text, writes) in ((string, int)[])[("new", 2), ("new", 1), ("changed", 2)])
            {
                state.State = new Note { Text = $"{text} {silo}" };
                var taken = await TimeAsync(silos, () => silos.WriteAsync(silo, silo, state));
                Judge(
                    world,
                    $"a write of '{text}' on silo {silo}",
                    taken,
                    (writes * write) - 0.05,
                    (writes * write) + 0.05
                );
            }
        }
    }

    // Sixteen calls arrive in each round trip, which is more than any window holds.
    [Scenario(Seeds = 1)]
    public static async Task RoundTripsUnderLoad(World world)
    {
        var next = 0;
        foreach (var (groups, roundTrip) in ((int, TimeSpan)[])[(1, Zones), (16, Zones), (1, Millis(20))])
        {
            using var silos = await StartAsync(world, groups, factor: 3, roundTrip, static _ => { });
            foreach (var (silo, write, read) in ((int, int, int)[])[(0, 1, 1), (1, 2, 1), (3, 2, 2)])
            {
                await Task.WhenAll(Enumerable.Range(0, 8 * groups).Select(_ => silos.WriteAsync(silo, next++, "")));
                await ExpectAsync("write", write + 0.5, () => silos.WriteAsync(silo, next++, New()));
                await ExpectAsync("read", read + 0.35, () => silos.ReadAsync(silo, next++));

                async Task ExpectAsync(string what, double most, Func<Task> call)
                {
                    var calls = new List<Task<double>>();
                    while (calls.Count < 300)
                    {
                        calls.Add(TimeAsync(silos, call));
                        await world.WaitAsync(world.Random.NextDouble() * roundTrip / 8);
                    }

                    var mean = (await Task.WhenAll(calls)).Average();
                    Judge(
                        world,
                        $"the mean {what} on silo {silo}, with {groups} groups at {roundTrip},",
                        mean,
                        0,
                        most
                    );
                }
            }
        }
    }

    // The round trip is long, so that most of the time is spent waiting for it, and not for the link's 120 MB/s.
    [Scenario(Seeds = 1)]
    public static async Task RoundTripsOfCopies(World world)
    {
        const int Callers = 64;
        using var silos = await StartAsync(world, groups: 1, factor: 3, Millis(50), static raft =>
            (raft.CompactionEntries, raft.CompactionTailEntries) = (10, 2)
        );
        var text = new string('x', 64 << 10);
        var filling = await TimeAsync(silos, () => Task.WhenAll(Enumerable.Range(0, Callers).Select(FillAsync)));
        Judge(world, "writing 32 MiB", filling, 0, 36);
        await world.WaitAsync(Seconds(30));

        var copying = await TimeAsync(silos, () => silos.Group(0, 0, Provider).AddReplicaAsync("s4", null, default));
        Judge(world, "adding a replica of 32 MiB", copying, 0, 60);
        Judge(world, "moving half of them by a split", await TimeAsync(silos, SplitAsync), 0, 180);

        async Task FillAsync(int caller)
        {
            for (var key = caller; key < 512; key += Callers)
            {
                await silos.WriteAsync(1, key, New(text));
            }
        }

        async Task SplitAsync()
        {
            await silos.Management(0).SplitGroupAsync(Provider, 0);
            await silos.UntilAsync(() =>
                silos[0].Local.Groups.Find(Provider) is { Count: 2 } now && !now.Unfinished.Any()
            );
        }
    }

    // The counts of reads are for the leader's silo, a follower's, and one without a replica.
    private static async Task CountAsync(World world, int factor, RaftReadMode mode, int[] reads, int[] wakingReads)
    {
        using var silos = await StartAsync(world, groups: 1, factor, Zones, raft => raft.ReadMode = mode);
        var next = 0;
        foreach (var (place, silo) in ((int[])[0, 1, factor]).Index())
        {
            var (read, write) = (reads[place], silo == 0 ? 1 : 2);

            // A silo without a replica may first ask a follower.
            var first = await TimeAsync(silos, () => silos.ReadAsync(silo, next++));
            Judge(world, $"the first read on silo {silo}", first, read - 0.05, (silo == factor ? 2 : read) + 0.05);
            await ExpectAsync("the write that registers the session", 2 * write, WriteAsync);
            for (var round = 0; round < 3; round++)
            {
                await ExpectAsync("a write", write, WriteAsync);
                await ExpectAsync("a read of it", read, ReadAsync);
                await silos.WriteAsync(0, next++, New());
                await ExpectAsync("a read of the leader's write", read, ReadAsync);
                await ExpectAsync("a new grain", read + write, () => silos.WriteAsync(silo, next++, "new"));
                await world.WaitAsync(world.Random.Between(Millis(1), Millis(200)));
            }

            await world.WaitAsync(Seconds(30));
            await ExpectAsync("a write that wakes the group", write, WriteAsync);
            await world.WaitAsync(Seconds(30));
            await ExpectAsync("a read that wakes the group", wakingReads[place], ReadAsync);

            // The next silo's first read would race with the heartbeats that give the woken leader its lease.
            await world.WaitAsync(Millis(200));

            Task WriteAsync() => silos.WriteAsync(silo, next++, New());

            Task ReadAsync() => silos.ReadAsync(silo, next - 1);

            async Task ExpectAsync(string what, int count, Func<Task> call) =>
                Judge(world, $"{what} on silo {silo}", await TimeAsync(silos, call), count - 0.05, count + 0.05);
        }
    }

    private static void Judge(World world, string what, double roundTrips, double least, double most)
    {
        world.Tell($"{what} takes {roundTrips:f2} round trips");
        if (roundTrips < least || roundTrips > most)
        {
            throw new ViolationException($"{what} takes {roundTrips:f2} round trips, and not {least:f2} to {most:f2}");
        }
    }

    private static GrainState<Note> New(string text = "") => new(new Note { Text = text });

    private static async Task<double> TimeAsync(Scene silos, Func<Task> call)
    {
        var began = silos.Cluster.World.Now;
        await call();
        return (silos.Cluster.World.Now - began) / silos.Cluster.Network.RoundTrip!.Value;
    }

    private static async Task<Scene> StartAsync(
        World world,
        int groups,
        int factor,
        TimeSpan roundTrip,
        Action<RaftOptions> configure,
        params RaftIndex[] indexes
    )
    {
        var silos = new Scene(world, factor + 1, orleans => orleans
                .AddNotes(groups, factor, indexes)
                .Configure<RaftOptions>(raft =>
                {
                    (raft.InitialSilos, raft.Autopilot) = (Scene.Names(factor), RaftAutopilotMode.Advise);
                    configure(raft);
                }));
        silos.Cluster.Network.RoundTrip = roundTrip;
        silos.Cluster.Machines.ForEach(static machine => machine.Disk.Slowness = 0);
        await silos.StartAsync([.. Enumerable.Range(0, factor)]);
        await silos.BecomeWholeAsync(Provider);
        await silos.StartAsync(factor);
        await silos.BecomeWholeAsync(Provider);
        for (var group = 0; group < groups; group++)
        {
            await silos.Group(0, group, Provider).TransferLeadershipAsync("s1", default);
        }

        await world.WaitAsync(Millis(300));
        return silos;
    }
}
