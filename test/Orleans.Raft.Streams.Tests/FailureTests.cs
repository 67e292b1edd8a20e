using System.Buffers.Binary;
using System.Diagnostics.Metrics;
using System.IO.Hashing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Storage.Streams;
using Orleans.Serialization;
using Orleans.Streams;
using Xunit;
using static Orleans.Raft.Streams.Tests.StreamSilo;

namespace Orleans.Raft.Streams.Tests;

/// <summary>Deliveries that cannot succeed: what the others notice, what operators see, and how they end.</summary>
public sealed class FailureTests(FailureTests.Scene scene) : IClassFixture<FailureTests.Scene>
{
    private const string Parking = "parking";
    private const string Small = "small";

    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(4);

    private StreamSilo Silo => scene.Silo;

    [Fact]
    public async Task Delivered_events_behind_a_stuck_one_give_their_room_back()
    {
        var (stuck, other) = (Reject("implicit-pinned", "0"), Silo.Inboxes["implicit-neighbour"]);
        await Silo.PublishAsync("implicit-first", ["0"], Small);
        await Silo.Inboxes["implicit-first"].ExpectAsync("0");
        var rows = Silo.Queues(Small).Found[0].Local;
        var paused = new QueueCache(rows, Silo.Services.GetRequiredService<Serializer>(), false, error => throw error);
        paused.Read(rows.ReadHead());
        await Silo.PublishAsync("implicit-pinned", ["0", "1"], Small);
        foreach (var one in Numbers(0, 40, 1000))
        {
            // On a slow machine, a checkpoint can take longer than a producer waits for it.
            await Until.TrueAsync(
                async () =>
                    await Record.ExceptionAsync(() => Silo.PublishAsync("implicit-neighbour", [one], Small))
                        is not RaftBusyException,
                () => "The producer of another stream is rejected."
            );
        }

        await other.ExpectAsync(Numbers(0, 40, 1000));
        await Until.TrueAsync(() => Silo.Measure("orleans-raft-stream-fill") < 0.1, () => "The queue counts as full.");

        // A former leader's reader and the next agent both find the two events before the queue's front.
        Assert.Contains(paused.Read(rows.ReadHead()), static notice =>
            notice.StreamId.GetNamespace() == "implicit-pinned"
        );
        await Silo.RestartAgentsAsync(Small);
        stuck.Before = static _ => Task.CompletedTask;
        await stuck.ExpectAsync("0", "1");
        Assert.Empty(stuck.Errors.OfType<DataNotAvailableException>());
    }

    [Fact]
    public async Task A_skip_concerns_one_event_and_one_subscriber_and_outlasts_agents_and_activations()
    {
        const string Name = "implicit-skipped";
        var (inbox, other) = (Reject(Name, "1"), await Silo.SubscribeAsync($"{Events}/{Name}/other"));
        await Silo.PublishAsync(Name, Numbers(0, 3));
        var failing = await FailingAsync(Events, Name, static one => one.IsStuck);
        await other.ExpectAsync(Numbers(0, 3));
        Assert.Equal((other.Events.ElementAt(1).Token, true), (failing.Token, failing.IsImplicit));
        Assert.Equal(["1"], (await Manage(Events).ReadEventAsync(failing.Id)).GetEvents());
        var health = await Until.AsyncTrue(
            async () =>
                (await Silo.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["raft"],
            check => check.Description!.Contains(failing.Id, StringComparison.Ordinal)
        );
        Assert.Equal(HealthStatus.Degraded, health.Status);
        Assert.Matches(
            $@"{Name}/{Name} of 'events' to implicit/{Name} .* {failing.Token!.SequenceNumber}\.0 .* No 1\..* skip {failing.Id}",
            health.Description
        );

        // The next agent keeps counting.
        await Silo.RestartAgentsAsync(Events);
        Assert.Equal(
            failing.Since,
            (await FailingAsync(Events, Name, one => one.Attempts > failing.Attempts + 2)).Since
        );
        await Assert.ThrowsAsync<RaftException>(() =>
            Manage(Events).RemoveSubscriptionAsync(failing.Stream, failing.SubscriptionId)
        );
        await Manage(Events).SkipAsync(failing.Id);
        await Manage(Events).SkipAsync(failing.Id);
        await inbox.ExpectAsync("0", "2");

        (inbox.Before, inbox.Stored) = (static _ => Task.CompletedTask, inbox.Events.First().Token);
        await Silo.Grains.GetGrain<IImplicitGrain>(Name).LeaveAsync();
        await Silo.PublishAsync(Name, ["3"]);
        await inbox.ExpectAsync("0", "2", "2", "3");
        await Until.TrueAsync(async () => await Manage(Events).ListFailingAsync() is [], () => "It stays listed.");
        Assert.Empty(await Manage(Events).ListDeadLettersAsync().ToListAsync());
    }

    [Fact]
    public async Task Only_the_rejected_event_of_a_batch_is_parked_and_it_can_be_published_again_once()
    {
        const string Name = "implicit-parked";
        var (inbox, other) = (Reject(Name, "5"), await Silo.SubscribeAsync($"{Parking}/{Name}/other"));
        RequestContext.Set("tenant", "blue");
        await Silo.Stream(Name, Parking).OnNextBatchAsync(Numbers(0, 8));
        await Silo.PublishAsync(Name, ["8", "9"], Parking);
        RequestContext.Clear();
        await Until.TrueAsync(() => inbox.Texts.Contains("9"), inbox.ToString);
        Assert.Equal(Numbers(0, 10).Except(["5"]), inbox.Texts.Distinct());
        await other.ExpectAsync(Numbers(0, 10));
        var letter = Assert.Single(await LettersAsync(Name));
        Assert.Equal(
            (other.Events.ElementAt(5).Token, "InvalidOperationException: No 5."),
            (letter.Token, letter.Error)
        );
        Assert.Equal(["5"], (await Manage(Parking).ReadEventAsync(letter.Id)).GetEvents());

        inbox.Before = static _ => Task.CompletedTask;
        Assert.True(await Manage(Parking).RepublishDeadLetterAsync(letter.Id));
        Assert.False(await Manage(Parking).RepublishDeadLetterAsync(letter.Id));
        await Silo.PublishAsync(Name, ["10"], Parking);
        await other.ExpectAsync([.. Numbers(0, 10), "5", "10"]);
        await Until.TrueAsync(() => inbox.Texts is [.., "9", "5", "10"], inbox.ToString);
        Assert.True(
            other.Events.ElementAt(10) is { Tenant: "blue" } again && again.Token.Newer(other.Events.ElementAt(9).Token)
        );
        Assert.Empty(await LettersAsync(Name));
    }

    [Fact]
    public async Task An_outage_parks_nothing()
    {
        string[] names = ["implicit-away", "implicit-without-storage"];
        var isDown = true;
        Silo.Inboxes[names[0]].OnActivate = () =>
            isDown ? throw new InvalidOperationException("Away.") : Task.CompletedTask;
        Silo.Inboxes[names[1]].Before = _ =>
            isDown ? throw new OrleansException("No write.", new RaftBusyException("Busy.")) : Task.CompletedTask;
        await Task.WhenAll(names.Select(name => Silo.PublishAsync(name, ["0"], Parking)));
        await Task.WhenAll(
            names.Select(name => FailingAsync(Parking, name, static one => one is { Attempts: > 4, Token: not null }))
        );
        isDown = false;
        foreach (var name in names)
        {
            await Silo.Inboxes[name].ExpectAsync("0");
            Assert.Empty(await LettersAsync(name));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_unreadable_event_or_context_is_reported_and_parked_with_its_type(bool isContext)
    {
        var (name, serializer) = ($"implicit-unreadable-{isContext}", Silo.Services.GetRequiredService<Serializer>());
        var payload = isContext
            ? EventPayload.Encode(serializer, ["0"], new() { ["parcel"] = new Parcel() })
            : EventPayload.Encode(serializer, ["0", new Parcel()], null);

        // As an earlier release would have written it.
        var at = payload.AsSpan().IndexOf("parcel-new"u8);
        "parcel-old"u8.CopyTo(payload.AsSpan(at));
        BinaryPrimitives.WriteUInt32BigEndian(payload.AsSpan(at - 5), XxHash32.HashToUInt32("parcel-old"u8));
        await Silo.Queues(Parking).PublishAsync(StreamId.Create(name, name), payload, CancellationToken.None);
        await Silo.PublishAsync(name, ["1"], Parking);
        await Silo.Inboxes[name].ExpectAsync("1");

        var letter = Assert.Single(await LettersAsync(name));
        Assert.Contains("parcel-old", letter.UnreadableType, StringComparison.Ordinal);
        Assert.Contains(isContext ? "RequestContext" : "An event", letter.Error, StringComparison.Ordinal);
        Assert.Equal(
            EventPayload.Decode(payload).Events.ToArray(),
            (await Manage(Parking).ReadEventAsync(letter.Id)).Payload.ToArray()
        );
        Assert.True(await Manage(Parking).DeleteDeadLetterAsync(letter.Id));
        Assert.Empty(await LettersAsync(name));
    }

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task The_success_of_a_handler_that_outlasts_the_response_timeout_and_deactivates_counts()
    {
        const string Name = "implicit-slow";
        var (release, inbox) = (
            new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously),
            Silo.Inboxes[Name]
        );
        (inbox.Before, inbox.LeavesAfterEvent) = (one => one.Text == "0" ? release.Task : Task.CompletedTask, true);
        await Silo.PublishAsync(Name, ["0", "1"], Parking);
        var slow = await FailingAsync(Parking, Name, static one =>
            DateTimeOffset.UtcNow - one.Since > 1.5 * ResponseTimeout
        );
        Assert.Equal((true, 0), (slow.IsStuck, slow.Attempts));
        Assert.Contains("has not answered", slow.Error, StringComparison.Ordinal);
        release.SetResult();
        await inbox.ExpectAsync("0", "1");
        Assert.Empty(inbox.Errors);
    }

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task An_event_whose_handler_hangs_can_be_parked()
    {
        var (release, inbox) = (
            new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously),
            new Inbox()
        );
        inbox.Before = one => one.Text == "1" ? release.Task : Task.CompletedTask;
        using var client = await Silo.ConnectAsync(static builder => builder.AddRaftStreams(Parking));
        var handle = await StreamOf(client.Services, "hanging", Parking).SubscribeAsync(inbox);
        await Silo.PublishAsync("hanging", ["0"], Parking);
        await inbox.ExpectAsync("0");
        await Silo.PublishAsync("hanging", ["1", "2"], Parking);
        var hanging = await FailingAsync(Parking, "hanging", static one => one.IsStuck);
        await Manage(Parking).ParkAsync(hanging.Id);
        await FailingAsync(Parking, "hanging", one => one.Token!.Newer(hanging.Token!));

        release.SetException(new InvalidOperationException("Given up."));
        await inbox.ExpectAsync("0", "2");
        Assert.Equal(hanging.Id, Assert.Single(await LettersAsync("hanging")).Id);
        await handle.UnsubscribeAsync();
        await client.StopAsync();
    }

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task A_delivery_that_is_lost_on_its_way_is_sent_again()
    {
        scene.LosesNextOf = "implicit-lost";
        await Silo.PublishAsync("implicit-lost", ["0", "1"]);
        await Silo.Inboxes["implicit-lost"].ExpectAsync("0", "1");
        Assert.Null(scene.LosesNextOf);
    }

    [Fact]
    public async Task Events_of_another_type_are_counted()
    {
        var (meters, counted) = (Silo.Services.GetRequiredService<IMeterFactory>(), 0L);
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, own) =>
        {
            if (instrument.Name == "orleans-raft-stream-other-type" && instrument.Meter.Scope == meters)
            {
                own.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<long>((_, value, _, _) => counted += value);
        listener.Start();
        var payload = EventPayload.Encode(Silo.Services.GetRequiredService<Serializer>(), [new Parcel(), 7, "0"], null);
        await Silo.Queues(Events)
            .PublishAsync(StreamId.Create("implicit-mixed", "implicit-mixed"), payload, CancellationToken.None);
        await Silo.Inboxes["implicit-mixed"].ExpectAsync("0");
        Assert.Equal(2, counted);
    }

    [Theory]
    [InlineData("Orleans.Streams.IStreamConsumerExtension", "lacks DeliverBatch(")]
    [InlineData("Orleans.Streaming.Diagnostics.StreamingEvents", "does not raise SubscriptionAdded")]
    [InlineData("Orleans.Runtime.OutgoingCallInvoker`1", "lacks the field request")]
    public void A_silo_does_not_start_on_an_Orleans_whose_internals_differ(string changed, string named)
    {
        Assert.Single(Silo.Services.GetServices<IConfigurationValidator>().OfType<OrleansInternalsCheck>());
        Assert.Contains(Silo.Services.GetServices<OrleansInternalsDependency>(), static one =>
            one is { Feature: "AddRaftStreams", Loss: null }
        );
        var found = OrleansStreaming.Compare(name => name == changed ? typeof(object) : OrleansStreaming.Find(name));
        Assert.Contains(named, string.Join("; ", found), StringComparison.Ordinal);
    }

    private Inbox Reject(string name, string text)
    {
        Silo.Inboxes[name].Before = one =>
            one.Text == text ? throw new InvalidOperationException($"No {text}.") : Task.CompletedTask;
        return Silo.Inboxes[name];
    }

    private IRaftStreamManagement Manage(string provider) =>
        Silo.Services.GetRequiredKeyedService<IRaftStreamManagement>(provider);

    private async Task<List<RaftFailedDelivery>> LettersAsync(string name) =>
        await Manage(Parking).ListDeadLettersAsync().Where(one => one.Stream.GetNamespace() == name).ToListAsync();

    private async Task<RaftFailedDelivery> FailingAsync(
        string provider,
        string name,
        Func<RaftFailedDelivery, bool> condition
    )
    {
        RaftFailedDelivery? found = null;
        await Until.TrueAsync(
            async () =>
                (
                    found = (await Manage(provider).ListFailingAsync()).FirstOrDefault(one =>
                        one.Stream.GetNamespace() == name
                    )
                )
                    is not null
                && condition(found),
            () => $"{name} has failed {found?.Attempts} times: {found?.Error}"
        );
        return found!;
    }

    public sealed class Scene : IAsyncLifetime
    {
        public Scene() => Silo = new StreamSilo { Providers = Add };

        public StreamSilo Silo { get; }

        /// <summary>The stream whose next delivery never arrives.</summary>
        public string? LosesNextOf { get; set; }

        public async Task InitializeAsync()
        {
            await Silo.InitializeAsync();

            // On a slow machine, the first write of a subscription can take longer than the response timeout.
            await Silo.PublishAsync("implicit-start", ["0"]);
            await Until.TrueAsync(() => !Silo.Inboxes["implicit-start"].Events.IsEmpty, () => "Nothing is delivered.");
        }

        public Task DisposeAsync() => Silo.DisposeAsync();

        private void Add(ISiloBuilder silo)
        {
            silo.Configure<SiloMessagingOptions>(static options => options.ResponseTimeout = ResponseTimeout);
            silo.AddRaftGrainStorage("PubSubStore", storage => storage.Groups = 1).Services.AddHealthChecks().AddRaft();
            foreach (var name in (string[])[Events, Parking, Small])
            {
                silo.AddRaftStreams(
                    name,
                    options =>
                    {
                        (options.Groups, options.StuckAfter) = (1, TimeSpan.FromSeconds(1));
                        options.DeadLetterAfterRejections = name == Parking ? 2 : 0;
                        options.MaxQueueBytes = name == Small ? 16 << 10 : 1 << 20;
                    },
                    stream =>
                        stream.ConfigurePullingAgent(agent =>
                            agent.Configure(options =>
                                (options.MaxEventDeliveryTime, options.BatchContainerBatchSize) = (
                                    TimeSpan.FromMilliseconds(300),
                                    name == Parking ? 10 : 1
                                )
                            )
                        )
                );
            }

            silo.AddOutgoingGrainCallFilter(call =>
            {
                if (call.MethodName != OrleansStreaming.Deliver || call.TargetId.Key.ToString() != LosesNextOf)
                {
                    return call.Invoke();
                }

                LosesNextOf = null;
                return new TaskCompletionSource().Task;
            });
        }
    }
}

[GenerateSerializer, Alias("parcel-new")]
public sealed class Parcel;
