namespace Orleans.Raft.ClusterSimulation;

/// <summary>Runs with a <see cref="UniqueWorkload"/>.</summary>
internal static class UniqueScenarios
{
    private static readonly Mix Short = new()
    {
        HasUniqueNames = true,
        Duration = Seconds(12),
        FaultPause = Seconds(3),
        CallPause = Millis(300),
    };

    /// <summary>Groups split, messages are lost or late, and a backup is restored.</summary>
    [Scenario(Seeds = 1)]
    public static Task BusyUniqueNames(World world) =>
        new Story(
            world,
            Short with
            {
                Groups = world.Random.OneOf(1, 2, 4),
                Faults =
                    Fault.Split
                    | Fault.Backup
                    | Fault.CancelledCalls
                    | world.Random.OneOf(Fault.LostMessages, Fault.LateMessages)
                    | world.Random.OneOf(Fault.Crash, Fault.Pause, Fault.Partition, Fault.WrongClocks),
                RequestTimeout = Seconds(world.Random.OneOf(1, 10)),
                SplitPageBytes = world.Random.OneOf(512, 4 << 10),
                HasTinyLogs = world.Random.Percent(50),
                HasColdRows = world.Random.Percent(30),
                StalledWritePercent = world.Random.OneOf(0, 50),
                AimedPercent = 30,
            }
        ).RunAsync();

    /// <summary>A group is recovered from a replica that lacks the reservations of states in other groups.</summary>
    [Scenario(Seeds = 1)]
    public static Task LostReservations(World world) =>
        new Story(
            world,
            Short with
            {
                Silos = 5,
                Founders = 5,
                Groups = 5,
                Faults = Fault.LostMajority,
                Duration = Seconds(2),
            }
        ).RunAsync();
}
