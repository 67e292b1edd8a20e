using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Orleans.TestingHost;
using Xunit;

namespace Orleans.Raft.Testing.Tests;

/// <summary>What needs a cluster of its own.</summary>
public sealed class ClusterTests
{
    private static readonly RaftIndex<Basket> Open = RaftIndex
        .For<Basket>(GrainType.Create("box`1"), "box")
        .On("open", one => one.Items.Count);

    [Fact]
    public async Task States_events_and_a_late_write_survive_the_kill_of_two_silos_in_turn()
    {
        await using var test = await RaftTestCluster.StartAsync(3, SharedCluster.Configure);
        var (basket, plain) = (test.Client.GetGrain<IBasketGrain>("b"), test.Client.GetGrain<IPlainGrain>("p"));
        var late = test.Faults.FailNextWrite(plain, RaftWriteFault.Late);
        await Assert.ThrowsAsync<OutcomeUnknownException>(() => plain.AddAsync("late"));
        await basket.AnnounceAsync("a", "unique");

        Assert.Empty(await plain.ListAsync());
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

        var reminded = test.Client.GetGrain<IBasketGrain>("r");
        await reminded.RemindAsync();

        // Orleans sets the timer a moment after the registration. No jump ends within ten minutes of a tick.
        time.Advance(TimeSpan.FromHours(1));
        await Until.AsyncTrue(
            () =>
            {
                time.Advance(TimeSpan.FromDays(1));
                return reminded.ListAsync();
            },
            items => items is ["daily", ..]
        );
    }

    [Fact]
    public async Task A_migration_drops_a_refused_change_a_kill_ends_its_calls_and_a_changed_selector_is_noticed()
    {
        var (log, offset) = (new MistakenSilo(), 0);
        await using var test = await RaftTestCluster.StartAsync(3, silo =>
        {
            // The hash of the selector's code does not show what is in an array.
            int[] added = [offset];
            SharedCluster.Configure(silo.UseRaftSingleActivation());
            silo.Services.AddSingleton<ILoggerProvider>(log);
            silo.AddRaftGrainStorage("raft", options =>
            {
                options.Indexes.Add(
                    RaftIndex.For<BasketGrain, Basket>("basket").On("size", one => one.Items.Count + added[0])
                );
                options.Indexes.Add(Open);
            });
        });
        var (jar, basket) = (test.Client.GetGrain<IJarGrain>("j"), test.Client.GetGrain<IBasketGrain>("b"));
        await jar.DepositAsync(Guid.CreateVersion7());
        var target = test.Cluster.Silos.First(silo => silo.Name != test.SiloOf(jar));
        test.Faults.FailNextWrite(jar, RaftWriteFault.Busy);
        await Assert.ThrowsAsync<RaftBusyException>(() => jar.DepositAsync(Guid.CreateVersion7(), target.SiloAddress));
        Assert.Equal(10, await jar.GetCentsAsync());

        var call = basket.HangAsync();
        await Until.AsyncTrue(() => test.ReadStateAsync<Basket>(basket), stored => stored is not null);
        await test.KillSiloAsync(test.SiloOf(basket));
        await Assert.ThrowsAnyAsync<OrleansException>(() => call);

        Assert.Contains(log.Warnings, line =>
            line.Contains("box`1, which lacks its type arguments", StringComparison.Ordinal)
        );
        var boxes = test.Services.GetRequiredKeyedService<IRaftStorageCatalog>("raft").Query(Open);
        var refusal = await Assert.ThrowsAsync<RaftException>(() => boxes.CountAsync());
        Assert.Contains("lacks its type arguments", refusal.Message, StringComparison.Ordinal);
        Assert.DoesNotContain(log.Warnings, IsOfSelector);
        offset = 1;
        await test.RestartSiloAsync();
        await Until.TrueAsync(() => log.Warnings.Any(IsOfSelector));

        static bool IsOfSelector(string line) =>
            line.Contains("index 'size' has other values", StringComparison.Ordinal);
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
