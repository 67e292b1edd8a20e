using BackedSilo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Provider.Backing;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary>The steps in docs/migration.md move states from Redis and back, and refuse what would lose data.</summary>
[Trait("Pace", "Light")]
[Trait("Verdict", "Safety")]
public sealed class RedisMoveTests
{
    [SkippableFact]
    public async Task States_move_in_and_back_with_their_writes_and_clears_and_mistakes_are_refused()
    {
        await using var redis = await DatabaseServer.StartAsync("redis");
        using var warnings = new WarningLines();
        await using var silos = new SiloSet(1, (silo, _) =>
            silo.AddRaft(SiloSet.InMemory(1))
                .AddRaftGrainStorageAsDefault(static options => options.Groups = 2)
                .AddDatabase(redis.Kind, redis.Connection)
                .ConfigureLogging(logging => logging.AddProvider(warnings))
        );
        await silos.StartAsync(0);
        var move = new Move(silos[0]);
        await MovesInAndBackAsync(move);

        var ids = new[] { move.IdOf("kept") }.ToAsyncEnumerable();
        await RefusedAsync<ArgumentException>("declares no state 'Counter', but 'counter'", () =>
            move.States.ImportAsync<CounterState>(move.Old, "Counter", ids)
        );
        await RefusedAsync<ArgumentException>("None of the 1 grains has this state", () =>
            move.States.ImportAsync<CounterState>(move.Old, "count", ids)
        );
        await move.States.ImportAsync<CounterState>(
            move.Old,
            "counter",
            new[] { move.IdOf("nobody") }.ToAsyncEnumerable()
        );
        Assert.Contains(warnings.Lines, static line => line.Contains("has imported nothing", StringComparison.Ordinal));

        var wallet = GrainId.Create("wallet", "a");
        await move.Old.WriteStateAsync("w", wallet, new GrainState<Wallet>(new() { Credit = 99.5m }));
        await RefusedAsync<RaftException>("RedisMoveTests.Wallet.Credit.", () =>
            move.States.ImportAsync<Wallet>(move.Old, "w", new[] { wallet }.ToAsyncEnumerable())
        );
        await move.Raft.WriteStateAsync("w", wallet, new GrainState<Wallet>(new() { Pin = 1234 }));
        await RefusedAsync<RaftException>("RedisMoveTests.Wallet.Pin.", () =>
            move.States.ExportToAsync<Wallet>(move.Old, wallet.Type, "w", AsyncEnumerable.Empty<GrainId>())
        );
    }

    private static async Task MovesInAndBackAsync(Move move)
    {
        string[] keys = ["kept", "changed", "cleared", "absent"];
        foreach (var key in keys[..^1])
        {
            await move.Old.WriteStateAsync(
                "counter",
                move.IdOf(key),
                new GrainState<CounterState>(new() { Count = 5 })
            );
        }

        var imported = keys.Select(move.IdOf).ToAsyncEnumerable();
        Assert.Equal(new(4, 3, 1, 0), await move.States.ImportAsync<CounterState>(move.Old, "counter", imported));

        Assert.Equal(6, await move.Grain("changed").Increment());
        Assert.Equal(1, await move.Grain("new").Increment());
        await move.Raft.ClearStateAsync("counter", move.IdOf("cleared"), await move.ReadAsync(move.Raft, "cleared"));

        foreach (var cleared in new[] { 1, 0 })
        {
            var counts = await move.States.ExportToAsync<CounterState>(
                move.Old,
                move.IdOf("any").Type,
                "counter",
                imported
            );
            Assert.Equal(new(3 + cleared, 3, 0, 0) { Cleared = cleared }, counts);
            var states = await Task.WhenAll(keys.Append("new").Select(key => move.ReadAsync(move.Old, key)));
            Assert.Equal(
                [5, 6, null, null, 1],
                states.Select(static one => one.RecordExists ? one.State?.Count : null)
            );
        }
    }

    private static async Task RefusedAsync<TException>(string text, Func<Task> copy)
        where TException : Exception =>
        Assert.Contains(text, (await Assert.ThrowsAsync<TException>(copy)).Message, StringComparison.Ordinal);

    /// <summary>Redis stores only the credit, and the binary serializer only the pin.</summary>
    [GenerateSerializer]
    public sealed class Wallet
    {
        [field: NonSerialized]
        public decimal Credit { get; set; }

        [Id(0)]
        internal int Pin { get; set; }
    }

    private sealed class Move(IServiceProvider services)
    {
        public IGrainStorage Old => services.GetRequiredKeyedService<IGrainStorage>(Databases.Name);

        public IGrainStorage Raft => services.GetRequiredKeyedService<IGrainStorage>("Default");

        public IRaftStorageCatalog States => services.GetRequiredKeyedService<IRaftStorageCatalog>("Default");

        public ICounterGrain Grain(string key) =>
            services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>(key);

        public GrainId IdOf(string key) => Grain(key).GetGrainId();

        public async Task<GrainState<CounterState>> ReadAsync(IGrainStorage storage, string key)
        {
            var state = new GrainState<CounterState>();
            await storage.ReadStateAsync("counter", IdOf(key), state);
            return state;
        }
    }
}
