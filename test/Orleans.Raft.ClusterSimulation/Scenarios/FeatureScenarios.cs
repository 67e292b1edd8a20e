namespace Orleans.Raft.ClusterSimulation;

/// <summary>Mixes that spend a whole run on one feature. Seeds choose similar ones, but seldom.</summary>
internal static class FeatureScenarios
{
    private static readonly Mix Short = new() { Duration = Seconds(12), FaultPause = Seconds(4) };

    /// <summary>Splits in small pages, with drivers that overlap, and a state store that lags behind the commands.</summary>
    [Scenario(Seeds = 1)]
    public static Task BusySplits(World world) =>
        new Story(
            world,
            Short with
            {
                Groups = 1,
                Faults = Fault.Split,
                Work = Work.Listings,
                SplitPageBytes = 64,
                DeletesOnClear = true,
                StalledWritePercent = 100,
                HasColdRows = world.Random.Percent(50),
                DiskLatency = Millis(4),
                AimedPercent = 50,
            }
        ).RunAsync();

    [Scenario(Seeds = 1)]
    public static async Task A_split_that_callers_outrun_ends_when_their_load_falls(World world)
    {
        var mix = Short with
        {
            Groups = 1,
            Work = Work.Indexes,
            SplitPageBytes = 64,
            NetworkLatency = Millis(12),
            RequestTimeout = Seconds(1),
            CallPause = Millis(700),
        };
        var story = new Story(world, mix);
        await story.RunAsync(_ =>
            new Operator(story.Cluster).Begin(Fault.Split, new RaftGroupId(SiloServices.Storage, 0))
        );
        world.RequireReached(RarePaths.SplitOutrun);
    }

    /// <summary>Backups whose requests are late, while leaders change and groups split.</summary>
    [Scenario(Seeds = 1)]
    public static Task BusyBackups(World world) =>
        new Story(
            world,
            Short with
            {
                Groups = 3,
                Faults = Fault.Backup | world.Random.OneOf(Fault.None, Fault.Split),
                Work = Work.ScheduledBackups,
                HasLongHolds = true,
                AimedPercent = 50,
            }
        ).RunAsync();

    /// <summary>Grains whose writes are canceled or rejected all the time.</summary>
    [Scenario(Seeds = 1)]
    public static Task BusyOutboxes(World world) =>
        new Story(
            world,
            Short with
            {
                Faults = Fault.CancelledCalls | Fault.Transfer | Fault.LostMessages,
                Work = Work.Bank,
                CallPause = Millis(200),
                RequestTimeout = Seconds(1),
                HasTinyQueues = world.Random.Percent(50),
                DeletesOnClear = true,
            }
        ).RunAsync();

    /// <summary>Events wait for a full queue while their groups split, change leaders and are backed up.</summary>
    [Scenario(Seeds = 1)]
    public static Task BusyRelays(World world) =>
        new Story(
            world,
            Short with
            {
                Groups = 1,
                Queues = world.Random.OneOf(1, 2),
                Faults = Fault.Split | Fault.Transfer | world.Random.OneOf(Fault.Backup, Fault.Crash),
                Work = Work.Bank,
                CallPause = Millis(400),
                HasTinyQueues = true,
                SplitPageBytes = 4 << 10,
            }
        ).RunAsync();

    /// <summary>Writes and clears enter the change feed, while their groups split and their outcomes are lost.</summary>
    [Scenario(Seeds = 1)]
    public static Task BusyChangeFeed(World world) =>
        new Story(
            world,
            Short with
            {
                Groups = 1,
                Faults = Fault.Split | Fault.CancelledCalls | world.Random.OneOf(Fault.LostMessages, Fault.Crash),
                Work = Work.Bank | Work.ChangeFeed,
                RequestTimeout = Seconds(1),
                DeletesOnClear = world.Random.Percent(50),
            }
        ).RunAsync();

    /// <summary>The silo that leads the states is down for longer than callers may keep failing.</summary>
    [Scenario(Seeds = 1)]
    public static Task Callers_are_served_while_one_silo_of_three_is_down(World world)
    {
        var story = new Story(
            world,
            new Mix
            {
                Groups = 1,
                RequestTimeout = Seconds(1),
                DeadAfter = Seconds(600),
            }
        );
        return story.RunAsync(async _ =>
        {
            await Health.AwaitAsync(story.Cluster);
            var leader = story.Cluster.LeaderOf(new RaftGroupId(SiloServices.Storage, 0))!.Machine;
            leader.Kill();
            await world.WaitAsync(Seconds(40));
            leader.Start();
        });
    }

    /// <summary>The cluster begins in one zone, and the other two have one silo each.</summary>
    [Scenario(Seeds = 1)]
    public static Task Replicas_spread_over_unequal_zones(World world) =>
        new Story(world, Short with { Silos = 6, Zones = 3, ZoneSkew = 4, CallPause = Seconds(16) }).RunAsync();

    /// <summary>Queries and builds of indexes, while groups split and silos come back with other declarations.</summary>
    [Scenario(Seeds = 1)]
    public static Task BusyIndexes(World world) =>
        new Story(
            world,
            Short with
            {
                Silos = world.Random.OneOf(3, 3, 4),
                Groups = world.Random.OneOf(1, 2, 4),
                Faults =
                    Fault.Split
                    | Fault.CancelledCalls
                    | world.Random.OneOf(Fault.Crash, Fault.Restart, Fault.Transfer, Fault.Backup, Fault.LateMessages),
                Work = Work.Indexes | (world.Random.Percent(20) ? Work.LargeValues : Work.None),
                CallPause = Millis(500),
                SplitPageBytes = world.Random.OneOf(256, 4 << 10),
                DeletesOnClear = world.Random.Percent(50),
                HasTinyLogs = world.Random.Percent(50),
                HasColdRows = world.Random.Percent(30),
                StalledWritePercent = world.Random.OneOf(0, 50),
                AimedPercent = 20,
            }
        ).RunAsync();

    /// <summary>Subscribers publish to their own queue, and use up the reserve of the outbox.</summary>
    [Scenario(Seeds = 1)]
    public static Task FullCycle(World world) =>
        new Story(
            world,
            Short with
            {
                Silos = 1,
                Founders = 1,
                Groups = 1,
                Work = Work.Bank,
                CallPause = Millis(300),
                HasTinyQueues = true,
                HasTinyReserves = true,
            }
        ).RunAsync();

    /// <summary>A group is recovered from a replica that lacks events, or the end of a split.</summary>
    [Scenario(Seeds = 1)]
    public static Task RecoveryFromBehind(World world) =>
        new Story(
            world,
            Short with
            {
                Silos = 5,
                Founders = 5,
                Faults = Fault.LostMajority,
                Work = Work.Bank,
                Duration = Seconds(4),
            }
        ).RunAsync();

    /// <summary>Callers alone don't make the attempts of a backup fail.</summary>
    [Scenario(Seeds = 1)]
    public static Task BackupsAtFirstAttempt(World world)
    {
        const int Backups = 8;
        var story = new Story(world, new Mix { Groups = 1, HasLongHolds = true });
        return story.RunAsync(async _ =>
        {
            await Health.AwaitAsync(story.Cluster);
            var marks = new HashSet<Guid>();
            story.Cluster.Asked += request =>
                marks.UnionWith(request.Barrier is { } step ? [step.BarrierId.ToIdentity()] : []);
            for (var count = 0; count < Backups; count++)
            {
                await new Operator(story.Cluster).Begin(Fault.Backup);
            }

            // The leader may move once, to its preferred silo.
            if (marks.Count is < Backups or > Backups + 1)
            {
                throw new ViolationException(
                    $"{Backups} backups of a healthy cluster have taken {marks.Count} attempts"
                );
            }
        });
    }
}
