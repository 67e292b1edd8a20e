namespace Orleans.Raft.ClusterSimulation;

internal static class TransactionScenarios
{
    /// <summary>
    /// Transactions with several activations of each state and lost messages, through splits and a restore.
    /// </summary>
    [Scenario(Seeds = 2)]
    public static Task BusyTransactions(World world) =>
        new Story(
            world,
            new Mix
            {
                Duration = Seconds(30),
                FaultPause = Seconds(6),
                Groups = world.Random.OneOf(1, 2),
                Faults =
                    Fault.Split
                    | Fault.Backup
                    | world.Random.OneOf(Fault.Crash, Fault.Pause, Fault.Partition, Fault.LateMessages),
                HasTransactions = true,
                CallPause = Millis(200),
                RequestTimeout = Seconds(1),
                DeletesOnClear = world.Random.Percent(50),
            }
        ).RunAsync();
}
