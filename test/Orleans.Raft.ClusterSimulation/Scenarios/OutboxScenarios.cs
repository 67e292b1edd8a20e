using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Situations of the outbox that random faults bring about too seldom.</summary>
internal static class OutboxScenarios
{
    // The clear stores the events of the uncertain write. If that write applied afterwards, they would be published twice.
    [Scenario(Seeds = 1)]
    public static async Task A_clear_keeps_an_uncertain_first_write_from_applying(World world)
    {
        var mix = new Mix
        {
            Work = Work.Bank,
            DeletesOnClear = true,
            Groups = 1,
        };
        var cluster = new SimCluster(world, mix, new SimSink(world));
        await Health.AwaitAsync(cluster);
        var leader = cluster.LeaderOf(new RaftGroupId(SiloServices.Storage, 0));
        var (silo, id) = (cluster.Active.First(one => one != leader), GrainId.Create("account", "a"));
        var (earlier, account) = (
            await ActivateAsync(silo, GrainId.Create("account", "b")),
            await ActivateAsync(silo, id)
        );

        // A silo's first write needs other answers before it can be sent.
        await PayAsync(earlier);
        cluster.Network.Cuts.Add((from, _) => from == silo.Machine);
        var writing = PayAsync(account);
        Assert.Equal(Outcome.Unknown, await Outcomes.OfAsync(writing));
        cluster.Network.Cuts.Clear();
        await Health.AwaitAsync(cluster);
        await silo.Process.CallAsync(() => account.CallAsync(() => account.Persistent.ClearStateAsync()));

        // This write expects what the uncertain one does.
        var storage = silo.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage);
        var late = silo.Process.CallAsync(() =>
            storage.WriteStateAsync(SimActivation.StateName, id, new GrainState<Account>(new()))
        );
        Assert.Equal(Outcome.Conflict, await Outcomes.OfAsync(late));
        cluster.Destroy();
    }

    private static Task<SimActivation> ActivateAsync(SimSilo silo, GrainId id) =>
        silo.Process.CallAsync(async () =>
        {
            var activation = new SimActivation(silo, id, isReentrant: false);
            await activation.CallAsync(static () => Task.CompletedTask);
            return activation;
        });

    private static Task PayAsync(SimActivation account) =>
        account.Silo.Process.CallAsync(() =>
            account.CallAsync(() =>
            {
                account.Outbox.Add(
                    SimActivation.StreamOf<Payment>(StreamId.Create("payments", "c")),
                    new Payment(1, "a", [], 0, [])
                );
                return account.Persistent.WriteStateAsync();
            })
        );
}
