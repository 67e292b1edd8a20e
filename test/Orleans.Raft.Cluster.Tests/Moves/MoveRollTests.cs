using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Provider;
using Orleans.Raft.Cluster.Tests.Provider.Backing;
using Orleans.Runtime;
using Orleans.Runtime.Placement;
using Orleans.Storage;
using StackExchange.Redis;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>The deployment in docs/migration.md that brings Raft to silos which have had none, and its rollback.</summary>
[Trait("Suite", "Nightly")]
[Trait("Verdict", "Safety")]
public sealed class MoveRollTests
{
    private static readonly string[] Providers = ["shop", "deleting"];

    [SkippableFact]
    public async Task Grains_work_on_each_silo_while_a_move_is_rolled_out_and_back()
    {
        using var data = new TemporaryDirectory();
        await using var redis = await DatabaseServer.StartAsync("redis");
        var (hasRaft, shared, writes) = (false, GrainId.Create("basket", "shared"), 0);
        await using var silos = new SiloSet(
            3,
            (orleans, silo) => Configure(orleans, redis, Path.Combine(data.Path, $"{silo}"), hasRaft),
            canRestartFirst: true
        );
        await silos.StartAsync(0, 1, 2);
        await RollAsync(toRaft: true);
        await silos.BecomeWholeAsync("shop");
        await silos.BecomeWholeAsync("deleting");
        var moves = Array.ConvertAll(Providers, name => silos[0].GetRequiredKeyedService<IRaftMoveManagement>(name));
        await Task.WhenAll(moves.Select(static move => move.StartAsync()));
        await UseAsync();
        await UseIdleAsync(silos, 1);
        await Task.WhenAll(moves.Select(static move => move.BackAsync()));
        await RollAsync(toRaft: false);
        await UseIdleAsync(silos, 3);

        async Task RollAsync(bool toRaft)
        {
            hasRaft = toRaft;
            for (var silo = 0; silo < 3; silo++)
            {
                await (!toRaft && silo == 2 ? UseIdleAsync(silos, 2) : Task.CompletedTask);
                await silos.StopAsync(silo);
                await silos.StartAsync(silo);
                await UseAsync();
            }
        }

        // Each silo activates a new grain, and continues the state that the silo before it has written.
        async Task UseAsync()
        {
            foreach (var silo in silos.Running.Select(number => silos[number]))
            {
                var address = silo.GetRequiredService<ILocalSiloDetails>().SiloAddress;
                RequestContext.Set(IPlacementDirector.PlacementHintKey, address);
                var basket = silo.GetRequiredService<IGrainFactory>().GetGrain<IBasketGrain>($"{Guid.NewGuid()}");
                await basket.AddAsync("tea");
                Assert.Equal(1, await basket.CountAsync());

                var (storage, state) = (
                    silo.GetRequiredKeyedService<IGrainStorage>("shop"),
                    new GrainState<Basket>(new())
                );
                await storage.ReadStateAsync("contents", shared, state);
                Assert.Equal(writes++, state.State!.Items.Count);
                state.State.Items.Add("tea");
                await storage.WriteStateAsync("contents", shared, state);
            }
        }
    }

    // These grains stay active on the last silo, and still have Raft's ETags when its groups have no majority.
    private static async Task UseIdleAsync(SiloSet silos, int round)
    {
        var grains = silos[2].GetRequiredService<IGrainFactory>();
        RequestContext.Set(
            IPlacementDirector.PlacementHintKey,
            silos[2].GetRequiredService<ILocalSiloDetails>().SiloAddress
        );
        await grains.GetGrain<IAccountGrain>("idle").Add(1);
        await grains.GetGrain<IBasketGrain>("idle").AddAsync("tea");
        Assert.Equal(round, await grains.GetGrain<IAccountGrain>("idle").Balance());
        Assert.Equal(round, await grains.GetGrain<IBasketGrain>("idle").CountAsync());
    }

    private static void Configure(ISiloBuilder orleans, DatabaseServer redis, string directory, bool hasRaft)
    {
        // The default directory deactivates grains when their part of it changes hands.
#pragma warning disable ORLEANSEXP003 // Orleans marks the other directory as experimental.
        orleans.UseTransactions().AddDistributedGrainDirectory();
#pragma warning restore ORLEANSEXP003
        foreach (var name in hasRaft ? ["old"] : Providers)
        {
            orleans.AddRedisGrainStorage(name, options =>
                options.ConfigurationOptions = ConfigurationOptions.Parse(redis.Connection)
            );
        }

        foreach (var name in hasRaft ? Providers : [])
        {
            orleans
                .AddRaft(raft => (raft.InitialSilos, raft.DataDirectory) = (SiloSet.Names(3), directory))
                .AddRaftGrainStorage(name, static (RaftGrainStorageOptions options) =>
                {
                    options.Groups = 2;
                    options.MoveFrom("old");
                });
        }
    }
}
