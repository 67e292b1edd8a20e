using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Providers;
using Orleans.Providers.Streams.Common;
using Orleans.Raft.Storage.Streams;
using Orleans.Streams;
using Xunit;

namespace Orleans.Raft.Streams.Tests;

/// <summary>One silo in this process. Unless it is given a folder, its groups are in memory.</summary>
public sealed class StreamSilo : IAsyncLifetime
{
    public const string Events = "events";

    private readonly LocalSilos _silos = new(1) { HasGateways = true };

    public Inboxes Inboxes { get; init; } = new();

    public string? Data { get; init; }

    /// <summary>Adds the providers. By default each has one queue, so that all its streams share an agent.</summary>
    public Action<ISiloBuilder> Providers { get; init; } = AddAll;

    public IServiceProvider Services => _silos[0];

    public SiloAddress Address => Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;

    public IGrainFactory Grains => Services.GetRequiredService<IGrainFactory>();

    /// <summary>The events from one number up to another, each with at least a length.</summary>
    public static string[] Numbers(int from, int to, int length = 0) =>
        [.. Enumerable.Range(from, to - from).Select(number => $"{number}".PadRight(length))];

    public static IAsyncStream<string> StreamOf(IServiceProvider services, string name, string provider = Events) =>
        services.GetRequiredService<IClusterClient>().GetStreamProvider(provider).GetStream<string>(name, name);

    public IAsyncStream<string> Stream(string name, string provider = Events) => StreamOf(Services, name, provider);

    public async Task PublishAsync(string stream, string[] events, string provider = Events)
    {
        foreach (var one in events)
        {
            await Stream(stream, provider).OnNextAsync(one);
        }
    }

    /// <summary>Lets a grain subscribe, and returns its inbox.</summary>
    /// <param name="key">"provider/stream/name".</param>
    /// <param name="token">Where it begins.</param>
    public async Task<Inbox> SubscribeAsync(string key, StreamSequenceToken? token = null)
    {
        await Grains.GetGrain<IListenerGrain>(key).SubscribeAsync(token);
        return Inboxes[key];
    }

    public async Task<IHost> ConnectAsync(Action<IClientBuilder> configure)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.UseOrleansClient(client => configure(client.UseLocalhostClustering(_silos.GatewayPortOf(0))));
        var host = builder.Build();
        await host.StartAsync();
        return host;
    }

    /// <summary>Replaces a provider's agents, as a change of leader does.</summary>
    public async Task RestartAgentsAsync(string name)
    {
        var provider = (IControllable)Services.GetRequiredKeyedService<IStreamProvider>(name);
        await provider
            .ExecuteCommand((int)PersistentStreamProviderCommand.StopAgents, null)
            .WaitAsync(TimeSpan.FromMinutes(1));
        await provider.ExecuteCommand((int)PersistentStreamProviderCommand.StartAgents, null);
    }

    /// <summary>The sum of a gauge's values.</summary>
    public double Measure(string name)
    {
        var (meters, values) = (Services.GetRequiredService<IMeterFactory>(), new List<double>());
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, own) =>
        {
            if (instrument.Name == name && instrument.Meter.Scope == meters)
            {
                own.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<long>((_, value, _, _) => values.Add(value));
        listener.SetMeasurementEventCallback<double>((_, value, _, _) => values.Add(value));
        listener.Start();
        listener.RecordObservableInstruments();
        return values.Sum();
    }

    public Task InitializeAsync() => _silos.StartAsync([0], (silo, _) =>
        {
            silo.Services.AddSingleton(Inboxes);
            Providers(silo.AddRaft(raft => (raft.InMemory, raft.DataDirectory) = (Data is null, Data)));
        });

    public Task DisposeAsync() => _silos.StopAsync(0);

    internal StreamQueues Queues(string provider) => Services.GetRequiredKeyedService<StreamQueues>(provider);

    /// <summary>Waits until the report of a provider's first queue meets a condition.</summary>
    internal async Task<QueueReport> UntilQueueAsync(string provider, Func<QueueReport, bool> condition)
    {
        QueueReport? report = null;
        await Until.TrueAsync(
            async () =>
                (report = (await QueueReport.ReadAsync(Queues(provider), CancellationToken.None))[0]).Problem is null
                && condition(report),
            () => $"The queue stays at {report}"
        );
        return report!;
    }

    private static void AddAll(ISiloBuilder silo)
    {
        Add(Events, static _ => { });
        Add("skipping", static options => options.SkipFailedEvents = true);
        Add("brief", static options => options.Retention = TimeSpan.FromSeconds(1));
        Add("small", static options => options.MaxQueueBytes = 16 << 10);
        Add("dropping", static options => (options.MaxQueueBytes, options.DropUndeliveredEvents) = (16 << 10, true));
        Add("dropping-failed", static options =>
            (options.MaxQueueBytes, options.DropUndeliveredEvents) = (16 << 10, true)
        );
        Add("joining", static _ => { }, entriesPerBatch: 10);
        silo.AddRaftGrainStorage("PubSubStore", storage => storage.Groups = 1);

        void Add(string name, Action<RaftStreamOptions> configure, int entriesPerBatch = 1) =>
            silo.AddRaftStreams(name, configure + (static options => options.Groups = 1), stream =>
                stream.ConfigurePullingAgent(agent =>
                    agent.Configure(options =>
                        (options.MaxEventDeliveryTime, options.BatchContainerBatchSize) = (
                            TimeSpan.FromMilliseconds(300),
                            entriesPerBatch
                        )
                    )
                )
            );
    }
}
