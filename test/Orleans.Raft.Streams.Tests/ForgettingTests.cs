using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Streams;
using Orleans.Streams;
using Xunit;
using static Orleans.Raft.Streams.Tests.StreamSilo;

namespace Orleans.Raft.Streams.Tests;

/// <summary>What stays in the storage of subscriptions when streams fall silent.</summary>
public sealed class ForgettingTests
{
    [Fact]
    public async Task A_silent_stream_leaves_no_row_and_a_subscriber_that_joins_during_its_removal_misses_nothing()
    {
        var removing = new TaskCompletionSource();
        var release = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var silo = new StreamSilo
        {
            Providers = builder => AddForgetful(builder.AddOutgoingGrainCallFilter(DelayAsync)),
        };
        await silo.InitializeAsync();
        try
        {
            var names = Numbers(0, 20).Select(static n => $"implicit-{n}").ToArray();
            await Task.WhenAll(names.Append("late").Select(name => silo.PublishAsync(name, ["0"])));
            await Task.WhenAll(names.Select(name => silo.Inboxes[name].ExpectAsync("0")));
            var handle = await silo.Stream("left").SubscribeAsync(new Inbox());
            await handle.UnsubscribeAsync();

            // The stream comes back while its removal is on the way. The agent must not register before that has arrived.
            await removing.Task.WaitAsync(TimeSpan.FromMinutes(1));
            var late = await silo.SubscribeAsync("events/late/1");
            await silo.PublishAsync("late", ["1"]);
            var (early, stream) = (0, new QualifiedStreamId(Events, StreamId.Create("late", "late")));
            await Until.TrueAsync(() => !late.Events.IsEmpty || ++early > 30, late.ToString);
            Assert.Empty(late.Events);
            release.SetResult();
            await late.ExpectAsync("1");
            var later = await silo.SubscribeAsync("events/late/2");
            await silo.PublishAsync("late", ["2"]);
            await Until.TrueAsync(() => later.Texts.Contains("2"), later.ToString);

            Assert.True(
                silo.Services.GetRequiredService<LocalRaft>().TryFind(new RaftGroupId("PubSubStore", 0), out var group)
            );
            await Until.TrueAsync(
                () => FindRows() is [var only] && only.Contains("late", StringComparison.Ordinal),
                () => string.Join(' ', FindRows())
            );
            Assert.Equal(2, await OrleansStreaming.PubSubOf(silo.Services, Events).ConsumerCount(stream));

            // Tombstones are rows too.
            string[] FindRows() =>
                [
                    .. group
                        .Replica!.Rows!.Scan(default)
                        .Select(static row => Encoding.UTF8.GetString(row.Key))
                        .Where(static key => key.Contains(Events, StringComparison.Ordinal)),
                ];
        }
        finally
        {
            release.TrySetResult();
            await silo.DisposeAsync();
        }

        async Task DelayAsync(IOutgoingGrainCallContext call)
        {
            if (
                call.MethodName == "UnregisterProducer"
                && call.TargetId.Key.ToString()!.EndsWith("late", StringComparison.Ordinal)
            )
            {
                removing.TrySetResult();
                await release.Task;
            }

            await call.Invoke();
        }
    }

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task The_registrations_of_a_dead_silo_are_removed_and_those_of_a_live_one_stay()
    {
        using var folder = new TemporaryDirectory();
        var (left, kept) = (
            new QualifiedStreamId(Events, StreamId.Create("a", "left")),
            new QualifiedStreamId(Events, StreamId.Create("a", "kept"))
        );
        var silo = new StreamSilo { Providers = AddForgetful, Data = folder.Path };
        await silo.InitializeAsync();
        try
        {
            await RegisterAsync(left);
            await silo.DisposeAsync();
            await silo.InitializeAsync();
            await RegisterAsync(kept);
            var storage = silo.Services.GetRequiredKeyedService<IRaftStorageCatalog>("PubSubStore");
            await Until.TrueAsync(
                async () => await storage.ExportAsync(null, default).CountAsync() == 1,
                () => "Both states stay."
            );
            Assert.Equal(1, await OrleansStreaming.PubSubOf(silo.Services, Events).ProducerCount(kept));
        }
        finally
        {
            await silo.DisposeAsync();
        }

        // For an agent that does not unregister when its silo stops, as after a crash.
        Task RegisterAsync(QualifiedStreamId stream) =>
            OrleansStreaming
                .PubSubOf(silo.Services, Events)
                .RegisterProducer(
                    stream,
                    SystemTargetGrainId.Create(SystemTargetGrainId.CreateGrainType("agent"), silo.Address).GrainId
                );
    }

    private static void AddForgetful(ISiloBuilder builder) =>
        builder
            .AddRaftStreams(
                Events,
                static options => options.Groups = 1,
                static stream =>
                    stream.ConfigurePullingAgent(static agent =>
                        agent.Configure(static options => options.StreamInactivityPeriod = TimeSpan.FromSeconds(1))
                    )
            )
            .AddRaftGrainStorage("PubSubStore", storage => storage.Groups = 1);
}
