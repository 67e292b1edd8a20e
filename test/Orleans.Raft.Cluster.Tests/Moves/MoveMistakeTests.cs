using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Advice;
using Orleans.Raft.Cluster.Tests.Provider;
using Orleans.Raft.Cluster.Tests.Provider.Backing;
using Orleans.Raft.Storage.Migration;
using Orleans.Runtime;
using Orleans.Storage;
using StackExchange.Redis;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>The mistakes of the simulation's MoveMistakeScenarios, with real servers and the tool.</summary>
[Trait("Suite", "Nightly")]
public sealed class MoveMistakeTests
{
    [SkippableFact]
    public async Task A_lost_declaration_a_wrong_listing_and_an_earlier_deployment_lose_nothing()
    {
        await using var redis = await DatabaseServer.StartAsync("redis");
        var (declares, database, lacking) = (true, "wrong", "state");
        await using var scene = new AdminScene(silos: 1, founders: 1, groups: 1, (orleans, _) => MoveListingTests
                .AddOther(orleans, "redis", redis.Connection)
                .AddRedisGrainStorage("wrong", options =>
                    options.ConfigurationOptions = ConfigurationOptions.Parse(redis.Connection)
                )
                .AddRaftGrainStorage("shop", (RaftGrainStorageOptions options) =>
                {
                    if (declares)
                    {
                        options
                            .MoveFrom("other", (context, token) =>
                                context.ListStatesAsync(database, token).Where(id => id.StateName != lacking)
                            )
                            .ListsAll = true;
                    }
                }));
        await scene.StartAsync(0);
        var person = new Operator(scene.Url(0));
        await Task.WhenAll(Basket(scene, "a").AddAsync("tea"), scene.Grains.GetGrain<ITillGrain>(1).SetAsync(4711));
        await Until.AsyncTrue(
            () => MoveOf(scene).Groups.ReadAsync(new(GrainId.Parse("till/1"), "state"), default),
            static found => !found.Gate.IsServing
        );

        await DeployAsync(withMove: false);
        await person.FindAsync("move-undeclared");
        await Assert.ThrowsAnyAsync<Exception>(() => Basket(scene, "a").CountAsync());
        await DeployAsync(withMove: true);
        Assert.Equal(1, await Basket(scene, "a").CountAsync());

        await scene.ExpectAsync("move rehearse", 0, "Check which database");
        await StartAsync(scene);
        await scene.ExpectAsync("move finish --yes", 1, "no state that exists");
        database = "other";
        await scene.ExpectAsync("move fetch --yes", 0, "fetched 1 state");

        // A silo of the earlier deployment writes the old storage, and then the grain writes in Raft.
        var (old, row) = (MoveOf(scene).Other.Storage, new GrainState<Basket>());
        await old.ReadStateAsync("contents", GrainId.Parse("basket/a"), row);
        row.State!.Items.Add("earlier");
        await old.WriteStateAsync("contents", GrainId.Parse("basket/a"), row);
        await Basket(scene, "a").AddAsync("milk");
        await person.FindAsync("move-stuck");
        await scene.ExpectAsync("move compare", 1, "basket/a");
        await scene.ExpectAsync("move finish --yes", 1, "--accept-loss 1");
        await scene.ExpectAsync("move fetch --yes --grain basket/a --name contents");

        lacking = "";
        await scene.ExpectAsync("move finish --yes");
        await scene.ExpectAsync("state get till 1", 0, "4711");
        await scene.ExpectAsync("state get basket a", 0, "earlier");

        async Task DeployAsync(bool withMove)
        {
            declares = withMove;
            await scene.Silos.StopAsync(0);
            await scene.StartAsync(0);
        }
    }

    [SkippableFact]
    public async Task Rows_that_expire_are_reported_and_block_the_way_back()
    {
        await using var redis = await DatabaseServer.StartAsync("redis");
        await using var scene = new AdminScene(silos: 1, founders: 1, groups: 1, (orleans, _) =>
            orleans
                .AddRedisGrainStorage("other", options =>
                    (options.ConfigurationOptions, options.EntryExpiry) = (
                        ConfigurationOptions.Parse(redis.Connection),
                        TimeSpan.FromSeconds(8)
                    )
                )
                .AddRaftGrainStorage("shop", static (RaftGrainStorageOptions options) => options.MoveFrom("other"))
        );
        await scene.StartAsync(0);
        await scene.ExpectAsync("move start --yes");
        await new Operator(scene.Url(0)).FindAsync("move-stuck", "may have lost writes or rows");
        await Until.AsyncTrue(() => scene.RunAsync(["move", "repair", "--yes"]), static run => run.Code == 1);
        await scene.ExpectAsync("move back --yes", 1, "lets rows expire");
    }

    [SkippableFact]
    public async Task A_move_out_without_a_rehearsal_does_not_finish_with_shared_rows()
    {
        await using var server = await DatabaseServer.StartAsync("postgresql");
        await using var scene = new AdminScene(silos: 1, founders: 1, groups: 1, (orleans, _) =>
            MoveListingTests
                .AddOther(orleans, server.Kind, server.Connection)
                .AddRaftGrainStorage("shop", static (RaftGrainStorageOptions options) =>
                    options.MoveTo("other").WithState<long>("bonus", "state")
                )
        );
        await scene.StartAsync(0);
        var shop = scene.Silos[0].GetRequiredKeyedService<IGrainStorage>("shop");
        await shop.WriteStateAsync("state", GrainId.Parse("till/7"), new GrainState<long>(100));
        await shop.WriteStateAsync("state", GrainId.Parse("bonus/007"), new GrainState<long>(5));
        await StartAsync(scene);
        await scene.ExpectAsync("move finish --yes", 1, "--accept-loss 1");
        await scene.ExpectAsync("move repair --yes --force", 1, "share a row");
        await scene.ExpectAsync("move back --yes");
        await scene.ExpectAsync("state get till 7", 0, "100");
    }

    [SkippableFact]
    public async Task Subscriptions_in_Azure_Table_Storage_move_with_the_rule_of_the_page()
    {
        const string Store = "PubSubStore";
        await using var azure = await AzureServer.StartAsync("table");
        await using var scene = new AdminScene(silos: 1, founders: 1, groups: 1, (orleans, _) => MoveListingTests
                .AddOther(orleans, "table", AzureServer.ConnectionStringFor(azure.Endpoint, AzureServer.Key, "Table"))
                .AddMemoryStreams("streams")
                .AddRaftGrainStorage(Store, static (RaftGrainStorageOptions options) =>
                {
                    (options.Groups, options.ReplicationFactor) = (1, 1);
                    options.MoveFrom("other");
                }));
        await scene.StartAsync(0);
        var listener = scene.Grains.GetGrain<IListenerGrain>(Guid.NewGuid());
        await listener.Listen();
        await scene.ExpectAsync("move rehearse", 1, "WithKeys(\"pubsubrendezvous\"");
        MoveOf(scene, Store).Declared.WithKeys("pubsubrendezvous", static key => string.Join('/', key.Split('_', 3)));
        await StartAsync(scene, Store);
        await scene.ExpectAsync("move finish --yes");

        // The active grain of the subscriptions would get a conflict if its state had another key.
        await listener.Listen();
    }

    private static IBasketGrain Basket(AdminScene scene, string key) => scene.Grains.GetGrain<IBasketGrain>(key);

    private static ProviderMove MoveOf(AdminScene scene, string provider = "shop") =>
        MoveHost.Find(scene.Silos[0], provider)!.Move;

    private static Task StartAsync(AdminScene scene, string provider = "shop") =>
        MoveKeyTests.StartAsync(scene, provider);
}
