namespace Orleans.Raft.ClusterSimulation;

/// <summary>Runs in which most states are packed (docs/safety/states.md#patches).</summary>
internal static class PatchScenarios
{
    /// <summary>Listings, queries, backups and increments of patched states, while groups split and silos crash.</summary>
    [Scenario(Seeds = 1)]
    public static Task BusyPatches(World world) =>
        RunAsync(
            world,
            Work.Listings | Work.Indexes | Work.ScheduledBackups | Work.Increments,
            Fault.Split | Fault.Crash,
            Seconds(16)
        );

    /// <summary>The states in the change feed stay plain, beside packed ones that have events or expire.</summary>
    [Scenario(Seeds = 1)]
    public static Task PackingBesideTheFeed(World world) =>
        RunAsync(world, Work.Bank | Work.ChangeFeed | Work.Expiry, Fault.Transfer, Seconds(5));

    private static Task RunAsync(World world, Work work, Fault faults, TimeSpan duration)
    {
        var mix = new Mix
        {
            Work = work,
            Faults = faults,
            Duration = duration,
            CallPause = Seconds(0.5),
            HasLongHolds = true,
            HasColdRows = world.Random.Percent(50),
            ExceedsCache = world.Random.Percent(50),
            DeletesOnClear = world.Random.Percent(50),
            HasTinyLogs = world.Random.Percent(50),
        };
        var story = new Story(world, mix);
        world.LimitDivisor = 256;
        world.Tell("with 1/256 of the limits instead");
        return story.RunAsync();
    }
}
