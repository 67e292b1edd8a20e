using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Provider.Backing;
using Orleans.Raft.Storage.Migration;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Storage;
using StackExchange.Redis;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>
/// The listings of Orleans.Raft.Migration on real servers, with the keys and names that each one changes.
/// </summary>
[Trait("Pace", "Light")]
public sealed class MoveListingTests
{
    internal const string Listed = "listed";
    internal const string Name = "a-b/c";

    private static readonly string[] Keys = ["0042", "C++", "team/alice", @"corp\bob", "x_y", "ü?#'%"];

    [SkippableTheory]
    [InlineData("redis", 0)]
    [InlineData("postgresql", 3)]
    [InlineData("mariadb", 3)]
    [InlineData("blob", 3)]
    [InlineData("table", 5)]
    public Task Every_state_moves_in_under_its_own_id(string kind, int needRules) =>
        RunAsync(kind, isOutward: false, async silo =>
        {
            var (move, host) = (
                silo.GetRequiredKeyedService<IRaftMoveManagement>(Listed),
                MoveHost.Find(silo, Listed)!
            );
            var (storage, cleared) = (silo.GetRequiredKeyedService<IGrainStorage>(Listed), new GrainState<Tag>(new()));
            var ids = await VisitAsync(storage, silo, writes: true);
            await storage.WriteStateAsync(Name, GrainId.Create("post/tag", "cleared"), cleared);
            await storage.ClearStateAsync(Name, GrainId.Create("post/tag", "cleared"), cleared);
            await RehearseAsync(move, needRules);
            host.Move.Declared.WithKeys("post/tag", key => Array.Find(Keys, own => RowOf(own) == RowOf(key)) ?? key)
                .WithKeys("slot", static key => key.Replace('_', '/'))
                .WithOwners("post/tag", "shared", static _ => false)
                .WithOwners("twin", "shared", static _ => false);
            await (kind is "postgresql" ? RehearseAsync(move, 1) : Task.CompletedTask);
            host.Move.Declared.WithOwners("twin", "shared", static _ => true);
            Assert.Equal(
                ids.Order(),
                (await host.Move.ListAsync(default).Select(static id => $"{id}").ToHashSetAsync()).Order()
            );
            await (kind is "mariadb" ? CheckAdoNetAsync(silo, host.Move) : Task.CompletedTask);
            await (kind is "blob" ? CheckHyphenAsync(move, host.Move) : Task.CompletedTask);
            await FinishAsync(move);
            await VisitAsync(storage, silo, writes: false);

            // Its ETag is that of a row which was not listed.
            await storage.WriteStateAsync(Name, GrainId.Create("post/tag", "cleared"), cleared);
        });

    [SkippableTheory]
    [Trait("Suite", "Nightly")]
    [InlineData("redis", 0)]
    [InlineData("postgresql", 0)]
    [InlineData("mariadb", 70_000)]
    [InlineData("blob", 0)]
    [InlineData("table", 1_000_000)]
    public Task A_move_out_needs_no_rules_and_finds_large_and_foreign_states(string kind, int tooLarge) =>
        RunAsync(kind, isOutward: true, async silo =>
        {
            var move = silo.GetRequiredKeyedService<IRaftMoveManagement>(Listed);
            var (raft, other) = (
                silo.GetRequiredKeyedService<IGrainStorage>(Listed),
                silo.GetRequiredKeyedService<IGrainStorage>("other")
            );
            await VisitAsync(raft, silo, writes: true);
            var (large, foreign) = (
                new GrainState<Tag>(new() { Text = new('x', tooLarge) }),
                new GrainState<Tag>(new())
            );
            await raft.WriteStateAsync(Name, GrainId.Create("post/tag", "large"), large);
            await other.WriteStateAsync(Name, GrainId.Create("post/tag", "foreign"), foreign);
            await RehearseAsync(move, tooLarge > 0 ? 2 : 1);
            await raft.ClearStateAsync(Name, GrainId.Create("post/tag", "large"), large);
            await other.ClearStateAsync(Name, GrainId.Create("post/tag", "foreign"), foreign);
            await FinishAsync(move);
            await VisitAsync(other, silo, writes: false);
        });

    [SkippableFact]
    public async Task An_edited_row_is_told_from_a_member_that_each_reading_initializes()
    {
        await using var redis = await DatabaseServer.StartAsync("redis");
        await using var client = await ConnectionMultiplexer.ConnectAsync(redis.Connection);
        await RunAsync("redis", redis.Connection, isOutward: false, async silo =>
        {
            var move = silo.GetRequiredKeyedService<IRaftMoveManagement>(Listed);
            var service =
                silo.GetRequiredService<Microsoft.Extensions.Options.IOptions<ClusterOptions>>().Value.ServiceId;
            await PutAsync("kept", """{"Text":"one"}""");
            await move.StartAsync();
            await Until.AsyncTrue(() => move.GetStatusAsync(), static status => status.IsSettled);
            Assert.True(await move.CompareAsync() is { States: 1, Failed: 0 });
            await PutAsync("kept", """{"Text":"two"}""");
            Assert.Contains(
                "Tag.Text.",
                Assert.Single((await move.CompareAsync()).Problems).Reason,
                StringComparison.Ordinal
            );

            // Redis keeps these two keys apart, so the rule would hide the state.
            await PutAsync("a_b", "{}");
            MoveHost.Find(silo, Listed)!.Move.Declared.WithKeys("post/tag", static key => key.Replace('_', '/'));
            Assert.Matches(
                "key of another row",
                (await Assert.ThrowsAsync<RaftException>(() => move.CompareAsync())).Message
            );

            Task PutAsync(string key, string json) =>
                client
                    .GetDatabase(3)
                    .HashSetAsync($"{service}/state/post/tag/{key}/{Name}", [new("etag", "1"), new("data", json)]);
        });
    }

    private static async Task CheckAdoNetAsync(IServiceProvider silo, ProviderMove move)
    {
        var other = move.Other.Storage;
        await other.WriteStateAsync("lid", GrainId.Create("crate`1[[int]]", "x"), new GrainState<Tag>(new()));
        var report = await RehearseAsync(silo.GetRequiredKeyedService<IRaftMoveManagement>(Listed), 1);
        Assert.Contains(
            "WithState<TState>(\"crate`1[[int]]\", \"lid\")",
            report.Problems[0].Reason,
            StringComparison.Ordinal
        );
        move.Declared.WithOwners("crate`1", "lid", static _ => false);

        var empty = new RaftStateId(GrainId.Create("twin", "a+"), "shared");
        await other.WriteStateAsync(empty.StateName, empty.GrainId, new GrainState<Tag>(new()));
        move.Declared.WithKeys("twin", static key => key);
        Assert.Contains(empty, await move.ListAsync(default).ToListAsync());

        // Orleans has no codec for the driver's exception.
        var large = new GrainState<Tag>(new() { Text = new('x', 70_000) });
        var failure = await Assert.ThrowsAsync<RaftUnavailableException>(() =>
            move.Other.TryChangeAsync(token => other.WriteStateAsync("large", empty.GrainId, large, token), default)
        );
        var serializer = silo.GetRequiredService<Serializer>();
        Assert.Contains(
            "too long",
            serializer.Deserialize<Exception>(serializer.SerializeToArray<Exception>(failure))!.Message,
            StringComparison.Ordinal
        );
    }

    // A blob's name does not tell where the name of an undeclared state ends.
    private static async Task CheckHyphenAsync(IRaftMoveManagement management, ProviderMove move)
    {
        await move.Other.Storage.WriteStateAsync("by-factory", GrainId.Parse("twin/a"), new GrainState<Tag>(new()));
        var problem = Assert.Single((await RehearseAsync(management, 1)).Problems);
        Assert.Contains("WithState<TState>(\"twin\", \"by-factory\")", problem.Reason, StringComparison.Ordinal);
        move.Declared.WithOwners("twin", "by-factory", static _ => false);
    }

    private static string RowOf(string key) => KeyCollisionKinds.All.RowOf(new(GrainId.Create("any", key), Name));

    private static async Task<RaftMoveReport> RehearseAsync(IRaftMoveManagement move, int failures)
    {
        var report = await move.RehearseAsync();
        Assert.True(report.Failed == failures, $"{report}\n{string.Join('\n', report.Problems)}");
        return report;
    }

    private static async Task FinishAsync(IRaftMoveManagement move)
    {
        await move.StartAsync();
        await Until.AsyncTrue(() => move.GetStatusAsync(), static status => status is { IsSettled: true, Pending: 0 });
        await move.FinishAsync();
    }

    // Writes the states or checks them. Returns their ids, which fill more than one page.
    private static async Task<List<string>> VisitAsync(IGrainStorage storage, IServiceProvider silo, bool writes)
    {
        var (grains, ids) = (silo.GetRequiredService<IGrainFactory>(), new List<string>());
        await Task.WhenAll(Keys.Select(key => OneAsync<Tag>(grains.GetGrain<ITagGrain>(key))));
        await Task.WhenAll(
            Enumerable.Range(-10, 260).Select(key => OneAsync<Tag>(grains.GetGrain<ISlotGrain>(key, "n"), "slot"))
        );
        await OneAsync<Tag>(grains.GetGrain<ISlotGrain>(7, "a/b"), "slot");
        await OneAsync<Tag>(grains.GetGrain<ISealGrain>(Guid.Empty), "slot");
        await OneAsync<Tag>(grains.GetGrain<ISealGrain>(Guid.Parse("8f14e45f-ceea-467f-a0e6-1c2d3e4f5a6b")), "slot");
        await OneAsync<Boxed<List<string>>>(grains.GetGrain<ICrateGrain<List<string>>>("generic"), "crate");
        await OneAsync<Tag>(grains.GetGrain<ICrateGrain<int>>("generic"), "declared");
        await OneAsync<Tag>(grains.GetGrain<ITwinGrain>("twin"), "shared");
        return ids;

        async Task OneAsync<T>(IGrain grain, string name = Name)
            where T : Tag, new()
        {
            var id = new RaftStateId(grain.GetGrainId(), name);
            var state = new GrainState<T>(new() { Text = writes ? $"{id}" : null });
            ids.Add($"{id}");
            await (
                writes
                    ? storage.WriteStateAsync(name, id.GrainId, state)
                    : storage.ReadStateAsync(name, id.GrainId, state)
            );
            Assert.Equal($"{id}", state.State!.Text);
        }
    }

    private static async Task RunAsync(string kind, bool isOutward, Func<IServiceProvider, Task> test)
    {
        await using var azure = kind is "blob" or "table" ? await AzureServer.StartAsync(kind) : null;
        await using var database = azure is null ? await DatabaseServer.StartAsync(kind) : null;
        var connection = database?.Connection
            ?? AzureServer.ConnectionStringFor(azure!.Endpoint, AzureServer.Key, kind is "blob" ? "Blob" : "Table");
        await RunAsync(kind, connection, isOutward, test);
    }

    private static async Task RunAsync(
        string kind,
        string connection,
        bool isOutward,
        Func<IServiceProvider, Task> test
    )
    {
        await using var silos = new SiloSet(1, (orleans, _) => AddOther(orleans, kind, connection)
                .AddRaft(SiloSet.InMemory(1))
                .AddRaftGrainStorage(Listed, (RaftGrainStorageOptions options) =>
                {
                    (options.Groups, options.ReplicationFactor) = (1, 1);
                    (isOutward ? options.MoveTo("other") : options.MoveFrom("other")).WithState<Tag>(
                        "crate`1[[int]]",
                        "declared"
                    );
                }));
        await silos.StartAsync(0);
        await silos.BecomeWholeAsync(Listed);
        await test(silos[0]);
    }

    internal static ISiloBuilder AddOther(ISiloBuilder orleans, string kind, string connection) =>
        kind switch
        {
            "redis" => orleans.AddRedisGrainStorage("other", options =>
                options.ConfigurationOptions = ConfigurationOptions.Parse(
                    $"{connection},defaultDatabase=3,asyncTimeout=60000"
                )
            ),
            "blob" => orleans.AddAzureBlobGrainStorage("other", (AzureBlobStorageOptions options) =>
                (options.BlobServiceClient, options.DeleteStateOnClear) = (new(connection), false)
            ),
#pragma warning disable CS0618 // Like a connection string in the configuration, this leaves TableServiceClient null.
            "table" => orleans.AddAzureTableGrainStorage("other", (AzureTableStorageOptions options) =>
                options.ConfigureTableServiceClient(connection)
            ),
#pragma warning restore CS0618
            _ => orleans.AddAdoNetGrainStorage("other", options =>
                (options.Invariant, options.ConnectionString) = (
                    kind is "mariadb" ? "MySql.Data.MySqlConnector" : "Npgsql",
                    connection
                )
            ),
        };
}
