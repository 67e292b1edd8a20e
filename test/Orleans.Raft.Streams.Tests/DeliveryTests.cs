using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Providers.Streams.Common;
using Orleans.Raft.Storage.Streams;
using Orleans.Streaming.Diagnostics;
using Orleans.Streams;
using Xunit;
using static Orleans.Raft.Streams.Tests.StreamSilo;

namespace Orleans.Raft.Streams.Tests;

/// <summary>What subscribers get, also beside others that are slow or fail.</summary>
public sealed class DeliveryTests(StreamSilo silo) : IClassFixture<StreamSilo>
{
    [Fact]
    [Trait("Suite", "Quick")]
    [Trait("Verdict", "Safety")]
    public async Task Explicit_and_implicit_subscribers_get_events_and_batches_in_order_with_the_same_tokens()
    {
        var (explicitly, implicitly) = (await silo.SubscribeAsync("events/implicit-a/1"), silo.Inboxes["implicit-a"]);
        await silo.PublishAsync("implicit-a", Numbers(0, 5));
        RequestContext.Set("tenant", "blue");
        await silo.Stream("implicit-a").OnNextBatchAsync(Numbers(5, 9));
        RequestContext.Clear();
        await silo.Stream("implicit-a").OnNextBatchAsync([]);
        await silo.PublishAsync("implicit-a", ["9"]);

        await explicitly.ExpectAsync(Numbers(0, 10));
        await implicitly.ExpectAsync(Numbers(0, 10));
        Assert.Equal(explicitly.Events, implicitly.Events);
        Assert.Equal(Numbers(5, 9), explicitly.Events.Where(one => "blue".Equals(one.Tenant)).Select(one => one.Text));
        Assert.All(explicitly.Events.Zip(explicitly.Events.Skip(1)), static pair =>
            Assert.True(pair.First.Token.CompareTo(pair.Second.Token) < 0)
        );
    }

    [Fact]
    [Trait("Suite", "Quick")]
    public async Task A_client_publishes_subscribes_and_rewinds_and_is_told_what_is_too_large()
    {
        using var client = await silo.ConnectAsync(static builder =>
            builder.AddRaftStreams(Events).AddRaftStreams("small").AddRaftStreams("unknown")
        );
        var (stream, inbox, later) = (StreamOf(client.Services, "implicit-client"), new Inbox(), new Inbox());
        var handle = await stream.SubscribeAsync(inbox);
        RequestContext.Set("tenant", "green");
        await stream.OnNextBatchAsync(Numbers(0, 3));
        RequestContext.Clear();

        var error = await Assert.ThrowsAsync<RaftException>(() => stream.OnNextAsync(new string('x', 4 << 20)));
        Assert.Contains("MaxEventSize", error.Message, StringComparison.Ordinal);
        var small = StreamOf(client.Services, "any", "small");
        await Assert.ThrowsAsync<RaftException>(() => small.OnNextAsync(new string('x', 9 << 10)));
        error = await Assert.ThrowsAsync<RaftException>(() =>
            StreamOf(client.Services, "a", "unknown").OnNextAsync("")
        );
        Assert.Contains("AddRaftStreams", error.Message, StringComparison.Ordinal);
        await stream.OnNextAsync("3");

        await inbox.ExpectAsync(Numbers(0, 4));
        await silo.Inboxes["implicit-client"].ExpectAsync(Numbers(0, 4));
        Assert.Equal(["green", "green", "green", null], inbox.Events.Select(static one => one.Tenant));
        await handle.UnsubscribeAsync();
        handle = await stream.SubscribeAsync(later, inbox.Events.ElementAt(1).Token);
        await later.ExpectAsync(Numbers(1, 4));
        await handle.UnsubscribeAsync();
        await client.StopAsync();
    }

    [Fact]
    public async Task The_largest_event_is_delivered_and_a_larger_one_is_rejected()
    {
        var largest = new string('x', (4 << 20) - 100);
        await Assert.ThrowsAsync<RaftException>(() => silo.Stream("implicit-large").OnNextAsync(largest + largest));
        await silo.Stream("implicit-large").OnNextAsync(largest);
        await silo.Inboxes["implicit-large"].ExpectAsync(largest);
    }

    [Fact]
    public async Task An_event_is_delivered_as_it_was_when_it_was_published()
    {
        var stream = silo.Services.GetRequiredKeyedService<IStreamProvider>(Events).GetStream<List<int>>("lists", "a");
        var (list, got) = (new List<int> { 1 }, new TaskCompletionSource<List<int>>());
        await stream.SubscribeAsync((item, _) => Task.FromResult(got.TrySetResult(item)));
        var publishing = stream.OnNextAsync(list);
        list.Add(2);
        await publishing;
        Assert.Equal([1], await got.Task.WaitAsync(TimeSpan.FromMinutes(1)));
    }

    [Theory]
    [InlineData(Events)]
    [InlineData("joining")]
    public async Task A_stuck_and_a_failing_subscriber_hold_up_no_other_and_lose_nothing(string provider)
    {
        var release = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var stuck = await silo.SubscribeAsync($"{provider}/mixed/stuck");
        var failing = await silo.SubscribeAsync($"{provider}/mixed/failing");
        var healthy = await silo.SubscribeAsync($"{provider}/mixed/healthy");
        stuck.Before = _ => release.Task;
        failing.Before = _ => release.Task.IsCompleted ? release.Task : throw new InvalidOperationException("No.");

        // More than the reader keeps in memory of one stream.
        await silo.PublishAsync("mixed", Numbers(0, 300), provider);
        await healthy.ExpectAsync(Numbers(0, 300));
        await Until.TrueAsync(() => failing.Errors.Count >= 2, failing.ToString);
        Assert.IsType<StreamEventDeliveryFailureException>(failing.Errors.First());

        release.SetResult();
        await stuck.ExpectAsync(Numbers(0, 300));
        await failing.ExpectAsync(Numbers(0, 300));
    }

    [Fact]
    public async Task A_subscriber_that_cannot_be_activated_holds_up_no_other_stream()
    {
        var release = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var (stuck, failing) = (silo.Inboxes["implicit-stuck"], silo.Inboxes["implicit-failing"]);
        stuck.OnActivate = () => release.Task;
        failing.OnActivate = () => release.Task.IsCompleted ? release.Task : throw new InvalidOperationException("No.");
        await silo.Stream("implicit-stuck").OnNextBatchAsync(Numbers(0, 3));
        await silo.Stream("implicit-failing").OnNextBatchAsync(Numbers(0, 3));

        // One after the other, so that the second is read after those above. Without help, the agent waits for 30 s.
        foreach (var name in (string[])["implicit-first", "implicit-second"])
        {
            await silo.PublishAsync(name, ["0"]);
            await silo.Inboxes[name].ExpectAsync("0").WaitAsync(TimeSpan.FromSeconds(25));
        }

        release.SetResult();
        await stuck.ExpectAsync(Numbers(0, 3));
        await failing.ExpectAsync(Numbers(0, 3));
    }

    [Fact]
    public async Task An_option_skips_an_event_that_keeps_failing()
    {
        var inbox = silo.Inboxes["implicit-skipping"];
        inbox.Before = static one => one.Text == "1" ? throw new InvalidOperationException("No.") : Task.CompletedTask;
        await silo.PublishAsync("implicit-skipping", Numbers(0, 3), "skipping");
        await inbox.ExpectAsync("0", "2");
        Assert.NotEmpty(inbox.Errors);
    }

    /// <summary>The checkpoints rest on this order (<see cref="QueueCache.OnLookedUp"/> and the methods after it).</summary>
    [Fact]
    [Trait("Suite", "Quick")]
    public async Task Orleans_raises_the_events_of_a_subscription_in_order_in_the_agents_turns_and_before_it_delivers()
    {
        var (stream, inbox) = (silo.Stream("ordered"), new Inbox());
        var contexts = silo.Services.GetRequiredService<IGrainContextAccessor>();
        var seen = new ConcurrentQueue<(string Name, GrainId Context, int? Turn, int Delivered)>();
        using var monitor = new SubscriptionMonitor(Events, silo.Address, happened =>
        {
            if (stream.StreamId.Equals(happened.GetType().GetField("StreamId")?.GetValue(happened)))
            {
                var delivered = inbox.Events.Count;
                seen.Enqueue((happened.GetType().Name, contexts.GrainContext.GrainId, Task.CurrentId, delivered));
            }
        });
        var handle = await stream.SubscribeAsync(inbox);
        await stream.OnNextAsync("0");
        await inbox.ExpectAsync("0");
        await handle.UnsubscribeAsync();

        var all = seen.ToArray();
        Assert.Equal(
            [
                (nameof(StreamingEvents.SubscriptionRegistered), 0),
                (nameof(StreamingEvents.PullingAgentStreamRegistered), 0),
                (nameof(StreamingEvents.SubscriptionAdded), 0),
                (nameof(StreamingEvents.SubscriptionAttached), 0),
                (nameof(StreamingEvents.SubscriptionRemoved), 1),
            ],
            all.Select(static one => (one.Name, one.Delivered))
        );
        Assert.True(Assert.Single(all[1..].Select(static one => one.Context).Distinct()).IsSystemTarget());
        Assert.NotNull(all[1].Turn);
        Assert.Equal(all[1].Turn, all[2].Turn);
    }

    [Fact]
    public async Task A_subscriber_rewinds_a_silent_stream_to_each_event_of_a_batch()
    {
        var first = await silo.SubscribeAsync("events/rewound/first");
        await silo.PublishAsync("rewound", ["0"]);
        await silo.Stream("rewound").OnNextBatchAsync(Numbers(1, 4));
        await silo.PublishAsync("rewound", ["4"]);
        await first.ExpectAsync(Numbers(0, 5));
        foreach (var (from, one) in first.Events.Index())
        {
            var inbox = await silo.SubscribeAsync($"events/rewound/{from}", one.Token);
            await inbox.ExpectAsync(Numbers(from, 5));
            Assert.Equal(first.Events.Skip(from), inbox.Events);
        }

        var all = new Inbox();
        await silo.Stream("rewound").SubscribeAsync(all, StreamSubscriptionStartPosition.EarliestAvailable);
        await all.ExpectAsync(Numbers(0, 5));
    }

    [Fact]
    public async Task A_subscriber_that_is_slow_to_tell_its_token_still_rewinds_a_silent_stream()
    {
        var first = await silo.SubscribeAsync("events/busy/first");
        await silo.PublishAsync("busy", Numbers(0, 3));
        await first.ExpectAsync(Numbers(0, 3));

        // The grain stays in the call in which it subscribes, until the agent has gone on without its answer.
        var release = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        silo.Inboxes["events/busy/slow"].OnSubscribed = () => release.Task;
        using var monitor = new SubscriptionMonitor(Events, silo.Address, happened =>
            _ = happened is StreamingEvents.SubscriptionAttached && release.TrySetResult()
        );
        var slow = await silo.SubscribeAsync("events/busy/slow", first.Events.ElementAt(1).Token);
        await slow.ExpectAsync("1", "2");
    }

    [Fact]
    public async Task An_implicit_subscriber_resumes_after_the_token_that_it_has_stored()
    {
        var inbox = silo.Inboxes["implicit-resuming"];
        await silo.Stream("implicit-resuming").OnNextBatchAsync(Numbers(0, 4));
        await inbox.ExpectAsync(Numbers(0, 4));
        inbox.Stored = inbox.Events.ElementAt(1).Token;
        await silo.Grains.GetGrain<IImplicitGrain>("implicit-resuming").LeaveAsync();
        await silo.PublishAsync("implicit-resuming", ["4"]);
        await inbox.ExpectAsync([.. Numbers(0, 4), .. Numbers(2, 5)]);
    }

    [Fact]
    public async Task A_token_that_the_queue_has_never_given_out_is_an_error()
    {
        var inbox = await silo.SubscribeAsync("events/foreign/1", new EventSequenceTokenV2(long.MaxValue / 2));
        await Until.TrueAsync(() => !inbox.Errors.IsEmpty, inbox.ToString);
        await silo.PublishAsync("foreign", ["0"]);
        await inbox.ExpectAsync("0");
    }
}
