using System.Collections.Concurrent;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Streams;
using Xunit;
using Xunit.Abstractions;
using static Orleans.Raft.Streams.Tests.StreamSilo;

namespace Orleans.Raft.Streams.Tests;

/// <summary>Three silo processes on real disks and a client, which have nothing but settings.</summary>
[Trait("Suite", "Slow")]
[Trait("Verdict", "Safety")]
public sealed partial class KilledClusterTests(ITestOutputHelper output) : IDisposable
{
    private static readonly string[] Names = [.. Enumerable.Range(0, 6).Select(static n => $"implicit-{n}")];

    private readonly TemporaryDirectory _data = new();
    private readonly int[] _ports = LoopbackPorts.Take(9);
    private readonly Child[] _silos = new Child[3];
    private readonly ConcurrentQueue<Child> _started = new();
    private readonly ConcurrentQueue<string> _onClient = new();
    private readonly ConcurrentQueue<int>[] _acknowledged = [.. Names.Select(static _ => new ConcurrentQueue<int>())];
    private string[] _moreSettings = [];
    private TimeSpan _responseTimeout = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task Each_acknowledged_event_arrives_in_order_with_one_token_through_a_stop_and_kills()
    {
        // A call whose gateway is killed has no other end.
        _responseTimeout = TimeSpan.FromSeconds(4);
        await StartAsync(0, 1, 2);
        using var client = await ConnectAsync();
        foreach (var name in Names)
        {
            var grains = client.Services.GetRequiredService<IGrainFactory>();
            await RetryAsync(() => grains.GetGrain<IListenerGrain>($"events/{name}/grain").SubscribeAsync(null));
            await RetryAsync(() => StreamOf(client.Services, name).SubscribeAsync(ClientInbox($"client/{name}")));
        }

        using var ending = new CancellationTokenSource();
        var producing = Task.WhenAll(Names.Select((_, stream) => ProduceAsync(client, stream, ending.Token)));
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
                StreamOf(client.Services, name)
                    .SubscribeAsync(ClientInbox($"later/{name}"), StreamSubscriptionStartPosition.EarliestAvailable)
            );
            Assert.Equal(first, await CheckAsync(stream, $"later/{name}"));
        }

        await client.StopAsync();
    }

    public void Dispose()
    {
        foreach (var silo in _started)
        {
            silo.Dispose();
            var lines = silo
                .Output.Split('\n')
                .Where(static line => !line.StartsWith("got ", StringComparison.Ordinal));
            output.WriteLine(
                string.Join('\n', lines.TakeLast(20).Select(static line => line[..Math.Min(line.Length, 500)]))
            );
        }

        _data.Dispose();
    }

    private static Task RetryAsync(Func<Task> call)
    {
        Exception? error = null;
        return Until.TrueAsync(async () => (error = await Record.ExceptionAsync(call)) is null, () => $"{error}");
    }

    private async Task DisturbAsync()
    {
        await ProgressAsync("the start");
        _silos[0].Kill();
        await StartAsync(0);
        await ProgressAsync("the kill of one");
        _silos[1].ExpectEnd();
        Assert.Equal("stopped", await _silos[1].AskAsync("stop"));
        await ProgressAsync("the stop of one");
        _silos[0].Kill();
        _silos[2].Kill();
        await StartAsync(0, 1, 2);
        await ProgressAsync("the kill of all");
    }

    // An event whose outcome is unknown is not sent again, so each number is in its stream at most once.
    private async Task ProduceAsync(IHost client, int index, CancellationToken ending)
    {
        var stream = StreamOf(client.Services, Names[index]);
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
            .. from line in _started.SelectMany(static silo => silo.Output.Split('\n')).Concat(_onClient)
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

    private async Task StartAsync(params int[] silos)
    {
        foreach (var silo in silos)
        {
            _silos[silo]?.Kill();
            _started.Enqueue(
                _silos[silo] = new Child(typeof(Program).Assembly.Location, SettingsOf(silo))
                {
                    Name = $"s{silo + 1}",
                    IsSilo = true,
                }
            );
        }

        Assert.All(await Task.WhenAll(silos.Select(silo => _silos[silo].AskAsync("ready"))), Assert.NotNull);
    }

    private async Task<IHost> ConnectAsync()
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration.AddCommandLine(SharedSettings());
        builder.UseOrleansClient(static _ => { });
        var host = builder.Build();
        await host.StartAsync();
        return host;
    }

    private string[] SharedSettings() =>
        [
            "Orleans:Clustering:ProviderType=Raft",
            .. Enumerable.Range(0, 3).Select(n => $"Orleans:Clustering:Voters:s{n}=127.0.0.1:{_ports[6 + n]}"),
            "Orleans:Streaming:events:ProviderType=Raft",
            "Orleans:Streaming:events:Groups=3",
            $"Orleans:Messaging:ResponseTimeout={_responseTimeout}",
        ];

    private string[] SettingsOf(int silo) =>
        [
            .. SharedSettings(),
            .. _moreSettings,
            $"Orleans:Name=s{silo}",
            "Orleans:Endpoints:AdvertisedIPAddress=127.0.0.1",
            $"Orleans:Endpoints:SiloPort={_ports[silo]}",
            $"Orleans:Endpoints:GatewayPort={_ports[3 + silo]}",
            $"Orleans:Raft:DataDirectory={Path.Combine(_data.Path, $"s{silo}")}",
        ];
}
