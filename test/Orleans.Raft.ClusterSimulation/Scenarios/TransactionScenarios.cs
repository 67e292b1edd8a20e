using Orleans.Transactions;
using Xunit;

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

    [Scenario(Seeds = 1)]
    public static async Task An_abandoned_transaction_gives_up_its_unique_values_at_its_limit(World world)
    {
        using var silos = await StartAsync(world);
        var states = new SimParticipants(silos.Cluster, new(silos.Cluster))
        {
            IsCalm = true,
            Options = new(),
            UniqueValuesOf = static trail => [.. trail.Numbers.Select(static number => $"{number}")],
        };
        Assert.True(await AppendAsync(states, Begin(1), "a"));
        await world.WaitAsync(Seconds(7));
        Assert.Single((await states.StoredAsync("a")).PendingStates);
        await world.WaitAsync(Seconds(3));
        Assert.Empty((await states.StoredAsync("a")).PendingStates);
    }

    private static async Task<Scene> StartAsync(World world)
    {
        var silos = new Scene(world, 3, static orleans => orleans.AddNotes(groups: 1));
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(SiloServices.Storage);
        return silos;
    }

    // A higher number makes it younger.
    private static TransactionInfo Begin(int number) =>
        new(new Guid(number, 0, 0, new byte[8]), DateTime.UnixEpoch, DateTime.UnixEpoch.AddSeconds(number));

    private static Task<bool> AppendAsync(SimParticipants states, TransactionInfo info, string name) =>
        states.CallAsync(name, $"update of {info.Id}", state =>
            state.UpdateAsync(info, static trail => trail.Numbers = [.. trail.Numbers, 1])
        );
}
