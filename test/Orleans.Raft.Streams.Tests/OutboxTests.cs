using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Storage;
using Orleans.Streams;
using Xunit;
using static Orleans.Raft.Streams.Tests.StreamSilo;

namespace Orleans.Raft.Streams.Tests;

/// <summary>Grains with outboxes, and the change feed, in a real silo.</summary>
[Trait("Verdict", "Safety")]
public sealed class OutboxTests : IAsyncLifetime
{
    private readonly List<StreamSilo> _silos = [];

    [Fact]
    [Trait("Suite", "Quick")]
    public async Task Events_go_with_the_writes_and_clears_of_their_own_state()
    {
        var silo = await StartAsync();
        var (plain, inbox) = (silo.Grains.GetGrain<IPlainListGrain>("a"), await silo.SubscribeAsync("events/a/1"));
        await plain.StageAsync("never written", Events);
        await plain.LeaveAsync();
        RequestContext.Set("tenant", "blue");
        await plain.AppendAsync("1");
        RequestContext.Clear();
        await plain.ClearAsync("cleared");
        await inbox.ExpectAsync("1", "cleared");
        Assert.Equal(["blue", null], inbox.Events.Select(static one => one.Tenant));

        inbox = await silo.SubscribeAsync("events/b/1");
        await silo.Grains.GetGrain<ITwoListsGrain>("b").RunAsync();
        await inbox.ExpectAsync("second", "first", "own", "x", "y");

        // Orleans merges the writes that wait.
        (var reentrant, inbox) = (
            silo.Grains.GetGrain<IReentrantListGrain>("c"),
            await silo.SubscribeAsync("events/c/1")
        );
        await Task.WhenAll(Numbers(0, 200).Select(reentrant.AppendAsync));
        await inbox.ExpectAsync([.. await reentrant.GetAsync()]);
        Assert.Equal(200, inbox.Events.Count);
    }

    [Fact]
    public async Task Each_mistake_is_an_error_that_names_it()
    {
        var silo = await StartAsync(more: static builder =>
            builder.AddMemoryGrainStorage("memory").AddMemoryStreams("memories")
        );
        var plain = silo.Grains.GetGrain<IPlainListGrain>("a");
        await ExpectAsync("AddRaftStreams(\"memories\")", () => plain.StageAsync("1", "memories"));
        await ExpectAsync("MaxEventSize", () => plain.StageAsync(new string('x', 5 << 20), Events));
        await ExpectAsync("does not fit the grain type guidkeyed", () =>
            plain.StageAsync(silo.Stream("by-guid").StreamId, "1")
        );
        await ExpectAsync("a state 'lisst'", silo.Grains.GetGrain<IMisnamedGrain>("a").RunAsync);
        await ExpectAsync("is a MemoryGrainStorage", silo.Grains.GetGrain<IElsewhereGrain>("a").RunAsync);
        await plain.StageAsync(new string('x', 3 << 20), Events);
        await ExpectAsync("Write the state first", () => plain.StageAsync(new string('x', 3 << 20), Events));
        await ExpectAsync("ChangeFeedProvider is 'none'", () =>
            StartAsync(static options => options.ChangeFeedProvider = "none")
        );

        static async Task ExpectAsync(string words, Func<Task> action) =>
            Assert.Contains(words, $"{await Record.ExceptionAsync(action)}", StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_change_feed_works_with_json_a_backing_storage_and_chosen_streams()
    {
        var all = StreamId.Create("changes", "all");
        var silo = await StartAsync(
            options =>
            {
                (options.ChangeFeedProvider, options.BackingStorageName, options.DeleteStateOnClear) = (
                    Events,
                    "memory",
                    true
                );
                options.ChangeFeedStream = (grain, _) => grain.Key.ToString() == "hidden" ? null : all;
            },
            static builder =>
                builder
                    .AddMemoryGrainStorage("memory")
                    .Services.AddKeyedSingleton<IGrainStorageSerializer, JsonGrainStorageSerializer>("raft")
        );
        var grain = silo.Grains.GetGrain<IPlainListGrain>("a");
        await silo.Grains.GetGrain<IPlainListGrain>("hidden").AppendAsync("0");
        await grain.AppendAsync("1");
        await grain.ClearAsync("2");

        var stream = silo
            .Services.GetRequiredService<IClusterClient>()
            .GetStreamProvider(Events)
            .GetStream<RaftStateChange>(all);
        var changes = await new Replay<RaftStateChange>().UntilAsync(stream, static one =>
            one.Kind is RaftStateChangeKind.Cleared
        );
        Assert.Equal([grain.GetGrainId(), grain.GetGrainId()], changes.Select(static one => one.GrainId));
        Assert.Equal((byte)'{', changes[0].Payload.Span[0]);
        Assert.Equal(["1"], changes[0].GetState<List<string>>());
        Assert.Equal(["1", "2"], await new Replay<string>().UntilAsync(silo.Stream("a"), static one => one == "2"));
    }

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task Events_that_wait_for_a_full_queue_are_counted_and_survive_a_backup_into_other_groups()
    {
        using var folder = new TemporaryDirectory();
        var sink = new RaftBackupDirectory(folder.Path);
        var source = await StartAsync(static options => options.MaxOutboxBytes = 8 << 10, Small);
        (await source.SubscribeAsync("events/a/1")).Before = static _ => throw new InvalidOperationException("No.");
        var (grain, written) = (source.Grains.GetGrain<IPlainListGrain>("a"), new List<string>());
        await Until.TrueAsync(
            async () =>
            {
                var item = $"{written.Count}".PadRight(1000, '0');
                var error = await Record.ExceptionAsync(() => grain.AppendAsync(item));
                Assert.True(error is null or RaftBusyException, $"{error}");
                written.AddRange(error is null ? [item] : []);
                return error is not null && (await source.UntilQueueAsync(Events, static _ => true)).Bytes > 15 << 10;
            },
            () => $"{written.Count} writes were not enough."
        );
        await Until.TrueAsync(() => source.Measure("orleans-raft-outbox-pending") > 0, () => "No event is pending.");
        await source.Services.GetRequiredService<IRaftBackups>().CreateAsync("b", sink);
        await source.DisposeAsync();

        var target = await StartAsync(static options => options.Groups = 3, Small);
        await target.Services.GetRequiredService<IRaftBackups>().RestoreAsync("b", sink);
        await target.Inboxes["events/a/1"].ExpectAsync([.. written]);
        Assert.Equal(written, await target.Grains.GetGrain<IPlainListGrain>("a").GetAsync());
        await Until.TrueAsync(() => target.Measure("orleans-raft-outbox-pending") == 0, () => "Events stay pending.");

        static void Small(ISiloBuilder builder) =>
            builder.AddRaftStreams(Events, static options => options.MaxQueueBytes = 16 << 10);
    }

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => Task.WhenAll(_silos.Select(static silo => silo.DisposeAsync()));

    private async Task<StreamSilo> StartAsync(
        Action<RaftGrainStorageOptions>? configure = null,
        Action<ISiloBuilder>? more = null
    )
    {
        var silo = new StreamSilo
        {
            Providers = builder =>
            {
                builder
                    .AddRaftGrainStorage("PubSubStore", static options => options.Groups = 1)
                    .AddRaftStreams(Events, static options => options.Groups = 1)
                    .AddRaftGrainStorage("raft", options =>
                    {
                        options.Groups = 2;
                        configure?.Invoke(options);
                    });
                more?.Invoke(builder);
            },
        };
        await silo.InitializeAsync();
        _silos.Add(silo);
        return silo;
    }
}
