using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Raft;
using Orleans.Runtime.Placement;
using Orleans.Streams;
#if JOBS
using Orleans.Journaling.Json;
#endif

namespace ReleaseSilo;

/// <summary>
/// Starts one silo with the features that need only Orleans' public API, and with those that are named by their calls.
/// It uses each once, and prints the outcome after the silo's warnings.
/// </summary>
internal static class Features
{
    private static readonly RaftIndexBuilder<Offer> Stored = RaftIndex.For<OfferGrain, Offer>("offer");
    private static readonly RaftIndex<Offer> ByValidity = Stored.On("valid", static offer => offer.ValidUntil != null);

    /// <summary>Completes at the first tick of a reminder.</summary>
    public static TaskCompletionSource Reminded { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public static async Task TryAsync(string folder, int[] ports, string[] calls)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        PrintWarnings(builder.Logging);
        builder.UseOrleans(orleans => Configure(orleans, folder, ports, calls));
        try
        {
            using var host = builder.Build();
            await host.StartAsync();
            await UseAsync(host.Services, folder, calls).WaitAsync(TimeSpan.FromSeconds(90), TimeProvider.System);
            if (calls.Contains("UseOrleansClient"))
            {
                await UseClientAsync(ports[2]);
            }

            await host.StopAsync();
#if TESTING
            if (calls.Contains(nameof(RaftTestCluster)))
            {
                await UseTestClusterAsync();
            }
#endif
            Console.WriteLine("All features work.");
        }
        catch (OrleansConfigurationException refusal)
        {
            Console.WriteLine($"Refused: {refusal.Message}");
        }
    }

    private static void PrintWarnings(ILoggingBuilder logging) =>
        logging.SetMinimumLevel(LogLevel.Warning).AddSimpleConsole(static console => console.SingleLine = true);

    private static void Configure(ISiloBuilder orleans, string folder, int[] ports, string[] calls)
    {
        orleans
            .Configure<SiloOptions>(static options => options.SiloName = "s1")
            .Configure<ReminderOptions>(static options => options.MinimumReminderPeriod = TimeSpan.FromSeconds(1))
            .ConfigureEndpoints(IPAddress.Loopback, ports[0], ports[1])
            .UseRaftClustering(clustering => clustering.Voters["s1"] = $"127.0.0.1:{ports[2]}")
            .AddRaft(raft => raft.DataDirectory = Path.Combine(folder, "s1"))
            .UseRaftReminderService(static options => options.Groups = 1)
            .AddRaftGrainStorage("raft", static options =>
            {
                options.Groups = 1;
                options.Indexes.Add(ByValidity);
                options.Indexes.Add(Stored.ExpireAfter(TimeSpan.FromSeconds(1), static offer => offer.ValidUntil));
            });
        if (calls.Contains("AddRaftStreams"))
        {
            orleans.AddRaftStreams(Chain.Provider, static options => options.Groups = 1);
        }

        if (calls.Contains("UseRaftSingleActivation"))
        {
            orleans.UseRaftSingleActivation();
        }
#if JOBS
        if (calls.Contains("UseRaftDurableJobs"))
        {
            orleans
                .AddRaftJournalStorage(static options => options.Groups = 1)
                .UseJsonJournalFormat(new System.Text.Json.Serialization.Metadata.DefaultJsonTypeInfoResolver())
                .UseRaftDurableJobs();
        }
#endif
    }

    private static async Task UseAsync(IServiceProvider services, string folder, string[] calls)
    {
        var grains = services.GetRequiredService<IGrainFactory>();
        var catalog = services.GetRequiredKeyedService<IRaftStorageCatalog>("raft");

        // The state of the active grain is overdue first, so a sweep that deletes the other has spared it.
        var now = TimeProvider.System.GetUtcNow();
        await grains.GetGrain<IOffer>("active").OfferAsync(now, isActive: true);
        await grains.GetGrain<IOffer>("idle").OfferAsync(now.AddSeconds(1), isActive: false);
        await Reminded.Task;
        await UntilAsync(async () =>
            await catalog.ReadAllAsync(RaftReadOptions.Linearizable, default).CountAsync(IsOffer) < 2
        );
        var left = await catalog.Query(ByValidity).Equal(true).ToAsyncEnumerable().SingleAsync();
        if (left.State.ValidUntil != now)
        {
            throw new InvalidOperationException("The state of an active grain has expired.");
        }

        if (calls.Contains("AddRaftStreams"))
        {
            await Chain.SendAsync(grains, "chain", 1);
            await UntilAsync(async () => await Chain.DescribeAsync(grains, "chain") == "1/1/1/0");
            await RewindAsync(services.GetRequiredService<IClusterClient>());
            var own = grains.GetGrain<IOwnSender>("own").SendAsync();
            await own.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Console.WriteLine(
                $"The outbox of Grain<TState>: {own.Exception?.InnerException?.GetBaseException().Message ?? "works."}"
            );
        }

        var backups = new RaftBackupDirectory(Path.Combine(folder, "backups"));
        await services.GetRequiredService<IRaftBackups>().CreateAsync("features", backups);

        static bool IsOffer(RaftStateRecord record) => record.StateName == "offer";
    }

    // The agents of Orleans 10.3 and 10.4 differ in where they continue after a subscriber's token.
    private static async Task RewindAsync(IClusterClient client)
    {
        var stream = client.GetStreamProvider(Chain.Provider).GetStream<int>("rewound", "one");
        var seen = new ConcurrentQueue<(int Number, StreamSequenceToken Token)>();
        var handle = await stream.SubscribeAsync(OnNextAsync);
        await stream.OnNextAsync(1);
        await stream.OnNextAsync(2);
        await ExpectAsync(1, 2);

        await handle.ResumeAsync(OnNextAsync, seen.First().Token);
        await stream.OnNextAsync(3);
        await ExpectAsync(1, 2, 1, 2, 3);

        await stream.SubscribeAsync(OnNextAsync, seen.ElementAt(1).Token);
        await ExpectAsync(1, 2, 1, 2, 3, 2, 3);

        Task OnNextAsync(int number, StreamSequenceToken? token)
        {
            seen.Enqueue((number, token!));
            return Task.CompletedTask;
        }

        async Task ExpectAsync(params int[] numbers)
        {
            await UntilAsync(() => Task.FromResult(seen.Count >= numbers.Length));
            if (!seen.Select(static one => one.Number).SequenceEqual(numbers))
            {
                throw new InvalidOperationException($"The subscriber got {string.Join(", ", seen)}.");
            }
        }
    }

    private static async Task UseClientAsync(int voterPort)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        PrintWarnings(builder.Logging);
        builder.UseOrleansClient(client =>
            client.UseRaftClustering(clustering => clustering.Voters["s1"] = $"127.0.0.1:{voterPort}")
        );
        using var host = builder.Build();
        await host.StartAsync();
        await host.Services.GetRequiredService<IGrainFactory>().GetGrain<IMigrant>("client").AddAsync();
        await host.StopAsync();
    }

#if TESTING
    // It has two silos, so it also shows that a migration drops a change whose write has failed.
    private static async Task UseTestClusterAsync()
    {
        await using var test = await RaftTestCluster.StartAsync(2, static silo =>
            silo.ConfigureLogging(PrintWarnings).AddRaftGrainStorage("raft", static options => options.Groups = 1)
        );
        var grain = test.Client.GetGrain<IMigrant>("migrant");
        await grain.AddAsync();
        var target = test.Cluster.Silos.First(silo => silo.Name != test.SiloOf(grain));
        test.Faults.FailNextWrite(grain, RaftWriteFault.Busy);
        Task refused = grain.AddAsync(target.SiloAddress);
        await refused.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (refused.Exception?.InnerException is not RaftBusyException || await grain.AddAsync() != 2)
        {
            throw new InvalidOperationException("A refused change was kept.", refused.Exception);
        }

        await test.ResetAsync();
    }
#endif

    private static async Task UntilAsync(Func<Task<bool>> condition)
    {
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        while (!await condition())
        {
            await pace.WaitForNextTickAsync();
        }
    }
}

internal interface IOffer : IGrainWithStringKey
{
    Task OfferAsync(DateTimeOffset until, bool isActive);
}

internal interface IOwnSender : IGrainWithStringKey
{
    Task SendAsync();
}

internal interface IMigrant : IGrainWithStringKey
{
    Task<int> AddAsync(SiloAddress? migratesTo = null);
}

internal sealed class Migrant([PersistentState("tally", "raft")] IPersistentState<Tally> tally) : Grain, IMigrant
{
    public async Task<int> AddAsync(SiloAddress? migratesTo = null)
    {
        if (migratesTo is not null)
        {
            RequestContext.Set(IPlacementDirector.PlacementHintKey, migratesTo);
            MigrateOnIdle();
        }

        tally.State.Count++;
        await tally.WriteStateAsync();
        return tally.State.Count;
    }
}

internal sealed class OfferGrain([PersistentState("offer", "raft")] IPersistentState<Offer> offer)
    : Grain,
        IOffer,
        IRemindable
{
    public async Task OfferAsync(DateTimeOffset until, bool isActive)
    {
        offer.State = new Offer(until);
        await offer.WriteStateAsync();
        if (isActive)
        {
            await this.RegisterOrUpdateReminder("tick", TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(1));
        }
        else
        {
            DeactivateOnIdle();
        }
    }

    public Task ReceiveReminder(string reminderName, TickStatus status) =>
        Task.FromResult(Features.Reminded.TrySetResult());
}

[StorageProvider(ProviderName = "raft")]
internal sealed class OwnSender([RaftOutbox("state", "raft")] IRaftOutbox outbox) : Grain<Tally>, IOwnSender
{
    public Task SendAsync()
    {
        outbox.Add(this.GetStreamProvider(Chain.Provider).GetStream<Number>("unheard", "own"), new Number(1, []));
        return WriteStateAsync();
    }
}
