using System.Collections.Concurrent;
using Orleans.Streams;
using Xunit;
using Xunit.Abstractions;
using static Orleans.Raft.Streams.Tests.StreamSilo;

namespace Orleans.Raft.Streams.Tests;

/// <summary>Three silo processes on real disks and a client, which have nothing but settings.</summary>
[Trait("Suite", "Slow")]
[Trait("Verdict", "Safety")]
public sealed partial class KilledClusterTests(ITestOutputHelper output) : IAsyncLifetime
{
    private static readonly string[] Names = [.. Enumerable.Range(0, 6).Select(static n => $"implicit-{n}")];

    private readonly SiloRig _rig = new() { Program = typeof(Program).Assembly.Location };
    private readonly ConcurrentQueue<string> _onClient = new();
    private readonly ConcurrentQueue<int>[] _acknowledged = [.. Names.Select(static _ => new ConcurrentQueue<int>())];

    private IServiceProvider Client => _rig.Client.ServiceProvider;

    public Task InitializeAsync()
    {
        _rig.Settings.Clear();
        _rig.Settings["Orleans:Clustering:ProviderType"] = "Raft";
        _rig.Settings["Orleans:Streaming:events:ProviderType"] = "Raft";
        _rig.Settings["Orleans:Streaming:events:Groups"] = "3";
        return Task.CompletedTask;
    }

    public async Task DisposeAsync() => await _rig.DisposeAsync();

    [Fact]
    public async Task Each_acknowledged_event_arrives_in_order_with_one_token_through_a_stop_and_kills()
    {
        // A call whose gateway is killed has no other end.
        _rig.Settings["Orleans:Messaging:ResponseTimeout"] = "00:00:04";
        await StartAsync(1, 2, 3);
        await _rig.ConnectAsync();
        foreach (var name in Names)
        {
            await RetryAsync(() => _rig.Client.GetGrain<IListenerGrain>($"events/{name}/grain").SubscribeAsync(null));
            await RetryAsync(() => StreamOf(Client, name).SubscribeAsync(ClientInbox($"client/{name}")));
        }

        using var ending = new CancellationTokenSource();
        var producing = Task.WhenAll(Names.Select((_, stream) => ProduceAsync(stream, ending.Token)));
        try
        {
            await DisturbAsync();
        }
        finally
        {
            await ending.CancelAsync();
            await producing;
        }

        foreach (var (stream, name) in Names.Index())
        {
            var first = await CheckAsync(stream, name);
            Assert.Equal(first, await CheckAsync(stream, $"events/{name}/grain"));
            Assert.Equal(first, await CheckAsync(stream, $"client/{name}"));
            await RetryAsync(() =>
                StreamOf(Client, name)
                    .SubscribeAsync(ClientInbox($"later/{name}"), StreamSubscriptionStartPosition.EarliestAvailable)
            );
            Assert.Equal(first, await CheckAsync(stream, $"later/{name}"));
        }
    }

    private static Task RetryAsync(Func<Task> call)
    {
        Exception? error = null;
        return Until.TrueAsync(async () => (error = await Record.ExceptionAsync(call)) is null, () => $"{error}");
    }

    private async Task DisturbAsync()
    {
        await ProgressAsync("the start");
        await StartAsync(1);
        await ProgressAsync("the kill of one");
        _rig[2].Process.ExpectEnd();
        Assert.Equal("stopped", await _rig[2].AskAsync("stop"));
        await ProgressAsync("the stop of one");
        await StartAsync(1, 2, 3);
        await ProgressAsync("the kill of all");
    }

    // An event whose outcome is unknown is not sent again, so each number is in its stream at most once.
    private async Task ProduceAsync(int index, CancellationToken ending)
    {
        var stream = StreamOf(Client, Names[index]);
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        for (var next = 0; !ending.IsCancellationRequested; await pace.WaitForNextTickAsync(CancellationToken.None))
        {
            var batch = Numbers(next, next += 1 + (index % 3));
            var error = await Record.ExceptionAsync(() => stream.OnNextBatchAsync(batch));
            if (error is null)
            {
                Array.ForEach(batch, one => _acknowledged[index].Enqueue(int.Parse(one)));
            }

            Assert.True(error is null or RaftException or OutcomeUnknownException, $"{error}");
        }
    }

    private async Task ProgressAsync(string after)
    {
        var before = Array.ConvertAll(_acknowledged, static numbers => numbers.Count);
        await Until.TrueAsync(
            () => _acknowledged.Zip(before).All(static one => one.First.Count >= one.Second + 6),
            () => $"Publishing does not go on after {after}."
        );
        output.WriteLine($"{TimeProvider.System.GetUtcNow():T}: publishing goes on after {after}.");
    }

    // Returns the tokens of the acknowledged events.
    private async Task<string[]> CheckAsync(int stream, string subscriber)
    {
        var acknowledged = _acknowledged[stream].ToArray();
        (int Number, string Token)[] got = [];
        await Until.TrueAsync(
            () => (got = DeliveriesOf(subscriber)).Any(one => one.Number == acknowledged[^1]),
            () => $"{subscriber} has {got.LastOrDefault()} and not {acknowledged[^1]}."
        );
        var firsts = DeliveriesOf(subscriber).Distinct().Where(one => acknowledged.Contains(one.Number)).ToArray();
        Assert.Equal(acknowledged, firsts.Select(static one => one.Number));
        return [.. firsts.Select(static one => one.Token)];
    }

    private (int Number, string Token)[] DeliveriesOf(string subscriber) =>
        [
            .. from line in _rig.Voters.SelectMany(silo => _rig[silo].Output.Split('\n')).Concat(_onClient)
            where line.Contains($" {subscriber} ", StringComparison.Ordinal)
            let words = line.Split(' ')
            where words[0] == "got"
            orderby long.Parse(words[1])
            select (int.Parse(words[3]), words[4]),
        ];

    private Inbox ClientInbox(string name) =>
        new()
        {
            Before = one =>
            {
                _onClient.Enqueue(Program.Describe(name, one));
                return Task.CompletedTask;
            },
        };

    // Those that run are killed first.
    private async Task StartAsync(params int[] silos)
    {
        await _rig.KillAsync(silos);
        _rig.Launch(silos);
        await Task.WhenAll(silos.Select(silo => _rig[silo].AskAsync("ready")));
    }
}
