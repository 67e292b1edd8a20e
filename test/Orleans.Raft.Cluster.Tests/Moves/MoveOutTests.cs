using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Advice;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>
/// The steps in docs/migration.md move states that have always been in Raft to Orleans' memory storage.
/// </summary>
[Trait("Pace", "Light")]
public sealed class MoveOutTests
{
    private static readonly GrainId Wrong = GrainId.Create("basket", "lossy");

    [Fact]
    [Trait("Suite", "Quick")]
    [Trait("Remedy", "move-stuck: move status")]
    public async Task An_operator_moves_active_grains_out_and_is_told_what_cannot_work_meanwhile()
    {
        using var backups = new TemporaryDirectory();
        await using var scene = new AdminScene(silos: 2, founders: 2, groups: 2, (orleans, _) =>
            orleans
                .Configure<RaftBackupOptions>(options => options.Directory = backups.Path)
                .AddMemoryGrainStorage("new")
                .AddRaftGrainStorage("shop", static (RaftGrainStorageOptions options) =>
                    options.MoveTo("new", static (_, _) => AsyncEnumerable.Empty<RaftStateId>())
                )
        );
        await scene.StartAsync(0, 1);
        var (person, tills) = (
            new Operator(scene.Url(0)),
            Enumerable.Range(0, 20).Select(key => scene.Grains.GetGrain<ITillGrain>(key)).ToArray()
        );
        var (shop, other) = (Storage("shop"), Storage("new"));
        await Task.WhenAll(tills.Select(static till => till.SetAsync(1)));
        var refusal = await Assert.ThrowsAnyAsync<Exception>(() =>
            scene.Grains.GetGrain<ITellerGrain>("a").PayAsync("x")
        );
        Assert.Contains("declares no move", $"{refusal}", StringComparison.Ordinal);

        // The memory storage's JSON lacks the basket's private field.
        var basket = new GrainState<Basket>(new());
        basket.State!.Touch();
        await shop.WriteStateAsync("contents", Wrong, basket);
        await scene.ExpectAsync("move rehearse", 0, "21 states can be moved");
        await scene.ExpectAsync("move start --yes");
        await Task.WhenAll(tills[..10].Select(static till => till.SetAsync(2)));
        await scene.ExpectAsync("group drop shop --yes", 1, "shop is moving");
        await scene.ExpectAsync("backup create --name during", 0, "21 states");

        var stuck = await person.FindAsync("move-stuck", "writing its changes to 'new' keeps failing");
        Assert.Contains("Basket._changes", await person.FollowAsync(stuck, "move status"), StringComparison.Ordinal);
        await shop.ClearStateAsync("contents", Wrong, basket);
        await person.BecomeHealthyAsync();
        await Until.AsyncTrue(
            () => scene.Silos[0].GetRequiredKeyedService<IRaftMoveManagement>("shop").GetStatusAsync(),
            static status => status is { IsSettled: true, Pending: 0 }
        );
        await scene.ExpectAsync("move compare", 0, "agree on 20 states, and on 1 that are cleared");
        await scene.ExpectAsync("move finish --yes", 0, "'new' serves");

        // The grains still have Raft's ETags.
        await Task.WhenAll(tills[..5].Select(static till => till.SetAsync(3)));
        foreach (var (key, till) in tills.Index())
        {
            var stored = new GrainState<long>();
            await other.ReadStateAsync("state", till.GetGrainId(), stored);
            Assert.Equal(
                key < 5 ? 3
                    : key < 10 ? 2
                    : 1,
                stored.State
            );
        }

        const string Lack = "the states of 'shop', which another storage had";
        await scene.ExpectAsync("backup create --name after", 0, $"It lacks {Lack}.");
        await scene.ExpectAsync("backup list", 0, $"Not in after: {Lack}.");
        await scene.ExpectAsync("state get till 1 --from after", 1, Lack);
        await scene.ExpectAsync("restore after", 1, $"It lacks {Lack}.", input: "no");

        IGrainStorage Storage(string name) => scene.Silos[0].GetRequiredKeyedService<IGrainStorage>(name);
    }

    [Fact]
    public async Task A_silo_whose_last_provider_is_removed_opens_its_data_directory()
    {
        using var data = new TemporaryDirectory();
        Action<ISiloBuilder> add = AddProvider;
        await using var silos = new SiloSet(1, (orleans, _) =>
            add(orleans.AddRaft(raft => (raft.InitialSilos, raft.DataDirectory) = (SiloSet.Names(1), data.Path)))
        );
        await silos.StartAsync(0);
        await silos.BecomeWholeAsync("shop");
        await Basket().AddAsync("tea");
        await silos.StopAsync(0);

        add = static _ => { };
        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => silos.StartAsync(0));
        Assert.Contains("call siloBuilder.AddRaftEngine() in its place", refusal.Message, StringComparison.Ordinal);
        foreach (
            var next in (Action<ISiloBuilder>[])[static one => one.AddRaftEngine(), static one => one.AddRaftAdmin()]
        )
        {
            add = next;
            await silos.StartAsync(0);
            await silos.StopAsync(0);
        }

        add = AddProvider;
        await silos.StartAsync(0);
        await silos.BecomeWholeAsync("shop");
        Assert.Equal(1, await Basket().CountAsync());

        IBasketGrain Basket() => silos[0].GetRequiredService<IGrainFactory>().GetGrain<IBasketGrain>("a");

        static void AddProvider(ISiloBuilder orleans) =>
            orleans.AddRaftGrainStorage("shop", static (RaftGrainStorageOptions options) =>
                (options.Groups, options.ReplicationFactor) = (1, 1)
            );
    }
}
