using System.Collections.Concurrent;
using Orleans.Runtime.Placement;
using Orleans.Storage;
using Orleans.Streams;
using RigApplication;
using Xunit;

namespace Orleans.Raft.Testing.Tests;

/// <summary>Orleans' rebalancer migrates activations at any moment, also while they load their states.</summary>
[Trait("Verdict", "Safety")]
public sealed class MigrationTests
{
    [Fact]
    public async Task A_grain_that_migrates_before_its_first_read_has_succeeded_has_its_state_and_its_outbox()
    {
        var serializer = new Failing();
        await using var test = await RaftTestCluster.StartAsync(3, silo =>
            silo.AddRaftGrainStorage("raft", options =>
                    (options.Groups, options.GrainStorageSerializer) = (1, serializer)
                )
                .AddRaftStreams("events", options => options.Groups = 1)
        );
        var grain = test.Client.GetGrain<IMigrantGrain>($"{Guid.NewGuid()}");
        await grain.DepositAsync();
        await test.DeactivateAsync(grain);

        MigrantGrain.Targets[grain.GetGrainId()] = [.. test.Cluster.Silos.Select(static one => one.SiloAddress)];
        serializer.FailsOnce = true;
        RequestContext.Set(nameof(MigrantGrain), true);

        // If the migration cancels the first read, the next one fails, and with it this call.
        await Record.ExceptionAsync(grain.GetSiloAsync);
        serializer.FailsOnce = false;
        var cents = 0;
        await RaftTestCluster.RetryAsync(async () => cents = await grain.GetCentsAsync());
        Assert.Equal(10, cents);
        Assert.Empty(MigrantGrain.Targets);
        await grain.DepositAsync();
        Assert.Equal(20, (await test.ReadStateAsync<Wallet>(grain))!.Cents);

        // Once it has its state, a migration takes the changes along that are not written yet. This needs another
        // grain: Orleans drops a migration to a silo that still lists an aborted activation.
        grain = test.Client.GetGrain<IMigrantGrain>($"{Guid.NewGuid()}");
        await grain.DepositAsync();
        var home = test.SiloOf(grain);
        await grain.ChangeAndMigrateAsync(test.Cluster.Silos.First(one => one.Name != home).SiloAddress);
        await Until.AsyncTrue(grain.GetSiloAsync, silo => silo != home);
        Assert.Equal(11, await grain.GetCentsAsync());
    }

    // A slow read has the same effect, but may end before the migration.
    private sealed class Failing : IGrainStorageSerializer
    {
        public bool FailsOnce { get; set; }

        public BinaryData Serialize<T>(T? input) => BinaryData.FromObjectAsJson(input);

        public T? Deserialize<T>(BinaryData input)
        {
            if (FailsOnce && RequestContext.Get(nameof(MigrantGrain)) is not null)
            {
                FailsOnce = false;
                throw new InvalidOperationException("The test fails this read.");
            }

            return input.ToObjectFromJson<T>();
        }
    }
}

public interface IMigrantGrain : IGrainWithStringKey
{
    Task DepositAsync();

    Task ChangeAndMigrateAsync(SiloAddress target);

    Task<int> GetCentsAsync();

    Task<string> GetSiloAsync();
}

public sealed class MigrantGrain(
    [PersistentState("wallet", "raft")] IPersistentState<Wallet> wallet,
    [RaftOutbox("wallet", "raft")] IRaftOutbox outbox,
    ILocalSiloDetails silo
) : Grain, IMigrantGrain, ILifecycleParticipant<IGrainLifecycle>
{
    /// <summary>The grains whose next activation leaves for another of these silos as soon as its read has begun.</summary>
    public static ConcurrentDictionary<GrainId, SiloAddress[]> Targets { get; } = new();

    public void Participate(IGrainLifecycle lifecycle) =>
        lifecycle.Subscribe("migrant", GrainLifecycleStage.SetupState, async _ =>
        {
            if (Targets.TryRemove(this.GetGrainId(), out var silos))
            {
                // Orleans begins the read in the grain's next turn.
                await Task.Yield();
                Migrate(silos.First(one => !one.Equals(silo.SiloAddress)));
            }
        });

    public Task DepositAsync()
    {
        wallet.State.Cents += 10;
        return outbox.WriteAsync(this.GetStreamProvider("events").GetStream<int>("deposits", "all"), 10);
    }

    public Task ChangeAndMigrateAsync(SiloAddress target)
    {
        wallet.State.Cents++;
        Migrate(target);
        return Task.CompletedTask;
    }

    public Task<int> GetCentsAsync() => Task.FromResult(wallet.State.Cents);

    public Task<string> GetSiloAsync() => Task.FromResult(silo.Name);

    private void Migrate(SiloAddress target) =>
        GrainContext.Migrate(new() { [IPlacementDirector.PlacementHintKey] = target });
}
