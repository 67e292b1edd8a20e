using System.Collections.Concurrent;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Streams;
using Orleans.Raft.Wire;
using Orleans.Runtime.Providers;
using Orleans.TestingHost;

namespace Orleans.Raft.Testing;

/// <summary>The silos of a test cluster: how they are configured, killed and started, and what is active in them.</summary>
internal sealed class TestSilos
{
    private static readonly TimeSpan StreamPace = TimeSpan.FromMilliseconds(25);

    private readonly string[] _names;
    private readonly Waits _waits;
    private readonly ConcurrentQueue<string> _stopped;
    private readonly KilledCalls _killedCalls = new();

    public TestSilos(
        int count,
        Waits waits,
        RaftFaults faults,
        Action<ISiloBuilder> silo,
        Action<IClientBuilder>? client
    )
    {
        _names = [.. Enumerable.Range(1, count).Select(static number => $"s{number}")];
        _waits = waits;
        _stopped = new(_names);
        var builder = new InProcessTestClusterBuilder((short)count);
        builder.Options.ConfigureFileLogging = false;
        builder.ConfigureSilo(
            (options, one) =>
            {
                if (_stopped.TryDequeue(out var name))
                {
                    options.SiloName = name;
                }

                one.Services.AddSingleton<SharedGrainDirectory>();

                // Before a storage wraps Orleans' registry of timers.
                RealTime.Keep(one.Services);
                silo(one);
                Configure(one.Services, faults);
            }
        );

        // The client is built when the silos run.
        builder.ConfigureClient(one =>
        {
            client?.Invoke(one);
            RealTime.Keep(one.Services);
            one.Services.AddSingleton<IOutgoingGrainCallFilter>(new CallMonitor(faults, this));
            one.Services.AddSingleton<IOutgoingGrainCallFilter>(_killedCalls);
            foreach (var provider in Services.GetServices<StreamQueues>())
            {
                one.AddRaftStreams(provider.Name);
            }
        });
        Cluster = builder.Build();
    }

    public InProcessTestCluster Cluster { get; }

    /// <summary>The explicit subscriptions that were made since the last reset.</summary>
    public SubscriptionLog Subscriptions { get; } = new();

    /// <summary>The durable jobs that were scheduled since the last reset.</summary>
    public JobLog Jobs { get; } = new();

    /// <summary>The services of a silo that runs.</summary>
    public IServiceProvider Services => Running[0].ServiceProvider;

    public InProcessSiloHandle[] Running => [.. Cluster.Silos.Where(silo => !_stopped.Contains(silo.Name))];

    /// <summary>The names of the Raft grain storages.</summary>
    public IEnumerable<string> Providers =>
        Services
            .GetServices<RaftGroupFamily>()
            .Select(static family => family.Name)
            .Where(name => Services.GetKeyedService<IRaftStorageCatalog>(name) is not null);

    /// <summary>Whether a grain is the application's, and not one that Orleans or the storage keeps for itself.</summary>
    public bool IsOfApplication(GrainId grain) => IsOfApplication(ClassOf(grain));

    /// <summary>The same for a class or an interface.</summary>
    public static bool IsOfApplication(Type? type) =>
        type?.Assembly is { } assembly
        && !OwnAssemblies.Contains(assembly)
        && ProductOf(assembly) != ProductOf(typeof(GrainId).Assembly);

    /// <summary>Whether a grain of the application declares a state. One that does not may be a fake that lives in memory.</summary>
    public bool HasState(GrainId grain) =>
        IsOfApplication(grain)
        && ClassOf(grain) is { } type
        && (
            DeclaredStates.StatesOf(type).Any()
            || DeclaredStates.IsEventSourced(type)
            || DeclaredStates.HasJournal(type)
        );

    /// <summary>Whether Orleans writes a grain's changes in batches, whose number differs from run to run.</summary>
    public bool WritesInBatches(GrainId grain) =>
        ClassOf(grain) is { } type
        && (
            DeclaredStates.IsEventSourced(type)
            || DeclaredStates.StatesOf(type).Any(static state => state.IsTransactional)
        );

    public Type? ClassOf(GrainId grain) =>
        Services.GetRequiredService<GrainClassMap>().TryGetGrainClass(grain.Type, out var found) ? found : null;

    public GroupRouter RouterOf(string provider) =>
        new(
            Services.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId,
            provider,
            Services.GetRequiredService<IRaftGroupFactory>()
        );

    /// <summary>Ends a grain's activations. They are told before this method first waits.</summary>
    public Task DeactivateAsync(GrainId grain, CancellationToken cancellationToken) =>
        DeactivateAsync(id => id == grain, cancellationToken);

    /// <summary>Ends the activations of some grains, and returns those that had one.</summary>
    public Task<GrainId[]> DeactivateAsync(Func<GrainId, bool> isChosen, CancellationToken cancellationToken) =>
        EndAsync(isChosen, AskToEndAsync, cancellationToken);

    /// <summary>The same, with a given way to end one.</summary>
    public async Task<GrainId[]> EndAsync(
        Func<GrainId, bool> isChosen,
        Func<IGrainContext, Task> end,
        CancellationToken cancellationToken
    )
    {
        IGrainContext[] chosen = [.. Running.SelectMany(ActivationsOf).Where(one => isChosen(one.GrainId))];
        var grains = string.Join(", ", chosen.Take(5).Select(static one => one.GrainId));
        var failure = $"The grains {grains} have not all deactivated";
        await _waits.ForAsync(Task.WhenAll(chosen.Select(end)), failure, cancellationToken);

        // The pool of a stateless worker has a timer, and can get a new worker for as long as it is listed.
        var left = chosen.Where(TryUnlist).OfType<IAsyncDisposable>().Select(static one => one.DisposeAsync().AsTask());
        await _waits.ForAsync(Task.WhenAll(left), failure, cancellationToken);
        return [.. chosen.Select(static one => one.GrainId)];
    }

    /// <summary>The silo on which a grain is active; null if there is none.</summary>
    public string? SiloOf(GrainId grain) =>
        Array.Find(Running, silo => ActivationsOf(silo).Any(one => one.GrainId == grain))?.Name;

    public async Task KillAsync(string name, CancellationToken cancellationToken)
    {
        if (_names.Length < 3 || !_stopped.IsEmpty)
        {
            throw new InvalidOperationException(
                "The data is in memory, so it survives a kill only if two other silos run. Start the cluster with three "
                    + "silos, and call RestartSiloAsync before the next kill."
            );
        }

        var silo = Array.Find(Running, one => one.Name == name)
            ?? throw new ArgumentException($"The silos are {string.Join(", ", _names)}, not '{name}'.", nameof(name));
        await WaitUntilHealedAsync(cancellationToken);
        ((WriteFaults)silo.ServiceProvider.GetRequiredService<IWriteInterceptor>()).OnKilled();
        _stopped.Enqueue(name);
        await Cluster.KillSiloAsync(silo, CancellationToken.None);
        _killedCalls.OnKilled(name);
    }

    public async Task RestartAsync(CancellationToken cancellationToken)
    {
        if (!_stopped.TryPeek(out var name))
        {
            throw new InvalidOperationException("All silos are running. Kill one first.");
        }

        try
        {
            await Cluster.StartSilosAsync(1, cancellationToken);
        }
        catch when (_stopped.IsEmpty)
        {
            _stopped.Enqueue(name);
            throw;
        }
    }

    public Task WaitUntilHealedAsync(CancellationToken cancellationToken) =>
        _waits.UntilAsync(FindUnhealedAsync, "The cluster has not healed", cancellationToken);

    /// <summary>A state that is written before its expiry is ready gets the time of the build, which a test may have moved.</summary>
    public Task WaitForIndexesAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(
            Providers.Select(provider =>
                _waits.UntilAsync(
                    async () =>
                        (
                            await Services
                                .GetRequiredKeyedService<IRaftIndexManagement>(provider)
                                .ListAsync(cancellationToken)
                        )
                            .Where(static index => !index.IsReady)
                            .Select(static index => $"{index.Name}. {index.Reason}")
                            .FirstOrDefault(),
                    $"An index of '{provider}' has not become ready",
                    cancellationToken
                )
            )
        );

    private static Task AskToEndAsync(IGrainContext activation)
    {
        var reason = new DeactivationReason(DeactivationReasonCode.ApplicationRequested, "The test asks for it.");
        activation.Deactivate(reason, CancellationToken.None);
        return activation.Deactivated;
    }

    private static string? ProductOf(Assembly assembly) =>
        assembly.GetCustomAttribute<AssemblyProductAttribute>()?.Product;

    private static IEnumerable<IGrainContext> ActivationsOf(InProcessSiloHandle silo) =>
        silo.ServiceProvider.GetRequiredService<LocalActivations>().All;

    private bool TryUnlist(IGrainContext ended) =>
        Running.Any(silo => EndedActivations.TryUnlist(silo.ServiceProvider, ended));

    private void Configure(IServiceCollection services, RaftFaults faults)
    {
        services.AddRaft();
        LocalActivations.AddTo(services);
        services.RelyOnOrleans(
            nameof(RaftTestCluster),
            static _ => EndedActivations.FindDifferences().Concat(SubscriptionLog.FindDifferences()),
            "A reset may leave subscriptions, stateless workers, and grains whose constructor has failed."
        );
        services.RelyOnOrleans(
            nameof(RaftTestCluster),
            static _ => Crashes.FindDifferences(),
            "A grain that a test crashes still runs OnDeactivateAsync."
        );
        services.PostConfigure<RaftOptions>(raft =>
        {
            raft.InMemory = true;
            raft.InitialSilos = [.. _names];
            raft.ReplacementDelay = TimeSpan.Zero;
        });

        // A purge would make the effect of a fault depend on how long the cluster has run.
        services.PostConfigureAll<RaftGrainStorageOptions>(static one => one.ClearedStateRetention = TimeSpan.MaxValue);

        // Orleans sets no timer for a reminder beyond this window, so a jump of a fake clock would pass it by.
        services.PostConfigure<ReminderOptions>(static reminders =>
        {
            if (reminders.ReminderLoadingWindow == new ReminderOptions().ReminderLoadingWindow)
            {
                reminders.ReminderLoadingWindow = TimeSpan.FromDays(36_500);
            }
        });
        services.AddSingleton<IWriteInterceptor>(one => new WriteFaults(
            faults,
            this,
            one.GetRequiredService<IGrainContextAccessor>()
        ));
        services.AddSingleton<IOutgoingGrainCallFilter>(new DeliveryFaults(faults, this));
        services.AddSingleton<IIncomingGrainCallFilter>(Subscriptions);
        services.AddSingleton<IJobObserver>(Jobs);
        services.AddSingleton<IRequestInterceptor>(one => new RequestFaults(faults, this, one));
        services.AddSingleton<IOutgoingGrainCallFilter>(one => new RequestFaults(faults, this, one));

        // Last on the way out, so that a held delivery does not count as a call. First on the way in, to see every call.
        var monitor = new CallMonitor(faults, this);
        services.AddSingleton<IOutgoingGrainCallFilter>(monitor);
        services.Insert(0, ServiceDescriptor.Singleton<IIncomingGrainCallFilter>(monitor));
        foreach (var agents in services.Where(static one => one.ServiceType == typeof(AgentSettings)).ToArray())
        {
            ((AgentSettings)agents.KeyedImplementationInstance!).CheckpointInterval = StreamPace;
            services.AddKeyedSingleton<IMessageDeliveryBackoffProvider>(agents.ServiceKey, new ShortPauses());
        }
    }

    private async Task<string?> FindUnhealedAsync()
    {
        var running = Running;
        var names = running.Select(static silo => silo.Name).ToHashSet();
        foreach (var silo in running)
        {
            var services = silo.ServiceProvider;
            var raft = silo.ServiceProvider.GetRequiredService<LocalRaft>();
            var members = services.GetRequiredService<IClusterMembershipService>().CurrentSnapshot.Members.Values;
            if (members.Count(static member => member.Status != SiloStatus.Dead) != running.Length)
            {
                return $"{silo.Name} has an outdated view of the members.";
            }

            if (raft.GetHealth() is { IsReady: false } health)
            {
                return health.Describe();
            }

            if (
                services.GetServices<RaftGroupFamily>().FirstOrDefault(one => raft.Groups.Find(one.Name) is null) is
                { } due
            )
            {
                return $"{silo.Name} does not have the groups of '{due.Name}'.";
            }
        }

        var groups = await Services.GetRequiredService<LocalRaft>().Management.GetGroupsAsync();
        return groups
            .FirstOrDefault(group =>
                _stopped.IsEmpty ? !group.IsWhole : group.Leader is null || !names.Contains(group.Leader)
            )
            ?.Describe();
    }

    private sealed class ShortPauses : IMessageDeliveryBackoffProvider
    {
        public TimeSpan Next(int attempt) => StreamPace;
    }
}
