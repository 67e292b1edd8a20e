using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Advice;
using Orleans.Raft.Cluster.Tests.Provider;
using Orleans.Raft.Cluster.Tests.Provider.Backing;
using Orleans.Runtime;
using Orleans.Storage;
using StackExchange.Redis;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>The steps in docs/migration.md move every kind of state from Redis, back, and in for good.</summary>
[Trait("Pace", "Light")]
public sealed class MoveToolTests
{
    // They share one Redis, so each listing also has the states of the others.
    private static readonly string[] Providers = ["Default", "deleting", "PubSubStore"];

    [SkippableFact]
    public async Task An_operator_moves_active_grains_from_Redis_and_back_and_then_for_good()
    {
        await using var redis = await DatabaseServer.StartAsync("redis");
        await using var scene = Scene(redis);
        await scene.StartAsync(0);
        var (grains, old) = (scene.Grains, scene.Silos[0].GetRequiredKeyedService<IGrainStorage>("old"));
        var (counter, listener) = (
            grains.GetGrain<ICounterGrain>("a/b"),
            grains.GetGrain<IListenerGrain>(Guid.NewGuid())
        );
        await grains.GetGrain<ICounterGrain>("idle").Increment();
        await grains.GetGrain<IMemoGrain>("idle").WriteAsync("before");
        await listener.Listen();
        await UseAsync(1);

        var wallet = new GrainState<RedisMoveTests.Wallet>(new() { Credit = 99.5m });
        await old.WriteStateAsync("w", GrainId.Create("wallet", "a"), wallet);
        await scene.ExpectAsync("move rehearse Default", 1, "Wallet.Credit");
        await old.ClearStateAsync("w", GrainId.Create("wallet", "a"), wallet);
        await scene.ExpectAsync("move rehearse Default", 0, "4 states can be moved");
        await scene.ExpectAsync("move start", 1, "Name one of the providers");
        await RefusesEarlyFinishAsync(scene);

        await ForAllAsync("start");
        await UseAsync(2);

        // Raft would lose a member of each state. Redis has never stored the memo's, and does store the wallet's.
        await grains.GetGrain<IMemoGrain>("new").WriteAsync("during");
        var moved = scene.Silos[0].GetRequiredKeyedService<IGrainStorage>("Default");
        wallet.State = new() { Credit = 99.5m };
        var refusal = await Assert.ThrowsAsync<RaftException>(() =>
            moved.WriteStateAsync("w", GrainId.Create("wallet", "a"), wallet)
        );
        Assert.Contains("Wallet.Credit", refusal.Message, StringComparison.Ordinal);
        await scene.ExpectAsync("backup create --to " + scene.DirectoryOf(1), 0, "which another storage had");
        await WriteDuringAsync(ForAllAsync("back"), grains.GetGrain<IMemoGrain>("new"), old);
        var stored = new GrainState<CounterState>();
        await old.ReadStateAsync("counter", counter.GetGrainId(), stored);
        Assert.Equal(2, stored.State!.Count);
        await UseAsync(3);

        await scene.ExpectAsync("move start Default --yes", 1, "Raft keeps copies");
        await ForAllAsync("discard");
        await ForAllAsync("start");
        await UseAsync(4);
        await CatchUpAsync(scene);
        await scene.ExpectAsync("move compare Default", 0, "agree on 5 states");
        await scene.ExpectAsync("move compare deleting", 0, "agree on 1 state");
        await scene.ExpectAsync("move compare PubSubStore", 0, "agree on 1 state");
        await scene.ExpectAsync("move finish Default", 1, "neither listed nor used stay behind", input: "no");
        await ForAllAsync("finish");
        await UseAsync(5);
        await scene.ExpectAsync("state get counter idle --provider Default", 0, "1");

        // The grains stay active throughout, so each switch has to translate their ETags.
        async Task UseAsync(int round)
        {
            Assert.Equal(round, await counter.Increment());
            Assert.Equal(round, await grains.GetGrain<ISumGrain>("sum").Add(1));
            await grains.GetGrain<IAccountGrain>("account").Add(1);
            Assert.Equal(round, await grains.GetGrain<IAccountGrain>("account").Balance());
            await listener.Listen();
        }

        Task ForAllAsync(string verb) =>
            Task.WhenAll(Providers.Select(one => scene.ExpectAsync($"move {verb} {one} --yes")));
    }

    [SkippableFact]
    [Trait("Remedy", "move-undeclared: move abandon")]
    public async Task A_Redis_that_restarts_from_a_snapshot_gets_every_write_before_it_serves_again()
    {
        await using var redis = await DatabaseServer.StartAsync("redis");
        await using var client = await ConnectionMultiplexer.ConnectAsync($"{redis.Connection},allowAdmin=true");
        var declares = true;
        await using var scene = new AdminScene(silos: 1, founders: 1, groups: 1, (orleans, _) => orleans
                .AddRedisGrainStorage("old", options =>
                    options.ConfigurationOptions = ConfigurationOptions.Parse(redis.Connection)
                )
                .AddRaftGrainStorage("shop", (RaftGrainStorageOptions options) =>
                {
                    if (declares)
                    {
                        options.MoveFrom("old");
                    }
                }));
        await scene.StartAsync(0);
        var (person, server) = (new Operator(scene.Url(0)), client.GetServers()[0]);
        await Task.WhenAll(Basket("a").AddAsync("tea"), Basket("b").AddAsync("tea"));
        await scene.ExpectAsync("move start --yes");
        await server.ExecuteAsync("SAVE");
        await Task.WhenAll(Basket("a").AddAsync("milk"), Basket("b").AddAsync("milk"));
        await CatchUpAsync(scene);
        await Until.TrueAsync(() => server.Keys(pattern: "*/silo-*").Any());
        await redis.CrashAsync();

        await person.FindAsync("move-stuck", "'old' may have lost writes");
        await scene.ExpectAsync("move back --yes", 1, "basket/a");
        await scene.ExpectAsync("move back --yes --accept-loss 2", 0, "basket/b");
        await scene.ExpectAsync("move resume --yes");
        await scene.ExpectAsync("move fetch --yes --grain basket/b --name contents", 0, "fetched 1 state");
        await scene.ExpectAsync("move repair --yes --force", 0, "version of 1 state");
        await scene.ExpectAsync("move back --yes", 0, "keeps its copies");
        var stored = new GrainState<Basket>();
        await scene
            .Silos[0]
            .GetRequiredKeyedService<IGrainStorage>("old")
            .ReadStateAsync("contents", Basket("a").GetGrainId(), stored);
        Assert.Equal(["tea", "milk"], stored.State!.Items);
        await scene.ExpectAsync("move discard --yes");

        declares = false;
        await scene.Silos.StopAsync(0);
        await scene.Silos.StartAsync(0);
        await person.FollowAsync(await person.FindAsync("move-undeclared"), "move abandon");
        Assert.Equal(0, await Basket("a").CountAsync());

        IBasketGrain Basket(string key) => scene.Grains.GetGrain<IBasketGrain>(key);
    }

    // Some of these writes are pending when the calls are paused.
    private static async Task WriteDuringAsync(Task back, IMemoGrain memo, IGrainStorage old)
    {
        var (writes, last) = (0, new GrainState<Memo>());
        while (!back.IsCompleted)
        {
            await memo.WriteAsync($"{++writes}");
        }

        await back;
        await old.ReadStateAsync("memo", memo.GetGrainId(), last);
        Assert.Equal($"{writes}", last.State!.Text);
    }

    private static async Task CatchUpAsync(AdminScene scene)
    {
        ToolRun? status = null;
        await Until.TrueAsync(
            async () =>
                (status = await scene.ExpectAsync("move status --json")).Json["moves"]!
                    .AsArray()
                    .All(static one => (bool)one!["isSettled"]! && (int)one["pending"]! == 0),
            () => $"The moves do not catch up: {status}"
        );
    }

    internal static AdminScene Scene(DatabaseServer redis) => new(silos: 1, founders: 1, groups: 1, (orleans, _) =>
        {
            orleans
                .AddRedisGrainStorage("old", options =>
                    options.ConfigurationOptions = ConfigurationOptions.Parse(redis.Connection)
                )
                .AddMemoryStreams("streams")
                .AddStateStorageBasedLogConsistencyProvider("StateStorage")
                .UseTransactions();
            foreach (var provider in Providers)
            {
                orleans.AddRaftGrainStorage(provider, (RaftGrainStorageOptions options) =>
                {
                    (options.Groups, options.ReplicationFactor) = (2, 1);
                    options.MoveFrom("old").WithState<RedisMoveTests.Wallet>("wallet", "w");
                });
            }
        });

    // The tool refuses before it asks, and the silo refuses callers that do not use the tool.
    private static async Task RefusesEarlyFinishAsync(AdminScene scene)
    {
        var early = await scene.ExpectAsync("move finish Default", 1, "No move of 'Default' is under way");
        Assert.DoesNotContain("Warning", $"{early}", StringComparison.Ordinal);
        var unstarted = scene.Silos[0].GetRequiredKeyedService<IRaftMoveManagement>("Default");
        var refused = await Assert.ThrowsAnyAsync<RaftException>(() => unstarted.FinishAsync());
        Assert.Contains("No move of 'Default' is under way", refused.Message, StringComparison.Ordinal);
    }
}

public interface IMemoGrain : IGrainWithStringKey
{
    Task WriteAsync(string text);
}

[GenerateSerializer]
public sealed class Memo
{
    [NonSerialized]
    private bool _isChanged;

    [Id(0)]
    public string? Text { get; set; }

    public bool Touch() => _isChanged = !_isChanged;
}

/// <summary>Its type has a slash, like the separator in the keys of Redis.</summary>
[GrainType("office/memo")]
public sealed class MemoGrain([PersistentState("memo")] IPersistentState<Memo> memo) : Grain, IMemoGrain
{
    public Task WriteAsync(string text)
    {
        memo.State.Text = text;
        memo.State.Touch();
        return memo.WriteStateAsync();
    }
}
