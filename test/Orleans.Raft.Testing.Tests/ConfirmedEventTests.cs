using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.EventSourcing;
using Orleans.EventSourcing.StateStorage;
using Orleans.Providers;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Testing.Tests;

/// <summary>Each event that is confirmed is stored, once.</summary>
public sealed class ConfirmedEventTests : IAsyncLifetime
{
    private RaftTestCluster _test = null!;

    public async Task InitializeAsync() =>
        _test = await RaftTestCluster.StartAsync(1, static silo =>
            silo.AddRaftGrainStorage("tallies", static options => options.Groups = 1)
                .AddStateStorageBasedLogConsistencyProvider("tally-state")
                .AddLogStorageBasedLogConsistencyProvider("tally-log")
                .Services.AddKeyedSingleton<IGrainStorage>("decorated", (services, _) =>
                    new Decorator(services, "tallies")
                )
        );

    public Task DisposeAsync() => _test.DisposeAsync().AsTask();

    [Fact]
    public async Task Whatever_becomes_of_a_write()
    {
        foreach (var type in new[] { typeof(StateTallyGrain), typeof(LogTallyGrain), typeof(DecoratedTallyGrain) })
        {
            await Task.WhenAll(
                Enum.GetValues<RaftWriteFault>()
                    .Select(async fault =>
                    {
                        var tally = _test.Client.GetGrain<IEventTallyGrain>($"{fault}", type.FullName);
                        await tally.AddAsync(1);
                        var injected = _test.Faults.FailNextWrite(tally, fault);
                        var retry = _test.Faults.FailNextWrite(tally, RaftWriteFault.Unavailable);

                        var adding = tally.AddAsync(10);
                        if (fault is RaftWriteFault.Late)
                        {
                            // Orleans has read that the write was not stored, and has tried again.
                            await retry.WaitUntilReachedAsync();
                            Assert.False(await injected.ReleaseAsync());
                        }

                        await adding;
                        await tally.AddAsync(100);
                        Assert.Equal(111, await tally.TotalAsync());
                    })
            );
        }
    }

    [Theory]
    [InlineData(typeof(StateTallyGrain))]
    [InlineData(typeof(DecoratedTallyGrain))]
    public async Task Also_if_another_activation_has_flipped_the_same_bit(Type type)
    {
        var tally = _test.Client.GetGrain<IEventTallyGrain>("twice", type.FullName);
        await tally.AddAsync(1);

        var storage = _test.Services.GetRequiredKeyedService<IGrainStorage>("tallies");
        var other = new GrainStateWithMetaDataAndETag<EventTally>();
        await storage.ReadStateAsync(type.FullName!, tally.GetGrainId(), other);
        other.StateAndMetaData.State.Apply(new(10));
        other.StateAndMetaData.GlobalVersion++;
        other.StateAndMetaData.FlipBit(
            _test.Services.GetRequiredService<Microsoft.Extensions.Options.IOptions<ClusterOptions>>().Value.ClusterId
        );
        await storage.WriteStateAsync(type.FullName!, tally.GetGrainId(), other);

        await tally.AddAsync(100);
        Assert.Equal(111, await tally.TotalAsync());
    }
}

[GenerateSerializer]
public sealed record TallyEvent(int Amount);

[GenerateSerializer]
public sealed class EventTally
{
    [Id(0)]
    public int Total { get; set; }

    public void Apply(TallyEvent added) => Total += added.Amount;
}

public interface IEventTallyGrain : IGrainWithStringKey
{
    Task AddAsync(int amount);

    Task<int> TotalAsync();
}

[StorageProvider(ProviderName = "tallies")]
public abstract class EventTallyGrain : JournaledGrain<EventTally, TallyEvent>, IEventTallyGrain
{
    public Task AddAsync(int amount)
    {
        RaiseEvent(new TallyEvent(amount));
        return ConfirmEvents();
    }

    public async Task<int> TotalAsync()
    {
        await RefreshNow();
        return State.Total;
    }
}

[LogConsistencyProvider(ProviderName = "tally-state")]
public sealed class StateTallyGrain : EventTallyGrain;

[LogConsistencyProvider(ProviderName = "tally-log")]
public sealed class LogTallyGrain : EventTallyGrain;

[LogConsistencyProvider(ProviderName = "tally-state")]
[StorageProvider(ProviderName = "decorated")]
public sealed class DecoratedTallyGrain : EventTallyGrain;
