using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Tool;
using Orleans.Runtime;
using Orleans.Storage;
using Orleans.Streams;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>Expiry on three real silos. The clock of the first one, which serves the tool, is a year ahead.</summary>
[Trait("Pace", "Light")]
[Trait("Suite", "Quick")]
public sealed class ExpiryTests : IAsyncLifetime
{
    private const string Name = "pass";
    private const int Many = 600;

    private static readonly GrainType Passes = GrainType.Create("pass");

    // The class of the passes keeps them in the other provider.
    private static readonly GrainType Tickets = GrainType.Create("ticket");

    private readonly FakeBacking[] _backings = [new(), new(), new()];
    private readonly AdminScene _scene;

    public ExpiryTests() => _scene = new AdminScene(silos: 3, founders: 3, groups: 2, Configure);

    private static DateTimeOffset Yesterday => DateTimeOffset.UtcNow.AddDays(-1);

    private int BackedCopies =>
        _backings.Sum(static one =>
            one.Rows.Values.Count(static row => row.State is BackedPayload { State: Name or "visit" })
        );

    public Task InitializeAsync() => _scene.StartAsync(0, 1, 2);

    public async Task DisposeAsync() => await _scene.DisposeAsync();

    [Fact]
    [Trait("Remedy", "expiry-paused: expiry status")]
    [Trait("Remedy", "expiry-paused: expiry resume")]
    public async Task States_are_counted_during_a_pause_and_then_expire_by_the_time_of_the_majority()
    {
        Assert.IsType<YearAhead>(_scene.Silos[0].GetRequiredService<LocalRaft>().Time);
        var cleared = await FollowChangesAsync();
        await _scene.ExpectAsync("expiry pause", 0, "Expiry is paused.");
        var active = _scene.Grains.GetGrain<IPassGrain>("active");
        await active.SetAsync(Yesterday.AddDays(-1));
        await WriteAsync("shop", "valid", DateTimeOffset.UtcNow.AddDays(30));
        await WriteAsync("shop", "for-ever", null);
        var old = await Task.WhenAll(Enumerable.Range(0, Many).Select(one => WriteAsync("shop", $"{one}", Yesterday)));
        await WriteAsync("backed", "by-time", Yesterday);
        await WriteAsync("backed", "by-write", null, "visit");
        await Until.TrueAsync(() => BackedCopies == 6, () => $"The backing storages have {BackedCopies} copies.");
        using var backup = new MemoryStream();
        await CatalogOf("shop").BackupAsync(backup, null, default);

        await Until.AsyncTrue(CountAsync, static counts => counts == (Many + 1, 1, Many + 2));
        Assert.True(await ActivationFindsAsync("0"));
        await _scene.ExpectAsync("status", 1, "Expiry is paused, because an operator has paused it.");
        await Until.AsyncTrue(
            () => _scene.ExpectAsync("status", 1),
            static run =>
                run.Output.Contains("Work     backup-sweep", StringComparison.Ordinal)
                && run.Output.Contains("index-check", StringComparison.Ordinal)
        );
        await _scene.ExpectAsync("expiry status --days soon", 1, "whole number");
        await _scene.ExpectAsync("expiry resume --yes", 0, $"{Many + 1} of {Many + 2} states 'pass'");

        await Until.AsyncTrue(CountAsync, static counts => counts == (1, 1, 2));
        await Until.TrueAsync(() => cleared.Count == Many, () => $"The change feed has {cleared.Count} deletions.");
        await Until.TrueAsync(() => BackedCopies == 0, () => $"The backing storages keep {BackedCopies} copies.");
        Assert.True(await ActivationFindsAsync("valid"));
        Assert.True(await ActivationFindsAsync("for-ever"));
        Assert.True(await active.ReadAgainAsync());
        await active.SetAsync(null);

        // A holder of the state that no silo knows as active.
        await Assert.ThrowsAsync<InconsistentStateException>(() =>
            StorageOf("shop").WriteStateAsync(Name, GrainId.Create("pass", "1"), old[1])
        );
        await WriteAsync("shop", "late", Yesterday);
        Assert.False(await _scene.Grains.GetGrain<IPassGrain>("late").ReadAgainAsync());

        backup.Position = 0;
        await CatalogOf("shop").RestoreAsync(backup, RaftImportMode.RestoreCleared, null, default);
        await _scene.ExpectAsync("expiry status", 0, "Expiry is paused, because a backup of 'shop' was restored.");
        Assert.True(await ActivationFindsAsync("0"));
    }

    private void Configure(ISiloBuilder orleans, int silo)
    {
        var byTime = RaftIndex.For<Pass>(Passes, Name).ExpireAfter(TimeSpan.Zero, static pass => pass.ValidUntil);
        orleans
            .AddRaftStreams("events", static options => options.Groups = 1)
            .AddRaftGrainStorage("PubSubStore", static storage => storage.Groups = 1)
            .AddRaftGrainStorage("shop", storage =>
            {
                storage.ChangeFeedProvider = "events";
                storage.Indexes.Add(byTime);
            })
            .AddRaftGrainStorage("backed", storage =>
            {
                (storage.Groups, storage.BackingStorageName) = (1, "backing");
                storage.Indexes.Add(
                    RaftIndex.For<Pass>(Tickets, Name).ExpireAfter(TimeSpan.Zero, static pass => pass.ValidUntil)
                );
                storage.Indexes.Add(RaftIndex.For<Pass>(Tickets, "visit").ExpireAfter(TimeSpan.FromSeconds(1)));
            })
            .Services.AddKeyedSingleton<IGrainStorage>("backing", _backings[silo]);

        // Only Raft gets the wrong clock, because Orleans' membership would declare the silo dead.
        orleans.Services.AddSingleton(services =>
            RaftSettings.Of(services.GetRequiredService<IOptions<RaftOptions>>().Value, services) with
            {
                Time = silo == 0 ? new YearAhead() : TimeProvider.System,
            }
        );
    }

    private IGrainStorage StorageOf(string provider) =>
        _scene.Silos[0].GetRequiredKeyedService<IGrainStorage>(provider);

    private IRaftStorageCatalog CatalogOf(string provider) =>
        _scene.Silos[0].GetRequiredKeyedService<IRaftStorageCatalog>(provider);

    private async Task<GrainState<Pass>> WriteAsync(
        string provider,
        string key,
        DateTimeOffset? until,
        string name = Name
    )
    {
        var state = new GrainState<Pass>(new Pass { ValidUntil = until });
        await StorageOf(provider)
            .WriteStateAsync(name, GrainId.Create(provider == "shop" ? Passes : Tickets, key), state);
        return state;
    }

    private async Task<bool> ActivationFindsAsync(string key)
    {
        var state = new GrainState<Pass>(new Pass());
        await StorageOf("shop").ReadStateAsync(Name, GrainId.Create("pass", key), state);
        return state.RecordExists;
    }

    private async Task<(long? Overdue, long? Upcoming, long? Total)> CountAsync()
    {
        var shop = (await _scene.ExpectAsync("expiry status --days 31 --json")).Json.Items("expiries")[^1];
        return (shop.Number("overdue"), shop.Number("upcoming"), shop.Number("total"));
    }

    private async Task<ConcurrentDictionary<GrainId, bool>> FollowChangesAsync()
    {
        var cleared = new ConcurrentDictionary<GrainId, bool>();
        await _scene
            .Silos[1]
            .GetRequiredService<IClusterClient>()
            .GetStreamProvider("events")
            .GetStream<RaftStateChange>(RaftStateChange.StreamOf(Passes))
            .SubscribeAsync(
                (change, _) =>
                    Task.FromResult(change.Kind is RaftStateChangeKind.Cleared && cleared.TryAdd(change.GrainId, true))
            );
        return cleared;
    }

    private sealed class YearAhead : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => base.GetUtcNow().AddYears(1);
    }
}

public interface IPassGrain : IGrainWithStringKey
{
    Task SetAsync(DateTimeOffset? until);

    Task<bool> ReadAgainAsync();
}

[GenerateSerializer]
public sealed class Pass
{
    [Id(0)]
    public DateTimeOffset? ValidUntil { get; set; }
}

[GrainType("pass")]
public sealed class PassGrain([PersistentState("pass", "shop")] IPersistentState<Pass> pass) : Grain, IPassGrain
{
    public Task SetAsync(DateTimeOffset? until)
    {
        pass.State.ValidUntil = until;
        return pass.WriteStateAsync();
    }

    public async Task<bool> ReadAgainAsync()
    {
        await pass.ReadStateAsync();
        return pass.RecordExists;
    }
}
