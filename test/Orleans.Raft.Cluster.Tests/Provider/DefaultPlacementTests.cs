using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Metadata;
using Orleans.Placement;
using Orleans.Providers;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.States;
using Orleans.Runtime;
using Orleans.Runtime.Placement;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

[Alias("Orleans.Raft.Cluster.Tests.IUnmarkedGrain")]
public interface IUnmarkedGrain : IGrainWithIntegerKey
{
    [Alias("Where")]
    Task<string> Where();
}

/// <summary>Has no placement attribute, and its first state is not in Raft.</summary>
public sealed class UnmarkedGrain(
    [PersistentState("first", "memory")] IPersistentState<CounterState> first,
    [PersistentState("second")] IPersistentState<CounterState> second,
    ILocalSiloDetails silo
) : Grain, IUnmarkedGrain
{
    public async Task<string> Where()
    {
        await Task.WhenAll(first.WriteStateAsync(), second.WriteStateAsync());
        return silo.Name;
    }
}

[Alias("Orleans.Raft.Cluster.Tests.INeverCalledGrain")]
public interface INeverCalledGrain : IGrainWithIntegerKey;

[StorageProvider(ProviderName = "deleting")]
public sealed class BaseStateGrain : Grain<CounterState>, INeverCalledGrain;

[StorageProvider(ProviderName = "memory")]
public sealed class ElsewhereStateGrain : Grain<CounterState>, INeverCalledGrain;

[PreferLocalPlacement]
public sealed class LocalStateGrain : Grain<CounterState>, INeverCalledGrain;

/// <summary>What <c>UseRaftPlacement</c> does.</summary>
[Trait("Pace", "Light")]
public sealed class DefaultPlacementTests
{
    [Fact]
    public async Task Grains_with_a_state_in_Raft_and_no_placement_of_their_own_are_activated_on_their_leaders_silo()
    {
        await using var silos = new SiloSet(3, (orleans, _) =>
            orleans
                .UseRaftPlacement()
                .AddRaft(SiloSet.InMemory(3))
                .AddRaftGrainStorageAsDefault(storage => storage.Groups = 3)
                .AddRaftGrainStorage("deleting", storage => storage.Groups = 1)
                .AddMemoryGrainStorage("memory")
        );
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync("Default");

        Assert.Equal("second in Default", PlacementOf(silos[0], typeof(UnmarkedGrain)));
        Assert.Equal("cell in Default", PlacementOf(silos[0], typeof(GenericCell<>)));
        Assert.Equal("state in deleting", PlacementOf(silos[0], typeof(BaseStateGrain)));
        Assert.Equal("balance in deleting", PlacementOf(silos[0], typeof(AccountGrain)));
        Assert.Equal($"{typeof(SumGrain)} in Default", PlacementOf(silos[0], typeof(SumGrain)));
        Assert.Equal("place in Default", PlacementOf(silos[0], typeof(PlacedGrain)));
        Assert.Equal(nameof(PreferLocalPlacement), PlacementOf(silos[0], typeof(LocalStateGrain)));
        Assert.Equal(nameof(ResourceOptimizedPlacement), PlacementOf(silos[0], typeof(ElsewhereStateGrain)));
        Assert.Equal(nameof(ResourceOptimizedPlacement), PlacementOf(silos[0], typeof(ListenerGrain)));

        // Each attempt takes new grains, since a grain stays where it is when a young cluster's leaders still move.
        var key = 0;
        await Until.AsyncTrue(
            () => Task.WhenAll(Enumerable.Range(0, 30).Select(_ => IsBesideLeaderAsync(silos, key++))),
            found => found.All(isBeside => isBeside)
        );
    }

    private static async Task<bool> IsBesideLeaderAsync(SiloSet silos, int key)
    {
        var grain = silos[0].GetRequiredService<IGrainFactory>().GetGrain<IUnmarkedGrain>(key);
        var router = new GroupRouter(
            silos[0].GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId,
            "Default",
            silos[0].GetRequiredService<IRaftGroupFactory>()
        );
        var location = await router.LocateAsync(grain.GetGrainId(), "second", CancellationToken.None);
        return await grain.Where() == (await location.Group.GetStatusAsync(CancellationToken.None)).Leader;
    }

    private static string PlacementOf(IServiceProvider silo, Type grainClass)
    {
        var type = silo.GetRequiredService<GrainTypeResolver>().GetGrainType(grainClass);
        var strategy = silo.GetRequiredService<PlacementStrategyResolver>().GetPlacementStrategy(type);
        return strategy is RaftPlacement raft ? $"{raft.StateName} in {raft.ProviderName}" : strategy.GetType().Name;
    }
}
