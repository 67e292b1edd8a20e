using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Storage.Streams;
using Orleans.Storage;
using Orleans.Streaming.Diagnostics;
using Orleans.Streams;
using Orleans.Streams.Filtering;
using Xunit;
using static Orleans.Raft.Streams.Tests.StreamSilo;

namespace Orleans.Raft.Streams.Tests;

/// <summary>Streams through restarts and backups, in metrics and in the tool.</summary>
public sealed class OperatingTests : IAsyncLifetime
{
    private readonly List<StreamSilo> _silos = [];

    [Fact]
    public async Task After_a_restart_only_the_stream_of_a_lagging_subscriber_repeats_and_a_silent_one_rewinds()
    {
        using var folder = new TemporaryDirectory();
        var before = await StartAsync(Queues(1), folder.Path);
        var (done, lagging) = await FillAsync(before);
        await before.DisposeAsync();

        // Another number of queues, which must not move any stream.
        var after = await StartAsync(Queues(3), folder.Path);
        await ExpectContinuedAsync(after, done, lagging);
        await after.DisposeAsync();
    }

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task A_client_keeps_its_subscription_although_a_delivery_comes_before_it_has_reconnected()
    {
        using var folder = new TemporaryDirectory();
        var missed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var silo = await StartAsync(
            Queues(1) + (builder => builder.AddOutgoingGrainCallFilter(WatchAsync)),
            folder.Path
        );
        using var client = await silo.ConnectAsync(static builder => builder.AddRaftStreams(Events));
        var (stream, inbox) = (StreamOf(client.Services, "a"), new Inbox());
        await stream.SubscribeAsync(inbox);
        await silo.DisposeAsync();
        await silo.InitializeAsync();

        // On a slow machine the client may have reconnected by itself.
        await silo.PublishAsync("a", ["0"]);
        await Until.TrueAsync(() => missed.Task.IsCompleted || !inbox.Events.IsEmpty, inbox.ToString);
        var other = StreamOf(client.Services, "b");
        await Until.TrueAsync(
            async () => await Record.ExceptionAsync(() => other.OnNextAsync("")) is null,
            () => "No silo."
        );
        await inbox.ExpectAsync("0");
        await client.StopAsync();

        async Task WatchAsync(IOutgoingGrainCallContext call)
        {
            try
            {
                await call.Invoke();
            }
            catch (ClientNotAvailableException) when (call.MethodName == "DeliverBatch")
            {
                missed.TrySetResult();
                throw;
            }
        }
    }

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task The_wait_for_a_vanished_client_continues_with_the_next_agent()
    {
        var silo = await StartAsync(Queues(1) + (static builder => builder.AddOutgoingGrainCallFilter(HideAsync)));
        using var client = await silo.ConnectAsync(static builder => builder.AddRaftStreams(Events));
        await StreamOf(client.Services, "a").SubscribeAsync(new Inbox());
        await silo.PublishAsync("a", ["0"]);
        await Until.TrueAsync(() => Stored() > TimeSpan.FromSeconds(2));
        var before = Stored();

        await silo.RestartAgentsAsync(Events);
        await Until.TrueAsync(() => Stored() is { } now && now != before);
        Assert.False(Stored() < before);
        await client.StopAsync();

        // A client that stops in order unsubscribes. The exception has no public constructor.
        static Task HideAsync(IOutgoingGrainCallContext call) =>
            call.MethodName == "DeliverBatch"
                ? throw (Exception)RuntimeHelpers.GetUninitializedObject(typeof(ClientNotAvailableException))
                : call.Invoke();

        TimeSpan? Stored() =>
            silo.Queues(Events).Found is [{ IsLedHere: true } queue]
            && FailureList.Decode(queue.Local.ReadFailures()).Oldest is [{ Absence.Ticks: > 0 } failure]
                ? failure.Absence
                : null;
    }

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task The_totals_of_the_sample_agree()
    {
        using var folder = new TemporaryDirectory();
        var port = $"{LoopbackPorts.TakeAt([0, 1, 2, 100, 101, 102, 200, 201, 202])}";
        var output = await Child.RunAsync(Programs.Sample("Orders"), folder.Path, port);
        Assert.Contains("The read model: Totals { Orders = 100, ", output, StringComparison.Ordinal);
        Assert.Contains("The totals agree.", output, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task A_backup_has_events_tokens_subscriptions_and_progress_and_needs_as_many_queues()
    {
        using var folder = new TemporaryDirectory();
        var (source, sink) = (await StartAsync(Queues(1)), new RaftBackupDirectory(folder.Path));
        var (done, lagging) = await FillAsync(source);
        await source.Services.GetRequiredService<IRaftBackups>().CreateAsync("b", sink);
        await source.DisposeAsync();
        var verified = await Child.RunAsync(Programs.Tool, "backup", "verify", "b", "--from", folder.Path);
        Assert.Matches(@"[1-9]\d* rows of journals and streams", verified);

        var unfit = (await StartAsync(Queues(2))).Services.GetRequiredService<IRaftBackups>();
        var error = await Assert.ThrowsAsync<RaftException>(() => unfit.RestoreAsync("b", sink));
        Assert.Contains("Groups = 1", error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("--skip", error.Message, StringComparison.Ordinal);

        var target = await StartAsync(Queues(1));
        await target.Services.GetRequiredService<IRaftBackups>().RestoreAsync("b", sink);
        await ExpectContinuedAsync(target, done, lagging);
    }

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task A_backup_has_the_dead_letters()
    {
        using var folder = new TemporaryDirectory();
        var parking =
            Queues(1)
            + (builder => builder.AddRaftStreams(Events, static options => options.DeadLetterAfterRejections = 1));
        var (source, sink) = (await StartAsync(parking), new RaftBackupDirectory(folder.Path));
        source.Inboxes["implicit-a"].Before = static one =>
            one.Text == "0" ? throw new InvalidOperationException("No.") : Task.CompletedTask;
        await source.PublishAsync("implicit-a", ["0", "1"]);
        await source.Inboxes["implicit-a"].ExpectAsync("1");
        await source.UntilQueueAsync(Events, static queue => queue is { Lag: 0, DeadLetters: 1 });
        await source.Services.GetRequiredService<IRaftBackups>().CreateAsync("b", sink);

        var target = await StartAsync(parking);
        await target.Services.GetRequiredService<IRaftBackups>().RestoreAsync("b", sink);
        var streams = target.Services.GetRequiredKeyedService<IRaftStreamManagement>(Events);
        Assert.True(
            await streams.RepublishDeadLetterAsync(Assert.Single(await streams.ListDeadLettersAsync().ToListAsync()).Id)
        );
        await target.Inboxes["implicit-a"].ExpectAsync("0");
    }

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task Lag_shows_in_the_metrics_and_the_tool_until_the_subscriber_has_caught_up()
    {
        var url = $"http://127.0.0.1:{LoopbackPorts.Take(1)[0]}/admin";
        var silo = await StartAsync(Queues(1) + (builder => builder.AddRaftAdmin(admin => admin.Url = url)));
        var (_, lagging) = await FillAsync(silo);
        Assert.Equal(3, silo.Measure("orleans-raft-stream-lag"));
        Assert.InRange(silo.Measure("orleans-raft-stream-lag-age"), 0.001, 200);
        Assert.InRange(silo.Measure("orleans-raft-stream-size"), 100, 2000);

        var queue = JsonNode.Parse(await Child.RunAsync(Programs.Tool, "stream", "list", "--json", "--url", url))![
            "queues"
        ]![0]!;
        Assert.Equal("events 3 lagging/lagging", $"{queue["provider"]} {queue["lag"]} {queue["lagging"]![0]}");
        Assert.Matches(
            @"events +0 .* 3 .*lagging/lagging",
            await Child.RunAsync(Programs.Tool, "stream", "list", "--url", url)
        );

        lagging.Before = static _ => Task.CompletedTask;
        await Until.TrueAsync(() => silo.Measure("orleans-raft-stream-lag") == 0, lagging.ToString);
        Assert.Equal(0, silo.Measure("orleans-raft-stream-lag-age"));
    }

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task The_status_names_a_queue_that_a_failing_subscriber_fills_until_it_has_caught_up()
    {
        const string Finding = "no room in 1 queue: orleans-streams-events/0";
        var url = $"http://127.0.0.1:{LoopbackPorts.Take(1)[0]}/admin";
        var silo = await StartAsync(builder =>
            Queues(1)(
                builder
                    .AddRaftAdmin(admin => (admin.Url, admin.Token) = (url, SiloRig.AdminToken))
                    .AddRaftStreams(Events, options => options.MaxQueueBytes = 16 << 10)
            )
        );
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        http.DefaultRequestHeaders.Authorization = new("Bearer", SiloRig.AdminToken);
        var (inbox, status) = (silo.Inboxes["implicit-a"], "");
        inbox.Before = static _ => throw new InvalidOperationException("No.");
        await silo.PublishAsync("implicit-a", Numbers(0, 14, 1000));
        await Until.TrueAsync(IsReportedAsync, () => status);

        inbox.Before = static _ => Task.CompletedTask;
        await Until.TrueAsync(async () => !await IsReportedAsync(), () => status);

        async Task<bool> IsReportedAsync() =>
            (status = await http.GetStringAsync($"{url}/api/v1/status")).Contains(Finding, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_agent_stops_without_waiting_for_a_stuck_subscriber_and_its_successor_delivers(bool isFiltered)
    {
        var silo = await StartAsync(builder =>
        {
            // Otherwise the stuck call would end by itself.
            builder.Configure<SiloMessagingOptions>(static options => options.ResponseTimeout = TimeSpan.FromHours(1));
            Queues(1)(isFiltered ? builder.AddStreamFilter<PassingFilter>(Events) : builder);
        });
        var (inbox, isStuck) = (silo.Inboxes["implicit-a"], false);
        var release = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        inbox.Before = _ =>
        {
            isStuck = true;
            return release.Task;
        };
        var handshakes = 0;
        using var monitor = new SubscriptionMonitor(Events, silo.Address, happened =>
            handshakes += happened is StreamingEvents.SubscriptionAdded ? 1 : 0
        );
        await silo.PublishAsync("implicit-a", ["0", "1"]);
        await Until.TrueAsync(() => isStuck, inbox.ToString);

        // The first agent stops during a delivery, and the second while it asks the subscriber for its token.
        await silo.RestartAgentsAsync(Events);
        await Until.TrueAsync(() => handshakes >= 2, () => "The second agent does not know the subscriber.");
        await silo.RestartAgentsAsync(Events);
        release.SetResult();
        await Until.TrueAsync(() => inbox.Texts.Distinct().SequenceEqual(["0", "1"]), inbox.ToString);
    }

    [Fact]
    public async Task A_storage_for_subscriptions_that_is_added_later_takes_precedence()
    {
        var silo = await StartAsync(static builder =>
            builder.AddRaftStreams(Events).AddMemoryGrainStorage("PubSubStore")
        );
        Assert.IsType<MemoryGrainStorage>(silo.Services.GetRequiredKeyedService<IGrainStorage>("PubSubStore"));
        var inbox = await silo.SubscribeAsync("events/a/1");
        await silo.PublishAsync("a", ["0"]);
        await inbox.ExpectAsync("0");
    }

    [Theory]
    [InlineData(nameof(RaftStreamOptions.Groups), 257)]
    [InlineData(nameof(RaftStreamOptions.MaxEventSize), 65 << 20)]
    [InlineData(nameof(RaftStreamOptions.MaxQueueBytes), 0L)]
    public async Task An_option_out_of_range_fails_the_start_and_is_named(string option, object value)
    {
        var error = await Assert.ThrowsAsync<OrleansConfigurationException>(() =>
            StartAsync(builder =>
                builder.AddRaftStreams(Events, options =>
                    options.GetType().GetProperty(option)!.SetValue(options, value)
                )
            )
        );
        Assert.Contains($"RaftStreamOptions of 'events': {option} is {value}", error.Message, StringComparison.Ordinal);
    }

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => Task.WhenAll(_silos.Select(static silo => silo.DisposeAsync()));

    private static Action<ISiloBuilder> Queues(int count) =>
        builder =>
            builder
                .AddRaftStreams(Events, options => options.Groups = count)
                .AddRaftGrainStorage("PubSubStore", storage => storage.Groups = 1);

    // One subscriber has all five events of its stream, and the other one fails at the third.
    private static async Task<(Inbox Done, Inbox Lagging)> FillAsync(StreamSilo silo)
    {
        var (done, lagging) = (
            await silo.SubscribeAsync("events/done/1"),
            await silo.SubscribeAsync("events/lagging/1")
        );
        lagging.Before = static one =>
            one.Text == "2" ? throw new InvalidOperationException("No.") : Task.CompletedTask;
        await silo.UntilQueueAsync(Events, static queue => queue.Entries == 2);
        await silo.PublishAsync("done", Numbers(0, 5));
        await silo.PublishAsync("lagging", Numbers(0, 5));
        await done.ExpectAsync(Numbers(0, 5));
        await lagging.ExpectAsync("0", "1");
        var rows = silo.Queues(Events).Found[0].Local;
        await Until.TrueAsync(
            () =>
                rows.ReadCheckpoint() is { Head: { OpenStreams: 1 } head }
                && (head.Position - rows.ReadHead().First, head.Position - head.OpenFrom) == (12, 3),
            () => $"The checkpoint stays at {rows.ReadCheckpoint().Head}"
        );
        return (done, lagging);
    }

    private static async Task ExpectContinuedAsync(StreamSilo silo, Inbox done, Inbox lagging)
    {
        await silo.Inboxes["events/lagging/1"].ExpectAsync(Numbers(2, 5));
        var rewound = await silo.SubscribeAsync("events/lagging/2", lagging.Events.First().Token);
        await rewound.ExpectAsync(Numbers(0, 5));
        Assert.Empty(silo.Inboxes["events/done/1"].Events);

        // The new agent has never seen this stream.
        rewound = await silo.SubscribeAsync("events/done/2", done.Events.ElementAt(1).Token);
        await rewound.ExpectAsync(Numbers(1, 5));
        Assert.Equal(done.Events.Skip(1), rewound.Events);
        await silo.PublishAsync("done", ["5"]);
        await silo.Inboxes["events/done/1"].ExpectAsync("5");
    }

    private async Task<StreamSilo> StartAsync(Action<ISiloBuilder> providers, string? data = null)
    {
        var silo = new StreamSilo { Providers = providers, Data = data };
        await silo.InitializeAsync();
        _silos.Add(silo);
        return silo;
    }

    private sealed class PassingFilter : IStreamFilter
    {
        public bool ShouldDeliver(StreamId streamId, object item, string? filterData) => true;
    }
}
