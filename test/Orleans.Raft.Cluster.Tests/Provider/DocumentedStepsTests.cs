using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Serialization.Configuration;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary>The steps in docs/grain-state.md#serializers and docs/grain-state.md#working-with-stored-states work as described.</summary>
[Trait("Pace", "Light")]
[Trait("Suite", "Quick")]
[Collection(nameof(ProvidersFixture))]
public sealed class DocumentedStepsTests(ProvidersFixture fixture)
{
    [Fact]
    public async Task A_state_class_without_attributes_is_rejected_by_default_and_stored_with_the_JSON_serializer()
    {
        await using var silos = new SiloSet(1, (silo, _) =>
        {
            silo.AddRaft(SiloSet.InMemory(1)).AddRaftGrainStorageAsDefault(options => options.Groups = 1);
            silo.AddRaftGrainStorage("json", options => options.Groups = 1);
            silo.Services.AddKeyedSingleton<IGrainStorageSerializer, JsonGrainStorageSerializer>("json");
            silo.Services.Configure<TypeManifestOptions>(types => types.AddAllowedAssembly(typeof(PlainCart).Assembly));
        });
        await silos.StartAsync(0);
        var id = GrainId.Create("cart", "alice");
        var state = new GrainState<PlainCart>(new PlainCart { Owner = "Alice" });

        await Assert.ThrowsAsync<CodecNotFoundException>(() =>
            silos[0].GetRequiredKeyedService<IGrainStorage>("Default").WriteStateAsync("cart", id, state)
        );
        await silos[0].GetRequiredKeyedService<IGrainStorage>("json").WriteStateAsync("cart", id, state);

        var catalog = silos[0].GetRequiredKeyedService<IRaftStorageCatalog>("json");
        var record = await catalog.ReadAsync(id, "cart", RaftReadOptions.Linearizable, CancellationToken.None);
        Assert.Equal("Alice", record?.GetState<PlainCart>()?.Owner);
    }

    [Fact]
    public async Task A_state_that_keeps_its_grain_from_activating_is_cleared_with_the_ETag_that_the_catalog_returns()
    {
        var storage = fixture.Storage("Default");
        var catalog = fixture.Catalog("Default");
        var grain = fixture.Grains().GetGrain<ICounterGrain>("unreadable");
        var id = grain.GetGrainId();
        await storage.WriteStateAsync("counter", id, new GrainState<string>("not a counter"));
        await Assert.ThrowsAnyAsync<Exception>(grain.Read);

        var record = await catalog.ReadAsync(id, "counter", RaftReadOptions.Linearizable, CancellationToken.None);
        await storage.ClearStateAsync("counter", id, new GrainState<CounterState> { ETag = record!.ETag });

        Assert.Equal(0, await Until.AsyncTrue(grain.Read, _ => true));
        Assert.Equal(1, await grain.Increment());
    }

    public sealed class PlainCart
    {
        public string Owner { get; set; } = "";
    }
}
