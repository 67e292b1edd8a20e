using Orleans.Configuration;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Busy groups save messages and syncs: their leaders gather, and spare followers get entries in runs.
/// </summary>
internal static class SharedRoundScenarios
{
    private const string Provider = SiloServices.UsualStorage;

    private static readonly TimeSpan RoundTrip = Millis(2);

    [Scenario(Seeds = 1)]
    public static Task Spare_followers_of_three_get_runs_and_delay_nothing(World world) => RunsAsync(world, factor: 3);

    [Scenario(Seeds = 1)]
    public static Task Spare_followers_of_five_get_runs_and_delay_nothing(World world) => RunsAsync(world, factor: 5);

    [Scenario(Seeds = 1)]
    public static async Task A_busy_group_has_one_entry_open_unless_its_followers_are_far(World world)
    {
        Assert.InRange(await CountOpenEntriesAsync(Millis(0.8)), 0.5, 1);
        Assert.InRange(await CountOpenEntriesAsync(Millis(2)), 1.2, 6);

        // An entry is open for a round trip, so this is how many there are on average.
        async Task<double> CountOpenEntriesAsync(TimeSpan roundTrip)
        {
            using var silos = await StartAsync(world, groups: 1, factor: 3, isBalanced: false, roundTrip);
            var group = silos.Group(0, 0, Provider);
            await group.TransferLeadershipAsync("s1", default);
            await WriteForAsync(Millis(250));
            var before = (await group.GetStatusAsync(default)).Committed;
            var length = await WriteForAsync(25 * roundTrip);
            return ((await group.GetStatusAsync(default)).Committed - before) / (length / roundTrip);

            async Task<TimeSpan> WriteForAsync(TimeSpan time)
            {
                var began = world.Now;
                await Task.WhenAll(Enumerable.Range(0, 12).Select(CallAsync));
                return world.Now - began;

                async Task CallAsync(int caller)
                {
                    while (world.Now - began < time)
                    {
                        await world.WaitAsync(world.Random.NextDouble() * roundTrip);
                        await WriteAsync(silos, 0, world.Random.Next());
                    }
                }
            }
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task Leaders_gather_while_their_silo_has_room(World world)
    {
        using var silos = await StartAsync(world, groups: 3, factor: 3, isBalanced: true);
        await UntilLeadersAsync(3);
        var (next, isOver) = (0, false);
        var callers = Task.WhenAll(Enumerable.Range(0, 3).Select(CallAsync));
        var leader = (await UntilLeadersAsync(1))[0];

        // A silo with idle cores has room, although its threads wait in bursts.
        Enumerable.Range(0, 3).ToList().ForEach(silo => silos[silo].Process.HasBursts = true);
        await world.WaitAsync(Seconds(15));
        Assert.Equal(leader, Assert.Single(await LeadersAsync()));
        Enumerable.Range(0, 3).ToList().ForEach(silo => silos[silo].Process.HasBursts = false);

        // Silos on one busy machine have nothing to give each other.
        Enumerable.Range(0, 3).ToList().ForEach(silo => silos[silo].Process.HasBusyProcessors = true);
        await world.WaitAsync(Seconds(7));
        Assert.Equal(leader, Assert.Single(await LeadersAsync()));

        Enumerable
            .Range(0, 3)
            .ToList()
            .ForEach(silo => silos[silo].Process.HasBusyProcessors = silos[silo].Name == leader);
        await UntilLeadersAsync(3);
        isOver = true;
        await callers;

        Enumerable.Range(0, 3).ToList().ForEach(silo => silos[silo].Process.HasBusyProcessors = false);
        await UntilLeadersAsync(1);

        async Task CallAsync(int silo)
        {
            while (!isOver)
            {
                await WriteAsync(silos, silo, next++);
            }
        }

        async Task<string?[]> LeadersAsync() =>
            [
                .. (await silos.Management(0).GetGroupsAsync())
                    .Where(static group => group.Name == Provider)
                    .Select(static group => group.Leader)
                    .Distinct(),
            ];

        Task<string?[]> UntilLeadersAsync(int count) =>
            silos.UntilAsync(LeadersAsync, leaders => leaders.Length == count && !leaders.Contains(null));
    }

    // As when a burst of grain calls fills the connection between the last two silos.
    [Scenario(Seeds = 1)]
    public static async Task A_leader_that_has_lost_its_majority_serves_as_soon_as_a_channel_is_back(World world)
    {
        using var silos = await StartAsync(world, groups: 1, factor: 3, isBalanced: false);
        await silos.Group(0, 0, Provider).TransferLeadershipAsync("s1", default);
        var cuts = silos.Cluster.Network.Cuts;
        cuts.Add(static (from, to) => from.Number == 3 || to.Number == 3);
        for (var turn = 0; turn < 5; turn++)
        {
            await WriteAsync(silos, 1, turn);
            cuts.Add(static (from, to) => from != to);
            var read = silos.ReadAsync(1, turn);
            await world.WaitAsync(Millis(2300 + (170 * turn)));
            cuts.RemoveAt(1);
            var healed = world.Now;
            await read;

            // A handshake that was lost just before is given up only after half an election timeout.
            Assert.InRange(world.Now - healed, TimeSpan.Zero, Millis(700));
        }
    }

    private static async Task RunsAsync(World world, int factor)
    {
        using var silos = await StartAsync(world, groups: 1, factor, isBalanced: false);
        await silos.Group(0, 0, Provider).TransferLeadershipAsync("s1", default);
        var disks = silos.Cluster.Machines.ConvertAll(static machine => machine.Disk);
        var next = 0;
        await WriteManyAsync(200);

        var syncs = await CountSyncsAsync(() => WriteManyAsync(200));
        var spare = Enumerable.Range(0, factor).Where(silo => syncs[silo] < 40).ToArray();
        Assert.Equal(factor / 2, spare.Length);

        // The last copies follow without a further write.
        await WriteManyAsync(1);
        await world.WaitAsync(Millis(55));
        Assert.All(await CountSyncsAsync(() => world.WaitAsync(Millis(200))), static count => Assert.Equal(0, count));

        // With five replicas, the leader has to ask another one for a read.
        foreach (var silo in spare)
        {
            await WriteManyAsync(75);
            Assert.InRange(await TimeAsync(() => silos.ReadAsync(silo, next - 1)), 0, (factor / 2) + 0.05);
        }

        // Whichever disk is late, the others get the entry after a few round trips, and not only with the next tick.
        for (var turn = 0; turn < 3 * factor; turn++)
        {
            await WriteManyAsync(130 + turn);
            var late = disks[turn % factor];
            late.HangsUntil = world.Now + Millis(40);
            var write = Task.CompletedTask;
            var synced = await CountSyncsAsync(() =>
            {
                write = WriteManyAsync(1);
                return world.WaitAsync(7 * RoundTrip);
            });
            Assert.InRange(synced.Count(static count => count > 0), (factor / 2) + 1, factor);
            await write;
        }

        async Task WriteManyAsync(int count)
        {
            while (count-- > 0)
            {
                await WriteAsync(silos, 0, next++);
            }
        }

        async Task<long[]> CountSyncsAsync(Func<Task> work)
        {
            var before = disks.ConvertAll(static disk => disk.Content.Sequence);
            await work();
            return [.. disks.Zip(before, static (disk, sequence) => disk.Content.Sequence - sequence)];
        }

        async Task<double> TimeAsync(Func<Task> call)
        {
            var began = world.Now;
            await call();
            return (world.Now - began) / RoundTrip;
        }
    }

    private static Task WriteAsync(Scene silos, int silo, int key) =>
        silos.WriteAsync(silo, key, new GrainState<Note>(new()));

    private static async Task<Scene> StartAsync(
        World world,
        int groups,
        int factor,
        bool isBalanced,
        TimeSpan? roundTrip = null
    )
    {
        var silos = new Scene(world, factor, orleans =>
            orleans
                .AddNotes(groups, factor)
                .Configure<RaftOptions>(raft =>
                    (raft.InitialSilos, raft.LeaderBalancing, raft.LeaderBalancingInterval) = (
                        Scene.Names(factor),
                        isBalanced,
                        Millis(500)
                    )
                )
        );
        silos.Cluster.Network.RoundTrip = roundTrip ?? RoundTrip;
        silos.Cluster.Machines.ForEach(static machine => machine.Disk.Slowness = 0);
        await silos.StartAsync([.. Enumerable.Range(0, factor)]);
        await silos.BecomeWholeAsync(Provider);
        return silos;
    }
}
