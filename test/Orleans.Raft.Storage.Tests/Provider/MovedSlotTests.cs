using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Slots that other groups own than those that had them when the family was created.</summary>
public sealed class MovedSlotTests
{
    private static readonly GrainId Grain = GrainId.Create("cart", "42");

    private readonly FakeRaftGroups _groups = new()
    {
        FeatureLevel = FeatureLevels.SlotsOfGrains,
        SlotRule = SlotRule.Grain,
        Birth = index => LocalGroup.BirthOf((index + 3) % 16, 16),
    };

    [Fact]
    public async Task A_write_is_refused_once_and_then_goes_to_the_group_that_owns_the_slot()
    {
        var storage = _groups.Services().GetRequiredKeyedService<IGrainStorage>("raft");
        var state = new GrainState<Cart> { State = new Cart("one") };
        await storage.WriteStateAsync("s", Grain, state);
        var applied = _groups.Applied;
        state.State = new Cart("two");
        await storage.WriteStateAsync("s", Grain, state);
        Assert.Equal(applied + 1, _groups.Applied);

        var read = new GrainState<Cart>();
        await storage.ReadStateAsync("s", Grain, read);
        Assert.Equal(("two", state.ETag), (read.State!.Text, read.ETag));
    }

    [Fact]
    public async Task Reads_lists_imports_and_clears_find_the_owner_too()
    {
        var services = _groups.Services();
        var catalog = services.GetRequiredKeyedService<IRaftStorageCatalog>("raft");
        var source = new FakeRaftGroups().Services().GetRequiredKeyedService<IGrainStorage>("raft");
        var state = new GrainState<Cart> { State = new Cart("one") };
        await source.WriteStateAsync("s", Grain, state);
        var imported = await catalog.ImportAsync<Cart>(source, "s", Grains(), null, CancellationToken.None);
        Assert.Equal(1, imported.Written);
        var record = await catalog.ReadAsync(Grain, "s", RaftReadOptions.Linearizable, CancellationToken.None);
        Assert.Equal("one", record!.GetState<Cart>()!.Text);

        var storage = _groups.Services().GetRequiredKeyedService<IGrainStorage>("raft");
        var read = new GrainState<Cart>();
        await storage.ReadStateAsync("s", Grain, read);
        await storage.ClearStateAsync("s", Grain, read);
        Assert.False(read.RecordExists);
    }

    [Fact]
    public async Task A_slot_that_no_group_owns_is_a_definite_failure_that_names_it()
    {
        var groups = new FakeRaftGroups
        {
            FeatureLevel = FeatureLevels.SlotsOfGrains,
            SlotRule = SlotRule.Grain,
            Birth = static _ => LocalGroup.BirthOf(0, 4096),
        };
        var storage = groups.Services().GetRequiredKeyedService<IGrainStorage>("raft");
        var state = new GrainState<Cart> { State = new Cart("one") };
        var slot = GrainSlot.Of(SlotRule.Grain, "tests", "raft", Grain, "s");
        var error = await Assert.ThrowsAsync<RaftException>(() => storage.WriteStateAsync("s", Grain, state));
        Assert.Contains($"slot {slot} of provider raft", error.Message, StringComparison.Ordinal);
        Assert.Null(state.ETag);
    }

    private static async IAsyncEnumerable<GrainId> Grains()
    {
        await Task.Yield();
        yield return Grain;
    }
}
