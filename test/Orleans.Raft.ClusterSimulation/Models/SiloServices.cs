using System.Reflection;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Serialization;
using Orleans.Serialization.Serializers;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Registers the product as an application does, and models in place of Orleans' runtime and the disk.</summary>
internal static class SiloServices
{
    public const string UsualStorage = "states";
    public const string Streams = "events";

    // Finding the codecs takes longer than a whole run, and they have no state.
    private static readonly ServiceProvider Serialization = new ServiceCollection()
        .AddSerializer(static serializer => serializer.AddAssembly(typeof(SiloServices).Assembly))
        // Its constructor needs Orleans' runtime, for services that no simulated event uses.
        .AddSingleton((OnDeserializedCallbacks)RuntimeHelpers.GetUninitializedObject(typeof(OnDeserializedCallbacks)))
        .BuildServiceProvider();

    /// <summary>The name of the provider in this run.</summary>
    public static string Storage { get; set; } = UsualStorage;

    public static Serializer Serializer { get; } = Serialization.GetRequiredService<Serializer>();

    public static ServiceProvider Build(SimSilo silo)
    {
        var (builder, machine) = (new Builder(), silo.Machine);
        machine.Mix.Configure(builder, machine);
        machine.Mix.ConfigureMore?.Invoke(builder);
        IServiceCollection services = new ServiceCollection();
        builder
            .Services.Where(IsSimulated)
            .Select(service => TwinFamily.Wrap(service, silo))
            .ToList()
            .ForEach(services.Add);
        services.Configure<SiloOptions>(options => options.SiloName = silo.Name);
        services.AddSingleton<ILocalSiloDetails>(silo).AddSingleton(silo).AddSingleton(silo.Process.Time);
        services.AddSingleton<IClusterMembershipService>(silo.Membership).AddSingleton<ISiloLinks, SimLinks>();
        services.AddSingleton<ILogStoreFactory>(machine.Disk).AddSingleton<IStateStoreFactory>(machine.Disk);
        services.AddSingleton<IRaftBackupSink>(machine.Cluster.Sink);
        services
            .AddSingleton<ILoggerFactory>(new SimLogger(machine.Cluster, ""))
            .AddSingleton(typeof(ILogger<>), typeof(Logger<>));
        services.AddSingleton(Serializer).AddSingleton(Serialization.GetRequiredService<IActivatorProvider>());
        services.AddSingleton(Serialization.GetRequiredService<Orleans.Serialization.TypeSystem.TypeConverter>());
        var activations = new SimActivations();
        services.AddSingleton(activations).AddSingleton<ILocalActivations>(activations);
        services.AddSingleton<IGrainContextAccessor, SimActivation.Accessor>();
        services.AddSingleton(
            StandIn.For<IGrainReferenceRuntime>(static (method, _) => throw new NotSupportedException(method.Name))
        );
        services.AddSingleton(StandIn.For<IGrainFactory>((method, arguments) => GetGrain(silo, method, arguments[0])));
        services.AddSingleton(provider => SettingsOf(machine, provider));

        var built = services.BuildServiceProvider();
        built.GetServices<IConfigurationValidator>().ToList().ForEach(static one => one.ValidateConfiguration());
        return built;
    }

    private static RaftSiloSettings SettingsOf(SimMachine machine, IServiceProvider provider)
    {
        var settings = RaftSettings.Of(provider.GetRequiredService<IOptions<RaftOptions>>().Value, provider);
        if (machine.Cluster.AwaitsAllSilos)
        {
            settings = settings with
            {
                InitialSilos = [],
                Voters = [.. machine.Cluster.Machines.Select(static one => one.Name)],
                FounderCount = machine.Mix.Founders,
            };
        }

        return settings with
        {
            FeatureLevel = machine.FeatureLevel,

            // A split in pages of a single row takes minutes with increments, whose files then fill gigabytes of memory.
            MaxSplitPageBytes = Math.Max(machine.Mix.SplitPageBytes, machine.Mix.HasIncrements ? 512 : 0),
            Placement = () =>
                settings.Placement() with
                {
                    HoldsReplicas = machine.HasClaim ? machine.HoldsReplicas : null,
                },
            HasConfiguredDirectory = settings.HasConfiguredDirectory && machine.HasClaim,
        };
    }

    // Leaves out what would start a part of Orleans, look into one, or open a port.
    private static bool IsSimulated(ServiceDescriptor service)
    {
        if (
            service.ServiceType != typeof(ILifecycleParticipant<ISiloLifecycle>)
            && service.ServiceType != typeof(IConfigurationValidator)
        )
        {
            return service.ServiceType != typeof(IIncomingGrainCallFilter)
                && service.ServiceType != typeof(IGrainLeases)
                && service.ServiceType != typeof(IReminderService)
                && service.ServiceType != typeof(IOutgoingGrainCallFilter);
        }

        var origin = service.IsKeyedService
            ? null
            : service.ImplementationType ?? service.ImplementationFactory?.Method.DeclaringType;
        return origin?.Assembly.FullName!.StartsWith("Orleans.Raft", StringComparison.Ordinal) is true
            && origin.DeclaringType != typeof(PortGuardExtensions)
            && origin.DeclaringType != typeof(Orleans.Raft.Storage.SingleActivation.LeaseRegistration)
            && origin != typeof(OrleansInternalsCheck);
    }

    // A restore asks Orleans to deactivate all grains. No simulated grain is active at that time.
    private static object GetGrain(SimSilo silo, MethodInfo method, object? key) =>
        method.ReturnType == typeof(IManagementGrain)
            ? StandIn.For<IManagementGrain>(static (_, _) => Task.CompletedTask)
            : StandIn.For<IReplicaGrain>(
                (_, _) =>
                {
                    ReplicaKey.TryParse((string)key!, out var group, out _);
                    silo.Services.GetRequiredService<RaftHost>().Scheduling.Attach(group, new SimScheduler(silo));
                    return Task.CompletedTask;
                }
            );

    private sealed class Builder : ISiloBuilder
    {
        public IServiceCollection Services { get; } = new ServiceCollection();

        public IConfiguration Configuration { get; } = new ConfigurationBuilder().Build();
    }
}
