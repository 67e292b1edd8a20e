using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Providers;
using Orleans.Providers.Streams.Common;
using Orleans.Raft.Storage.Streams;
using Orleans.Streams;
using Xunit;
using static Orleans.Raft.Streams.Tests.StreamSilo;

namespace Orleans.Raft.Streams.Tests;

/// <summary>Queues that make no progress. Most tests run the rounds of a watch themselves, instead of waiting for them.</summary>
public sealed class StallTests(StreamSilo silo) : IClassFixture<StreamSilo>
{
    // The default of StuckAfter, and the margin in which an unanswered delivery is noted.
    private const int Rounds = 310;

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task Subscriptions_that_cannot_be_written_after_a_crash_are_reported_by_all_silos_until_they_fit()
    {
        var inboxes = new Inboxes();
        await using var test = await StartThreeAsync(inboxes);
        await SubscribeAsync("other/0");
        await SubscribeAsync("crowded/0");
        await StreamOf(test.Services, "crowded").OnNextAsync("before");
        await test.DrainAsync();
        await Assert.ThrowsAnyAsync<OrleansException>(async () =>
        {
            for (var number = 1; number < 100; number++)
            {
                await SubscribeAsync($"crowded/{number}");
            }
        });

        // What is left below the limit depends on the lengths of the silos' addresses.
        SetLimit(1600);
        await test.KillSiloAsync(
            (await Until.AsyncTrue(() => Task.FromResult(FindLeader()), name => name is not null))!
        );
        await test.WaitUntilHealedAsync();
        await StreamOf(test.Services, "crowded").OnNextAsync("after");
        await UntilHealthAsync(static all =>
            all.All(static text => text.Split("no progress").Length == 2)
            && all.Any(static text =>
                text.Contains("crowded/crowded. Its registration", StringComparison.Ordinal)
                && text.Contains("MaxStateSize = 1600", StringComparison.Ordinal)
            )
        );

        await StreamOf(test.Services, "other").OnNextAsync("behind");
        SetLimit(4000);
        await inboxes["events/other/0"].ExpectAsync("behind");
        await inboxes["events/crowded/0"].ExpectAsync("before", "after");
        await UntilHealthAsync(static all =>
            !all.Any(static text => text.Contains("no progress", StringComparison.Ordinal))
        );

        Task SubscribeAsync(string key) => test.Client.GetGrain<IListenerGrain>($"events/{key}").SubscribeAsync(null);

        string? FindLeader() =>
            test
                .Cluster.Silos.FirstOrDefault(static one =>
                    one.ServiceProvider.GetRequiredService<StreamQueues>().Found[0].IsLedHere
                )
                ?.Name;

        IEnumerable<T> All<T>()
            where T : notnull =>
            test.Cluster.GetActiveSilos().Select(static one => one.ServiceProvider.GetRequiredService<T>());

        void SetLimit(int bytes) =>
            All<IOptionsMonitor<RaftGrainStorageOptions>>()
                .ToList()
                .ForEach(one => one.Get("PubSubStore").MaxStateSize = bytes);

        Task UntilHealthAsync(Func<string[], bool> isSo) =>
            Until.AsyncTrue(
                async () => string.Join('\0', await Task.WhenAll(All<HealthCheckService>().Select(DescribeAsync))),
                texts => isSo(texts.Split('\0'))
            );

        static async Task<string?> DescribeAsync(HealthCheckService checks) =>
            (await checks.CheckHealthAsync()).Entries["raft"].Description;
    }

    [Fact]
    public async Task A_queue_without_an_agent_is_stalled_only_while_events_wait_even_if_it_drops_them()
    {
        const string Provider = "dropping";
        var observe = await WatchAsync(Provider);
        await CommandAsync(Provider, PersistentStreamProviderCommand.StopAgents);
        Assert.Null(observe(2 * Rounds));

        await silo.PublishAsync("unread", ["0"], Provider);
        await silo.UntilQueueAsync(Provider, static queue => queue.Lag == 1);
        Assert.Null(observe(Rounds));
        await silo.PublishAsync("unread", Numbers(0, 20, length: 2000), Provider);
        await silo.UntilQueueAsync(Provider, static queue => queue.Dropped > 0);
        Assert.Matches("310 s, at the stream unread/unread.* is not running", observe(1)?.Describe().Message);

        await CommandAsync(Provider, PersistentStreamProviderCommand.StartAgents);
        await silo.UntilQueueAsync(Provider, static queue => queue.Lag == 0);
        Assert.Null(observe(2 * Rounds));
    }

    [Fact]
    public async Task A_slow_subscriber_is_no_stall_until_its_events_stay_undelivered()
    {
        var observe = await WatchAsync(Events);
        using var turns = new SemaphoreSlim(0);
        var inbox = silo.Inboxes["implicit-slow"];
        inbox.Before = _ => turns.WaitAsync();
        await silo.PublishAsync("implicit-slow", Numbers(0, 4));
        foreach (var left in (int[])[3, 2, 1])
        {
            turns.Release();
            await silo.UntilQueueAsync(Events, queue => queue.Lag == left && queue.Lagging is [_]);
            Assert.Null(observe(Rounds));
        }

        Assert.Equal("implicit-slow/implicit-slow", observe(1)?.Stream);
        turns.Release();
        await inbox.ExpectAsync(Numbers(0, 4));
    }

    [Fact]
    public async Task A_failing_delivery_is_no_stall_and_hides_none()
    {
        const string Provider = "small";
        var observe = await WatchAsync(Provider);
        silo.Inboxes["implicit-failing"].Before = static _ => throw new FormatException();
        await silo.PublishAsync("implicit-failing", ["0"], Provider);
        await silo.UntilQueueAsync(Provider, static queue => queue is { Failing: 1, Lagging: [_] });
        Assert.Null(observe(2 * Rounds));

        await CommandAsync(Provider, PersistentStreamProviderCommand.StopAgents);
        await silo.PublishAsync("behind", ["0"], Provider);
        await silo.UntilQueueAsync(Provider, static queue => queue.Lag == 2);
        Assert.Equal("behind/behind", observe(Rounds + 1)?.Stream);
    }

    private static Task<RaftTestCluster> StartThreeAsync(Inboxes inboxes) =>
        RaftTestCluster.StartAsync(3, one =>
            one.AddRaftStreams(Events, static options =>
                    (options.Groups, options.StuckAfter) = (1, TimeSpan.FromSeconds(1))
                )
                .AddRaftGrainStorage("PubSubStore", static options =>
                    (options.Groups, options.MaxStateSize) = (1, 2000)
                )
                .Services.AddSingleton(inboxes)
                .AddHealthChecks()
                .AddRaft()
        );

    private Task CommandAsync(string provider, PersistentStreamProviderCommand command) =>
        ((IControllable)silo.Services.GetRequiredKeyedService<IStreamProvider>(provider)).ExecuteCommand(
            (int)command,
            null
        );

    // The function runs up to a number of rounds, and returns the first stall.
    private async Task<Func<int, StalledQueue?>> WatchAsync(string provider)
    {
        await silo.UntilQueueAsync(provider, static _ => true);
        var queues = silo.Queues(provider);
        var monitor = new QueueMonitor(queues, static _ => null, NullLogger.Instance);
        return rounds =>
            Enumerable.Repeat(queues.Found[0], rounds).Select(monitor.Observe).OfType<StalledQueue>().FirstOrDefault();
    }
}
