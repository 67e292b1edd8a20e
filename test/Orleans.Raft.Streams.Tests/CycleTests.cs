using Orleans.Hosting;
using Orleans.Streams;
using Orleans.Streams.Core;
using Xunit;

namespace Orleans.Raft.Streams.Tests;

/// <summary>
/// Passes each event on until its first digit has counted down to 0. Its key is "FORM NEXT OTHER": how it publishes, the provider to
/// which it does, and the provider through which the receiving grain publishes in turn.
/// </summary>
public interface IForwarderGrain : IGrainWithStringKey
{
    Task SendAsync(string text);
}

[ImplicitStreamSubscription("cycle")]
public sealed class ForwarderGrain(
    [PersistentState("count", "raft")] IPersistentState<List<int>> state,
    [RaftOutbox("count", "raft")] IRaftOutbox outbox,
    Inboxes inboxes
) : Grain, IForwarderGrain, IStreamSubscriptionObserver
{
    private string[] Parts => this.GetPrimaryKeyString().Split(' ');

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<string>().ResumeAsync(OnNextAsync);

    public Task SendAsync(string text)
    {
        var stream = this.GetStreamProvider(Parts[1]).GetStream<string>("cycle", $"{Parts[0]} {Parts[2]} {Parts[1]}");
        switch (Parts[0])
        {
            case "add":
                outbox.Add(stream, text);
                return state.WriteStateAsync();
            case "commit":
                return outbox.WriteAsync(stream, text);
            default:
                return stream.OnNextAsync(text);
        }
    }

    private async Task OnNextAsync(string text, StreamSequenceToken? token)
    {
        var inbox = inboxes["cycle"];
        await inbox.Before(new Received(text, token!, null));
        await (
            text[0] == '0'
                ? inbox.OnNextAsync(text[1..].TrimEnd(), token)
                : SendAsync($"{(char)(text[0] - 1)}{text[1..]}")
        );
    }
}

/// <summary>Subscribers that publish into queues which only they can empty.</summary>
public sealed class CycleTests
{
    [Theory]
    [InlineData("commit a a")]
    [InlineData("add a b")]
    public Task A_cycle_drains_after_an_outage_of_its_handlers(string key) => RunAsync(key);

    [Theory]
    [Trait("Suite", "Slow")]
    [InlineData("add a a")]
    [InlineData("commit a b")]
    [InlineData("publish a a")]
    public Task A_cycle_drains_however_it_publishes(string key) => RunAsync(key);

    [Fact]
    [Trait("Suite", "Slow")]
    public Task A_cycle_drains_although_other_groups_have_more_for_its_queue_than_its_own_lane_can_take() =>
        RunAsync("commit a a", groups: 16);

    private static async Task RunAsync(string key, int groups = 1)
    {
        var silo = new StreamSilo
        {
            Providers = builder =>
                Add("b", Add("a", builder))
                    .AddRaftGrainStorage("raft", options =>
                        (options.Groups, options.MaxOutboxBytes, options.MaxStateSize) = (groups, 2 << 10, 3 << 10)
                    ),
        };
        await silo.InitializeAsync();
        var (inbox, parts, sent, number) = (silo.Inboxes["cycle"], key.Split(' '), new List<string>(), 0);
        inbox.Before = static _ => throw new InvalidOperationException("No.");
        string[] senders =
        [
            .. new[] { key, $"{parts[0]} {parts[2]} {parts[1]}" }.Distinct(),
            .. Enumerable.Range(0, 2 * (groups - 1)).Select(other => $"{key} {other}"),
        ];
        foreach (var sender in senders)
        {
            var (grain, refusals) = (silo.Grains.GetGrain<IForwarderGrain>(sender), 0);
            await Until.TrueAsync(
                async () =>
                {
                    var id = $"{number++}";
                    var error = await Record.ExceptionAsync(() => grain.SendAsync($"1{id}".PadRight(1000)));
                    Assert.True(error is null or RaftException, $"{error}");
                    sent.AddRange(error is null ? [id] : []);
                    return error is not null
                        && (await silo.UntilQueueAsync(sender.Split(' ')[1], static _ => true)).Bytes > 15_000
                        && (parts[0] != "add" || ++refusals == 2);
                },
                () => $"{sender} is not rejected."
            );
        }

        inbox.Before = static _ => Task.CompletedTask;
        await Until.TrueAsync(() => !sent.Except(inbox.Texts).Any(), () => $"Of {sent.Count} events, {inbox}");
        await silo.DisposeAsync();

        static ISiloBuilder Add(string name, ISiloBuilder builder) =>
            builder.AddRaftStreams(
                name,
                static options => (options.Groups, options.MaxQueueBytes) = (1, 16 << 10),
                static stream =>
                {
                    stream.ConfigureStreamPubSub(StreamPubSubType.ImplicitOnly);
                    stream.ConfigurePullingAgent(static agent =>
                        agent.Configure(static options => options.MaxEventDeliveryTime = TimeSpan.FromMilliseconds(300))
                    );
                }
            );
    }
}
