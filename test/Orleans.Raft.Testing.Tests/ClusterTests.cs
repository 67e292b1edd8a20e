using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Orleans.TestingHost;
using Xunit;

namespace Orleans.Raft.Testing.Tests;

/// <summary>What needs a cluster of its own.</summary>
public sealed class ClusterTests
{
    [Fact]
    public async Task States_events_and_a_late_write_survive_the_kill_of_two_silos_in_turn()
    {
        await using var test = await RaftTestCluster.StartAsync(3, SharedCluster.Configure);
        var (basket, plain) = (test.Client.GetGrain<IBasketGrain>("b"), test.Client.GetGrain<IPlainGrain>("p"));
        var late = test.Faults.FailNextWrite(plain, RaftWriteFault.Late);
        await Assert.ThrowsAsync<OutcomeUnknownException>(() => plain.AddAsync("late"));
        await basket.AnnounceAsync("a", "unique");

        var killed = test.SiloOf(plain);
        var other = killed == "s1" ? "s2" : "s1";
        await test.KillSiloAsync(killed);
        await Assert.ThrowsAsync<InvalidOperationException>(() => test.KillSiloAsync(other));
        await test.WaitUntilHealedAsync();
        Assert.True(await late.ReleaseAsync());
        await test.RestartSiloAsync();
        await test.KillSiloAsync(other);
        await RaftTestCluster.RetryAsync(() => basket.AnnounceAsync("b", "unique"));
        await test.DrainAsync();

        Assert.Equal(["late"], (await test.ReadStateAsync<Basket>(plain))!.Items);
        Assert.Equal(["a", "b"], (await test.ReadStateAsync<Basket>(test.Client.GetGrain<ITallyGrain>("all")))!.Items);
        await test.ResetAsync();
        Assert.Null(await test.ReadStateAsync<Basket>(basket));
    }

    [Fact]
    public async Task With_a_fake_clock_writes_and_events_complete_and_a_leap_expires_what_is_due()
    {
        var time = new FakeTimeProvider();
        var expiry = RaftIndex.For<PlainGrain, Basket>("state").ExpireAfter(TimeSpan.FromDays(30));
        await using var test = await RaftTestCluster.StartAsync(1, silo =>
        {
            SharedCluster.Configure(silo);
            silo.AddRaftGrainStorage("raft", options => options.Indexes.Add(expiry))
                .Services.AddSingleton<TimeProvider>(time);
        });
        var (old, young) = (test.Client.GetGrain<IPlainGrain>("old"), test.Client.GetGrain<IPlainGrain>("young"));
        await old.AddAsync("a");
        time.Advance(TimeSpan.FromDays(2));
        await young.AddAsync("a");
        await test.DeactivateAsync(old);
        await test.DeactivateAsync(young);
        time.Advance(TimeSpan.FromDays(29));
        Assert.Empty(await old.ListAsync());
        Assert.Equal(["a"], await young.ListAsync());

        await test.Client.GetGrain<IBasketGrain>("b").AnnounceAsync("a", "sold");
        await test.DrainAsync();
        Assert.Equal(["a"], (await test.ReadStateAsync<Basket>(test.Client.GetGrain<ITallyGrain>("all")))!.Items);
    }

    [Fact]
    public async Task Two_silos_of_Orleans_test_cluster_start_together_with_only_InMemory_and_a_fake_clock()
    {
        var time = new FakeTimeProvider();
        var builder = new InProcessTestClusterBuilder(2);
        builder.Options.ConfigureFileLogging = false;
        builder.ConfigureSilo(
            (_, silo) =>
                silo.AddRaft(raft => raft.InMemory = true)
                    .AddRaftGrainStorage("raft", options => options.Groups = 2)
                    .Services.AddSingleton<TimeProvider>(time)
                    .UseTimeProviderForBackgroundAreas(TimeProvider.System)
        );
        await using var cluster = builder.Build();
        await cluster.DeployAsync();
        var plain = cluster.Client.GetGrain<IPlainGrain>("p");
        await plain.AddAsync("a");
        await cluster.DeactivateAsync(plain);
        Assert.Equal(["a"], await plain.ListAsync());
    }
}
