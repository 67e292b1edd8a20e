using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.Streams;
using Orleans.Serialization;
using Orleans.Streams;
using Xunit;
using static Orleans.Raft.Streams.Tests.StreamSilo;

namespace Orleans.Raft.Streams.Tests;

/// <summary>Which events a queue deletes, and what producers and subscribers then notice.</summary>
public sealed class RetentionTests(StreamSilo silo) : IClassFixture<StreamSilo>
{
    private static readonly CancellationToken None = CancellationToken.None;

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task Age_deletes_only_what_is_delivered()
    {
        var (release, inbox) = (new TaskCompletionSource(), silo.Inboxes["implicit-aging"]);
        inbox.Before = one => one.Text == "2" ? release.Task : Task.CompletedTask;
        await silo.PublishAsync("implicit-aging", Numbers(0, 5), "brief");
        var report = await silo.UntilQueueAsync("brief", static queue => queue.Entries <= 3 && queue.LagSeconds > 1.6);
        Assert.Equal((3, 3, 0), (report.Entries, report.Lag, report.Dropped));

        release.SetResult();
        await inbox.ExpectAsync(Numbers(0, 5));
        await silo.UntilQueueAsync("brief", static queue => queue is { Entries: 0, Bytes: 0 });
        Assert.Empty(inbox.Errors);

        // The reader still has the number of the stream's last event in memory.
        var late = await silo.SubscribeAsync("brief/implicit-aging/1", inbox.Events.First().Token);
        await Until.TrueAsync(() => !late.Errors.IsEmpty, () => "The old token is no error.");
        await silo.PublishAsync("implicit-aging", ["5"], "brief");
        await late.ExpectAsync("5");
        Assert.IsType<DataNotAvailableException>(Assert.Single(late.Errors));
    }

    [Fact]
    public async Task A_token_is_an_error_if_its_stream_has_lost_events_and_not_if_it_was_only_silent()
    {
        string[] names = ["implicit-behind", "implicit-within", "implicit-silent"];
        foreach (var name in names)
        {
            await silo.PublishAsync(name, ["0"], "small");
            await silo.Stream(name, "small").OnNextBatchAsync(Numbers(1, 3));
            await silo.Inboxes[name].ExpectAsync(Numbers(0, 3));
        }

        // More than the queue keeps, which a healthy subscriber does not make a problem for the producer.
        await PublishAllAsync("implicit-filler", Numbers(0, 40, 1000));
        await silo.Inboxes["implicit-filler"].ExpectAsync(Numbers(0, 40, 1000));
        foreach (var (had, name) in names.Index())
        {
            var inbox = silo.Inboxes[name];
            inbox.Stored = inbox.Events.ElementAt(had).Token;
            await silo.Grains.GetGrain<IImplicitGrain>(name).LeaveAsync();
            await PublishAllAsync(name, ["3"]);
            await inbox.ExpectAsync(Numbers(0, 4));
            Assert.Equal(had < 2 ? 1 : 0, inbox.Errors.OfType<DataNotAvailableException>().Count());
        }

        var rewinding = await silo.SubscribeAsync("small/implicit-silent/1", silo.Inboxes[names[2]].Stored);
        await rewinding.ExpectAsync("3");
        Assert.IsType<DataNotAvailableException>(Assert.Single(rewinding.Errors));
    }

    [Fact]
    public async Task A_full_queue_rejects_producers_until_its_subscriber_has_caught_up()
    {
        var (release, inbox) = (new TaskCompletionSource(), silo.Inboxes["implicit-full"]);
        inbox.Before = _ => release.Task;
        await silo.UntilQueueAsync("small", static queue => queue.Lag == 0);
        var (events, taken) = (Numbers(0, 30, 1000), 0);
        var error = await Assert.ThrowsAsync<RaftBusyException>(async () =>
        {
            for (; taken < events.Length; taken++)
            {
                await silo.Stream("implicit-full", "small").OnNextAsync(events[taken]);
            }
        });
        Assert.Contains("MaxQueueBytes", error.Message, StringComparison.Ordinal);
        Assert.InRange(taken, 14, 16);

        release.SetResult();
        await PublishAllAsync("implicit-full", events[taken..]);
        await inbox.ExpectAsync(events);
        Assert.Empty(inbox.Errors);
    }

    [Fact]
    public async Task An_option_drops_undelivered_events_and_the_subscriber_is_told()
    {
        var (entered, release) = (new TaskCompletionSource(), new TaskCompletionSource());
        var (events, inbox) = (Numbers(0, 40, 1000), silo.Inboxes["implicit-dropped"]);
        inbox.Before = _ => entered.TrySetResult() ? release.Task : Task.CompletedTask;
        await silo.PublishAsync("implicit-dropped", events[..1], "dropping");
        await entered.Task.WaitAsync(TimeSpan.FromMinutes(1));
        await silo.PublishAsync("implicit-dropped", events[1..], "dropping");
        var report = await silo.UntilQueueAsync("dropping", static _ => true);
        Assert.Equal(40, report.Entries + report.Dropped);
        Assert.InRange(report.Bytes, 14 << 10, 16 << 10);

        release.SetResult();
        await inbox.ExpectAsync([events[0], .. events[(int)report.Dropped..]]);

        // If the reader was behind the dropped events, it finds the rest of the gap later, and reports that too.
        Assert.NotEmpty(inbox.Errors);
        Assert.All(inbox.Errors, static error => Assert.IsType<DataNotAvailableException>(error));
    }

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task A_subscriber_that_fails_on_an_event_which_is_dropped_is_told_and_continues()
    {
        var (events, inbox) = (Numbers(0, 20, 1000), silo.Inboxes["implicit-failing"]);
        inbox.Before = one => one.Text == events[0] ? throw new InvalidOperationException("No.") : Task.CompletedTask;
        await silo.PublishAsync("implicit-failing", events[..1], "dropping-failed");
        await Until.TrueAsync(() => !inbox.Errors.IsEmpty, inbox.ToString);
        await silo.PublishAsync("implicit-failing", events[1..], "dropping-failed");
        await Until.TrueAsync(() => inbox.Texts.Contains(events[^1]), inbox.ToString);
        Assert.NotEmpty(inbox.Errors.OfType<DataNotAvailableException>());
    }

    [Fact]
    public async Task A_queue_that_forgets_a_stream_assumes_that_it_has_lost_everything_up_to_there()
    {
        var own = new StreamSilo
        {
            Providers = static builder =>
                builder.Services.AddRowFamily("q", new QueueMachine(maxDeletedStreams: 2), _ => new("q", 1, 1, null)),
        };
        await own.InitializeAsync();
        var provider = ActivatorUtilities.CreateInstance<StreamQueues>(
            own.Services,
            "q",
            new RaftStreamOptions { MaxQueueBytes = 16 << 10, DropUndeliveredEvents = true },
            own.Services.GetRequiredKeyedService<RowFamily>("q")
        );
        var streams = Numbers(1, 8).Select(static name => StreamId.Create("s", name)).ToArray();
        foreach (var stream in streams)
        {
            await provider.PublishAsync(stream, new byte[7 << 10], None);
        }

        var rows = (await provider.FindAsync(None))[0].Local;
        await Until.TrueAsync(() => rows.ReadHead().Dropped == 5, () => $"{rows.ReadHead()}");
        var zero = rows.ReadHead().Next - 8;
        Assert.Equal([3, 3, 3, 4, 5, 3, 3], streams.Select(stream => rows.ReadLastDeleted(stream).Number - zero));
        Assert.Equal(2, rows.ReadHead().DeletedStreams);
        await own.DisposeAsync();
    }

    [Fact]
    public async Task A_stream_is_undelivered_while_a_new_subscriber_has_no_cursor()
    {
        var (provider, stream, subscription) = (silo.Queues(Events), StreamId.Create("s", "s"), Guid.NewGuid());
        await silo.PublishAsync("s", ["0"]);
        await silo.UntilQueueAsync(Events, static queue => queue is { Entries: 1, Lag: 0 });
        var rows = provider.Found[0].Local;
        var cache = new QueueCache(rows, silo.Services.GetRequiredService<Serializer>(), false, error => throw error);
        Assert.Empty(cache.Read(rows.ReadHead()));

        var next = rows.ReadHead().Next;
        cache.OnJoining(stream, subscription, timestamp: 5);
        await silo.PublishAsync("s", ["1"]);
        await Until.TrueAsync(() => cache.Read(rows.ReadHead()).Count > 0, () => "The entry is not read.");
        Assert.Equal(
            [new UndeliveredStreamPosition(stream, next)],
            cache.TakeCheckpoint([], joinedAfter: 0).ToWhole().Open
        );
        cache.OnLeft(stream, subscription);
        Assert.Equal(next + 1, cache.TakeCheckpoint([], joinedAfter: 0).ToWhole().Undelivered);

        // The agent finds subscribers, but an unsubscribe has made it forget the stream, so it adds none of them.
        using (cache.GetCacheCursor(stream, new StreamWakeUpEvent(stream, next).SequenceToken))
        {
            cache.OnLookedUp(stream);
        }

        Assert.Equal(
            [new UndeliveredStreamPosition(stream, next)],
            cache.TakeCheckpoint([], joinedAfter: 0).ToWhole().Open
        );
        Assert.Equal(next, Assert.Single(cache.Read(rows.ReadHead())).SequenceToken.SequenceNumber);
    }

    // On a slow machine, a checkpoint can take longer than a producer waits for it.
    private async Task PublishAllAsync(string stream, string[] events)
    {
        foreach (var one in events)
        {
            Exception? error = null;
            await Until.TrueAsync(
                async () =>
                    (error = await Record.ExceptionAsync(() => silo.PublishAsync(stream, [one], "small")))
                        is not RaftBusyException,
                () => $"{error}"
            );
            Assert.Null(error);
        }
    }
}
