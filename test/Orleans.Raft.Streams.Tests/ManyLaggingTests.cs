using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Storage.Streams;
using Orleans.Streams;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Streams.Tests;

/// <summary>
/// Three silos with one small queue, whose lagging streams have 2 MB of ids.
/// <c>ORLEANS_RAFT_LAGGING_STREAMS</c> sets their number.
/// </summary>
[Trait("Suite", "Slow")]
[Trait("Verdict", "Safety")]
public sealed class ManyLaggingTests(ITestOutputHelper output) : IAsyncLifetime
{
    private const string Provider = "events";
    private const string Healthy = "healthy";
    private const int IdBytes = 2_000_000;
    private const int EventBytes = 100_000;

    private static readonly int Count = int.TryParse(
        Environment.GetEnvironmentVariable("ORLEANS_RAFT_LAGGING_STREAMS"),
        out var count
    )
        ? count
        : 250;

    // Two events for each lagging stream, and 2 MB for the healthy one.
    private static readonly int MaxBytes = (3 * IdBytes) + (100 * Count);

    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("lagging");
    private readonly Stopwatch _watch = Stopwatch.StartNew();
    private readonly ConcurrentDictionary<string, bool> _rejected = new();
    private IHost[] _silos = [];
    private volatile bool _isMended;
    private int _healthyEvents;

    private Inboxes Inboxes => field ??= new((name, inbox) => inbox.Before = _ => HandleAsync(name));

    [Fact]
    public async Task Healthy_streams_keep_flowing_and_the_next_leader_delivers_every_lagging_event_in_order()
    {
        var names = StreamSilo.Numbers(0, Count).Select(static key => key.PadRight(IdBytes / Count, 'x')).ToArray();
        await PublishToAllAsync(names, "0");
        await UntilAsync("all streams fail", () => _rejected.Count == Count);
        await FlowAsync();
        var report = Assert.Single(await QueueReport.ReadAsync(QueuesOf(_silos[0]), CancellationToken.None));
        Assert.Equal(5, report.Lagging.Count);

        var next = Array.FindIndex(_silos, static silo => !QueuesOf(silo).Found[0].IsLedHere);
        var queue = QueuesOf(_silos[next]).Found[0];
        await _silos[0]
            .Services.GetRequiredService<IGrainFactory>()
            .GetGrain<IRaftManagementGrain>(0)
            .TransferLeadershipAsync(queue.Id.Name, 0, $"s{next}");
        await UntilAsync("the leader has changed", () => queue.IsLedHere);
        await PublishToAllAsync(names, "1");
        await FlowAsync();
        Assert.InRange(queue.Local.ReadHead().HeldEntries, 2 * Count, int.MaxValue);

        _isMended = true;
        await UntilAsync("all is delivered", () => queue.Local.ReadHead().Lag == 0);
        Assert.All(names, name => Assert.Equal(["0", "1"], Inboxes[name].Texts.Distinct()));
        Assert.Equal(StreamSilo.Numbers(0, _healthyEvents, EventBytes), Inboxes[Healthy].Texts.Distinct());
        Assert.Empty(names.SelectMany(name => Inboxes[name].Errors).OfType<DataNotAvailableException>());
        await FlowAsync();
        Assert.InRange(queue.Local.ReadCheckpoint().CountHeld().Held, 0, Count / 10);
    }

    public async Task InitializeAsync()
    {
        var ports = LoopbackPorts.Take(3);
        _silos = [.. Enumerable.Range(0, 3).Select(index => Build(index, ports))];
        await Task.WhenAll(_silos.Select(static silo => silo.StartAsync()));
        await Task.WhenAll(_silos.Select(static silo => QueuesOf(silo).FindAsync(CancellationToken.None).AsTask()));
    }

    public async Task DisposeAsync()
    {
        await Task.WhenAll(_silos.Select(static silo => silo.StopAsync(new CancellationToken(canceled: true))));
        Array.ForEach(_silos, static silo => silo.Dispose());
        _data.Delete(recursive: true);
    }

    private static StreamQueues QueuesOf(IHost silo) => silo.Services.GetRequiredKeyedService<StreamQueues>(Provider);

    private IHost Build(int index, int[] ports)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Services.AddSingleton(Inboxes);
        builder.UseOrleans(silo =>
            silo.UseLocalhostClustering(ports[index], 0, new IPEndPoint(IPAddress.Loopback, ports[0]))
                .Configure<SiloOptions>(options => options.SiloName = $"s{index}")
                .AddRaft(raft =>
                {
                    raft.DataDirectory = Path.Combine(_data.FullName, $"s{index}");
                    raft.InitialSilos = ["s0", "s1", "s2"];
                    raft.LeaderBalancing = false;
                })
                .AddRaftStreams(
                    Provider,
                    static options => (options.Groups, options.MaxQueueBytes) = (1, MaxBytes),
                    static stream => stream.ConfigureStreamPubSub(StreamPubSubType.ImplicitOnly)
                )
        );
        return builder.Build();
    }

    private Task HandleAsync(string name)
    {
        if (_isMended || name == Healthy)
        {
            return Task.CompletedTask;
        }

        _rejected[name] = true;
        return Task.FromException(new InvalidOperationException("No."));
    }

    // Passes as much through the queue as it can hold.
    private async Task FlowAsync()
    {
        var events = StreamSilo.Numbers(_healthyEvents, _healthyEvents += MaxBytes / EventBytes, EventBytes);
        foreach (var one in events)
        {
            await PublishAsync(Healthy, one);
        }

        await UntilAsync("the healthy stream is delivered", () => Inboxes[Healthy].Texts.Contains(events[^1]));
    }

    private Task PublishToAllAsync(string[] names, string text) =>
        Parallel.ForEachAsync(names, new ParallelOptions { MaxDegreeOfParallelism = 250 }, async (name, _) =>
            await PublishAsync(name, text)
        );

    // On a slow machine, a checkpoint or a commit can take longer than a producer waits for it.
    private async Task PublishAsync(string name, string text)
    {
        var stream = _silos[0]
            .Services.GetRequiredKeyedService<IStreamProvider>(Provider)
            .GetStream<string>("implicit", name);
        Exception? error = null;
        await Until.TrueAsync(
            async () =>
                (error = await Record.ExceptionAsync(() => stream.OnNextAsync(text)))
                    is not (RaftBusyException or OutcomeUnknownException),
            () => $"{error}"
        );
        Assert.Null(error);
    }

    private async Task UntilAsync(string what, Func<bool> condition)
    {
        await Until.TrueAsync(condition, () =>
            $"Expected that {what}. {_rejected.Count} streams have failed. {QueuesOf(_silos[0]).Found[0].Local.ReadHead()}"
        );
        output.WriteLine($"{_watch.Elapsed.TotalSeconds:0.0} s: {what}");
    }
}
