using Microsoft.Extensions.DependencyInjection;
using MoveShop;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Provider.Backing;
using Orleans.Raft.Storage.Migration;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>Moves from and to ADO.NET, which stores no grain type, and some string keys as numbers.</summary>
[Trait("Pace", "Light")]
public sealed class MoveKeyTests
{
    [SkippableFact]
    public async Task No_key_is_guessed_on_the_way_in_and_no_row_is_shared_on_the_way_out()
    {
        await using var server = await DatabaseServer.StartAsync("postgresql");
        await using var scene = Scene(server);
        await scene.StartAsync(0);
        await Task.WhenAll(MoveInAsync(scene), MoveOutAsync(scene));
    }

    private static async Task MoveInAsync(AdminScene scene)
    {
        GrainId[] grains =
        [
            .. "01067 00042 0A100 000DE".Split(' ').Select(static key => GrainId.Create("basket", key)),
        ];
        await WriteAsync(scene, "sql", "contents", grains);
        await scene.ExpectAsync("move rehearse shop", 1, "4 states in all");
        await StartAsync(scene, "shop");
        var status = await scene.Silos[0].GetRequiredKeyedService<IRaftMoveManagement>("shop").GetStatusAsync();
        Assert.Equal((0, 4), (status.Copied, status.Skipped));
        await scene.ExpectAsync("move status shop", 0, "has skipped keys");
        await scene.ExpectAsync("move fetch shop --yes", 1, "WithKeys(\"basket\"");
        await scene.ExpectAsync("move finish shop --yes --allow-unlisted", 1, "--accept-loss 4");
        await scene.ExpectAsync("move finish shop --yes", 1, "WithKeys(\"basket\"");

        var move = scene.Silos[0].GetRequiredKeyedService<IMoveOptions>("shop").Move!;
        move.WithKeys("basket", static key => $"{key}0");
        await scene.ExpectAsync("move rehearse shop", 1, "the key of another row");

        // A wrong rule makes phantoms, one of which differs from its row after the real grain's write.
        move.WithKeys("basket", static key => key);
        await scene.ExpectAsync("move fetch shop --yes", 0, "fetched 4 states");
        await scene.Grains.GetGrain<IBasketGrain>("01067").AddAsync("tea");
        await StartAsync(scene, "shop");
        move.WithKeys("basket", static key => key.ToUpperInvariant().PadLeft(5, '0'));
        await scene.ExpectAsync("move finish shop --yes --allow-unlisted");
        await AssertHasAsync(scene, "shop", "contents", grains[1..]);

        // The first rule may have been the right one, so its copies stay.
        Assert.Equal(1, await scene.Grains.GetGrain<IBasketGrain>("42").CountAsync());
    }

    private static async Task MoveOutAsync(AdminScene scene)
    {
        GrainId[] grains = [.. "wallet/alice bonus/alice wallet/7 wallet/007".Split(' ').Select(GrainId.Parse)];
        await WriteAsync(scene, "to-sql", "w", grains);
        await scene.ExpectAsync("move rehearse to-sql", 1, "2 states failed");

        await WriteAsync(scene, "to-separate", "w", grains);
        await scene.ExpectAsync("move rehearse to-separate", 0, "4 states can be moved");
        await StartAsync(scene, "to-separate");
        await scene.ExpectAsync("move finish to-separate --yes");
        await AssertHasAsync(scene, "separate", "w", grains);
    }

    internal static async Task StartAsync(AdminScene scene, string provider)
    {
        var move = scene.Silos[0].GetRequiredKeyedService<IRaftMoveManagement>(provider);
        await move.StartAsync();
        await Until.AsyncTrue(() => move.GetStatusAsync(), static status => status is { IsSettled: true, Pending: 0 });
    }

    private static Task WriteAsync(AdminScene scene, string storage, string name, GrainId[] grains) =>
        Assert.AllAsync(grains, grain =>
            scene
                .Silos[0]
                .GetRequiredKeyedService<IGrainStorage>(storage)
                .WriteStateAsync(name, grain, new GrainState<Basket>(new() { Items = { $"{grain}" } }))
        );

    private static Task AssertHasAsync(AdminScene scene, string storage, string name, GrainId[] grains) =>
        Assert.AllAsync(grains, async grain =>
        {
            var state = new GrainState<Basket>(new());
            await scene.Silos[0].GetRequiredKeyedService<IGrainStorage>(storage).ReadStateAsync(name, grain, state);
            Assert.Equal([$"{grain}"], state.State!.Items);
        });

    private static AdminScene Scene(DatabaseServer server) => new(silos: 1, founders: 1, groups: 1, (orleans, _) =>
        {
            orleans.AddAdoNetGrainStorage("sql", options =>
                (options.Invariant, options.ConnectionString) = ("Npgsql", server.Connection)
            );
            orleans.Services.AddKeyedSingleton<IGrainStorage>("separate", static (services, _) =>
                new SeparateRows(services.GetRequiredKeyedService<IGrainStorage>("sql"))
            );
            orleans.AddRaftGrainStorage("shop", (RaftGrainStorageOptions options) =>
                options.MoveFrom("sql", (context, token) =>
                    context.ListStatesAsync("sql", token).Where(static id => id.StateName == "contents")
                )
            );
            foreach (var other in (string[])["sql", "separate"])
            {
                orleans.AddRaftGrainStorage($"to-{other}", (RaftGrainStorageOptions options) =>
                {
                    (options.Groups, options.ReplicationFactor) = (1, 1);
                    options
                        .MoveTo(other, static (_, _) => AsyncEnumerable.Empty<RaftStateId>())
                        .WithState<Basket>("wallet", "w")
                        .WithState<Basket>("bonus", "w");
                });
            }
        });
}
