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

    /// <summary>Each of a few states has two activations that both serve, so that their locks exclude nothing.</summary>
    [Scenario(Seeds = 1)]
    public static async Task Transactions_have_one_order_beside_twin_activations(World world)
    {
        using var silos = await StartAsync(world);
        var workload = new TransactionWorkload(silos.Cluster, new(silos.Cluster), hasTwins: true);
        await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => CallAsync()));
        await workload.CheckAsync();
        world.RequireReached("transactions: one that has only read some states commits");

        async Task CallAsync()
        {
            for (var count = 0; count < 200; count++)
            {
                await workload.RunSomeAsync();
                await world.WaitAsync(world.Random.Between(Millis(0.1), Millis(20)));
            }
        }
    }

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

    /// <summary>Each member holds one state, and wants the next. A still younger transaction waits beside them.</summary>
    [Scenario(Seeds = 2)]
    public static async Task Only_the_youngest_member_of_a_deadlock_aborts_and_it_does_so_at_once(World world)
    {
        using var silos = await StartAsync(world);
        var states = new SimParticipants(silos.Cluster, new(silos.Cluster)) { IsCalm = true, Options = new() };
        foreach (var size in (int[])[2, 3, 4, 7])
        {
            int[] ring = [.. Enumerable.Range(10 * size, size).OrderBy(_ => world.Random.Next())];
            var members = Array.ConvertAll(ring, Begin);
            for (var at = 0; at < size; at++)
            {
                Assert.True(await AppendAsync(states, members[at], $"{ring[at]}"));
            }

            var beside = AppendLastAsync(states, Begin(1000 + size), $"{ring[0]}");
            await world.WaitAsync(Millis(50));
            var began = world.Now;
            var results = await Task.WhenAll(
                members.Select((member, at) => AppendLastAsync(states, member, $"{ring[(at + 1) % size]}"))
            );
            Assert.Equal(ring.Select(number => number != ring.Max()), results);
            Assert.True(await beside);
            Assert.InRange(world.Now - began, TimeSpan.Zero, Millis(100));
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task Transactions_that_wait_for_long_in_no_cycle_do_not_abort(World world)
    {
        using var silos = await StartAsync(world);
        var states = new SimParticipants(silos.Cluster, new(silos.Cluster)) { IsCalm = true, Options = new() };
        var (first, slow, last) = (Begin(1), Begin(2), Begin(3));
        Assert.True(await AppendAsync(states, slow, "a"));
        Assert.True(await AppendAsync(states, first, "b"));
        var waiting = Task.WhenAll(AppendLastAsync(states, first, "a"), AppendLastAsync(states, last, "b"));
        await world.WaitAsync(Seconds(6));
        Assert.True(await AppendLastAsync(states, slow, "a"));
        Assert.All(await waiting, Assert.True);
    }

    // The transaction then gives up its locks.
    private static async Task<bool> AppendLastAsync(SimParticipants states, TransactionInfo info, string name)
    {
        var isDone = await AppendAsync(states, info, name);
        foreach (var participant in info.Participants.Keys)
        {
            states.Send(participant, info.TransactionId, "abort", state =>
            {
                state.Abort(info.TransactionId);
                return Task.CompletedTask;
            });
        }

        return isDone;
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
        states.CallAsync(name, info.TransactionId, "update of", state =>
            state.UpdateAsync(info, static trail => trail.Numbers = [.. trail.Numbers, 1])
        );
}
