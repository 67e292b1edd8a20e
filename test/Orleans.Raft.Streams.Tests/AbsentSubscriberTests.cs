using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Storage.Streams;
using Orleans.Streams;
using Xunit;
using static Orleans.Raft.Streams.Tests.StreamSilo;

namespace Orleans.Raft.Streams.Tests;

/// <summary>One silo holds the queue, and only a worker has the class of the implicit subscriber.</summary>
public sealed class AbsentSubscriberTests : IAsyncLifetime
{
    private const int Holder = 0;
    private const int Worker = 1;

    private readonly TemporaryDirectory _directory = new();
    private readonly LocalSilos _silos = new(2);
    private readonly Inboxes _inboxes = new();
    private TimeSpan _retention = TimeSpan.FromHours(1);
    private StreamPubSubType _pubSub = StreamPubSubType.ExplicitGrainBasedAndImplicit;

    private IRaftStreamManagement Streams => _silos[Holder].GetRequiredKeyedService<IRaftStreamManagement>(Events);

    private StreamQueues Queues => _silos[Holder].GetRequiredKeyedService<StreamQueues>(Events);

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await _silos.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task Events_wait_for_the_only_silo_with_the_class_also_if_the_cluster_restarts_without_it()
    {
        // The stream is in use before the class first appears.
        await StartAsync(Holder);
        await PublishAsync("implicit-old", "before");
        await UntilDeliveredAsync();
        await StartWorkerAsync();
        await PublishAsync("implicit-old", "0");
        await _inboxes["implicit-old"].ExpectAsync("0");
        await UntilDeliveredAsync();

        await _silos.StopAsync(Worker);
        await PublishAsync("implicit-old", "1");
        await PublishAsync("implicit-new", "1");
        await UntilFailingAsync(2);
        await _silos.StopAsync(Holder);
        await StartAsync(Holder);
        await PublishAsync("implicit-later", "1");
        var failing = await UntilFailingAsync(3);
        Assert.Single(await Streams.ListSubscriptionsAsync(failing[0].Stream));

        await StartWorkerAsync();
        await PublishAsync("implicit-new", "2");
        await _inboxes["implicit-old"].ExpectAsync("0", "1");
        await _inboxes["implicit-new"].ExpectAsync("1", "2");
        await _inboxes["implicit-later"].ExpectAsync("1");
        await Assert.ThrowsAsync<RaftException>(() =>
            Streams.RemoveSubscriptionAsync(failing[0].Stream, failing[0].SubscriptionId)
        );

        // An operator gives the class up, through any one of its streams.
        await UntilDeliveredAsync();
        await _silos.StopAsync(Worker);
        await PublishAsync("implicit-old", "given up");
        await PublishAsync("implicit-new", "given up");
        failing = await UntilFailingAsync(2);
        Assert.True(await Streams.RemoveSubscriptionAsync(failing[0].Stream, failing[0].SubscriptionId));
        await UntilDeliveredAsync();
        Assert.Empty(await Streams.ListSubscriptionsAsync(failing[1].Stream));
        Assert.Empty(await Streams.ListDeadLettersAsync().ToArrayAsync());
    }

    [Fact]
    public async Task The_events_of_a_class_that_does_not_return_become_dead_letters_and_later_ones_do_not()
    {
        _retention = TimeSpan.FromSeconds(5);
        _pubSub = StreamPubSubType.ImplicitOnly;
        await StartAsync(Holder);
        Queues.Subscribers.LeastWait = _retention;
        await StartWorkerAsync();
        await _silos.StopAsync(Worker);
        await StreamOf(_silos[Holder], "implicit-gone").OnNextBatchAsync(["0", "1"]);

        // These fit into the queue. With their errors, they exceed the limit on dead letters.
        await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => PublishAsync("implicit-large", new string('x', 1900))));
        await UntilDeliveredAsync();
        await PublishAsync("implicit-gone", "2");
        await UntilDeliveredAsync();
        var letters = await Streams.ListDeadLettersAsync().ToArrayAsync();
        Assert.Equal(9, letters.Length);
        var letter = Assert.Single(letters, static one => one.Stream.GetKeyAsString() == "implicit-gone");
        Assert.Equal(["0", "1"], (await Streams.ReadEventAsync(letter.Id)).GetEvents());
        await UntilFailingAsync(0);

        await StartWorkerAsync();
        await Streams.RepublishDeadLetterAsync(letter.Id);
        await _inboxes["implicit-gone"].ExpectAsync("0", "1");
    }

    private Task PublishAsync(string stream, string text) => StreamOf(_silos[Holder], stream).OnNextAsync(text);

    private Task<IReadOnlyList<RaftFailedDelivery>> UntilFailingAsync(int count) =>
        Until.AsyncTrue(
            () => Streams.ListFailingAsync(),
            all =>
                all.Count == count
                && all.All(static one => one.Error.Contains("No running silo", StringComparison.Ordinal))
        );

    private async Task UntilDeliveredAsync()
    {
        // A linearizable read, so that the local rows have what was published.
        await Streams.ListFailingAsync();
        await Until.TrueAsync(
            () => Queues.Found[0].Local.ReadHead() is var head && head.Undelivered == head.Next,
            () => "The queue has undelivered events."
        );
    }

    private async Task StartWorkerAsync()
    {
        await StartAsync(Worker);
        var store = new StreamMetadataStore(_silos[Holder].GetRequiredService<IFeatureHost>());
        await Until.TrueAsync(
            () =>
                Queues.Subscribers.Classes.Values.All(static one => one.AbsentFrom is null)
                && store.Known.SubscribersOf(Events).GetValueOrDefault("implicit") is { Ended: null },
            () => $"The class is not recorded: {store.Known.Encode()}"
        );
    }

    private Task StartAsync(int silo) => _silos.StartAsync([silo], (builder, _) =>
        {
            builder.Services.AddSingleton(_inboxes);
            builder.Services.PostConfigure<GrainTypeOptions>(types =>
                types.Classes.RemoveWhere(type => silo == Holder && type == typeof(ImplicitGrain))
            );
            builder.AddRaft(raft =>
            {
                raft.DataDirectory = Path.Combine(_directory.Path, $"{silo}");
                raft.InitialSilos = [LocalSilos.NameOf(Holder)];
                raft.HoldsReplicas = silo == Holder;
            });
            builder.AddRaftGrainStorage("PubSubStore", static storage => storage.Groups = 1);
            builder.AddRaftStreams(
                Events,
                options =>
                {
                    options.Groups = 1;
                    options.Retention = _retention;
                    options.MaxQueueBytes = 16 << 10;
                    options.StuckAfter = TimeSpan.FromSeconds(1);
                    options.DeadLetterAfterRejections = 1;
                },
                stream => stream.ConfigureStreamPubSub(_pubSub)
            );
        });
}
