using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary>Says where it is, and writes.</summary>
[Alias("Orleans.Raft.Cluster.Tests.IPlacedGrain")]
public interface IPlacedGrain : IGrainWithIntegerKey
{
    [Alias("Where")]
    Task<string> Where();
}

/// <summary>A grain that wants to be beside the leader of its state's group.</summary>
[RaftPlacement("place")]
public sealed class PlacedGrain([PersistentState("place")] IPersistentState<CounterState> state, ILocalSiloDetails silo)
    : Grain,
        IPlacedGrain
{
    public async Task<string> Where()
    {
        await state.WriteStateAsync();
        return silo.Name;
    }
}

[Trait("Pace", "Light")]
[Collection(nameof(ProvidersFixture))]
public sealed class RaftPlacementTests(ProvidersFixture fixture)
{
    [Fact]
    public async Task A_grain_with_RaftPlacement_is_activated_where_its_groups_leader_is()
    {
        var silos = new HashSet<string>();
        for (var key = 0; key < 40; key++)
        {
            // Leaders may still move while the cluster is young: what counts is who leads before and after.
            var silo = await Until.AsyncTrue(
                async () =>
                {
                    var grain = fixture.Grains().GetGrain<IPlacedGrain>(key);
                    var before = await fixture.LeaderOfAsync(grain.GetGrainId(), "place");
                    var where = await grain.Where();
                    return (
                        Where: where,
                        Before: before,
                        After: await fixture.LeaderOfAsync(grain.GetGrainId(), "place")
                    );
                },
                found => found.Before != found.After || found.Where == found.Before
            );
            silos.Add(silo.Where);
        }

        Assert.True(silos.Count > 1, $"all 40 grains are on {string.Join(", ", silos)}");
    }

    [Fact]
    public async Task A_silo_without_the_provider_can_call_a_grain_with_RaftPlacement()
    {
        await using var silos = new SiloSet(2, (orleans, silo) =>
        {
            if (silo == 0)
            {
                // A front end: it knows the interface and not the class.
                orleans.Configure<GrainTypeOptions>(types => types.Classes.Remove(typeof(PlacedGrain)));
            }
            else
            {
                orleans
                    .AddRaft(raft => (raft.InitialSilos, raft.InMemory) = (["s2"], true))
                    .AddRaftGrainStorageAsDefault();
            }
        });
        await silos.StartAsync(0);
        await silos.StartAsync(1);
        var grains = silos[0].GetRequiredService<IGrainFactory>();

        // The interface has a class once the other silo's types are known here.
        await Until.AsyncTrue(
            () => Task.FromResult(Record.Exception(() => grains.GetGrain<IPlacedGrain>(1))),
            failure => failure is null
        );
        var where = await Until.AsyncTrue(() => grains.GetGrain<IPlacedGrain>(1).Where(), _ => true);
        Assert.Equal("s2", where);
    }
}
