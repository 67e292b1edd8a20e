using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Raft;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.Streams;
using Orleans.Runtime.Providers;
using Orleans.Storage;

namespace Orleans.Hosting;

/// <summary>Registers streams whose events are kept in Raft groups of the silos.</summary>
public static class RaftStreamSiloBuilderExtensions
{
    // For a stream's id and the headers of all layers.
    private const int EnvelopeBytes = 128 << 10;

    // An agent polls only while it waits for the subscribers of a stream that is new to it.
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>
    /// Adds a durable, rewindable stream provider. If the silo has no grain storage for subscriptions, this also adds a
    /// Raft grain storage named <c>PubSubStore</c>. May be called more than once for a name; the options add up.
    /// </summary>
    /// <example>
    /// <code>
    /// siloBuilder.AddRaftStreams("events");
    /// </code>
    /// </example>
    /// <param name="builder">The silo.</param>
    /// <param name="name">The provider's name, which must never change.</param>
    /// <param name="configure">Sets options; may be null.</param>
    /// <param name="configureStream">Sets Orleans' own options of the provider; may be null.</param>
    public static ISiloBuilder AddRaftStreams(
        this ISiloBuilder builder,
        string name,
        Action<RaftStreamOptions>? configure = null,
        Action<ISiloPersistentStreamConfigurator>? configureStream = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        var services = builder.Services;
        var family = $"{FamilySettings.Streams}-{name}";
        services.AddOptions<RaftStreamOptions>(name).Configure(options => configure?.Invoke(options));
        if (!services.HasRowFamily(family))
        {
            AddQueues(services, name, family);
            AddAgents(builder, name);
            services.AddOutboxTarget(name);
            services.AddStoredClasses();
            services.AddSingleton(provider => new EventEraser(
                provider.GetRequiredKeyedService<StreamQueues>(name),
                provider.GetRequiredService<Serialization.Serializer>()
            ));
            OrphanMonitor
                .AddTo(services)
                .AddSingleton<IOrphanSource>(provider => new SubscriptionOrphans(provider, name));
            if (!HasStorage(builder, name) && !HasStorage(builder, ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME))
            {
                services.AddRaftGrainStorage(ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME);
            }
        }

        configureStream?.Invoke(new Configurator(name, services));
        return builder;
    }

    // Orleans adds the storages of its settings after their stream providers.
    private static bool HasStorage(ISiloBuilder builder, string name) =>
        builder.Services.Any(one => one.ServiceType == typeof(IGrainStorage) && name.Equals(one.ServiceKey))
        || builder.Configuration.GetSection($"Orleans:GrainStorage:{name}:ProviderType").Exists();

    private static void AddQueues(IServiceCollection services, string name, string family)
    {
        services.AddRowFamily(
            family,
            new QueueMachine(),
            provider => Checked(provider, name),
            provider => new StreamBackupFamily(
                provider.GetRequiredKeyedService<RowFamily>(family),
                SiloTime.Of(provider)
            )
        );
        services.ConfigureNamedOptionForLogging<RaftStreamOptions>(name);
        services.AddKeyedSingleton(name, (provider, _) =>
            new StreamQueues(
                name,
                provider.GetRequiredService<IOptionsMonitor<RaftStreamOptions>>().Get(name),
                provider.GetRequiredKeyedService<RowFamily>(family),
                provider.GetRequiredService<IFeatureHost>(),
                SiloTime.Of(provider),
                provider
            )
            {
                NameOf = grain => new GrainKeys(provider).Describe(grain),
            }
        );
        services.AddSingleton(provider => provider.GetRequiredKeyedService<StreamQueues>(name));
        services.AddKeyedSingleton<IRaftStreamManagement>(name, (provider, _) =>
            ActivatorUtilities.CreateInstance<StreamManagement>(
                provider,
                provider.GetRequiredKeyedService<StreamQueues>(name)
            )
        );
        if (!services.Any(static service => service.ServiceType == typeof(StreamMetrics)))
        {
            services.AddSingleton<StreamMetrics>();
            services.AddSingleton<QueueFindings>();
            services.AddSingleton<IHealthFindings>(static one => one.GetRequiredService<QueueFindings>());
            services.RelyOnOrleans(nameof(AddRaftStreams), static one =>
                OrleansStreaming.FindDifferences(one).Concat(StartPositions.FindDifferences(one))
            );
            services.TryAddSingleton<OtherTypeEvents>();
            services.AddSingleton<CallMonitor>();
            services.AddSingleton(static one => new AgentCallFilter(
                SiloTime.Of(one),
                one.GetRequiredService<CallMonitor>(),
                one
            ));
            services.AddSingleton<IOutgoingGrainCallFilter>(static one => one.GetRequiredService<AgentCallFilter>());
            services.AddSummarizedLog<SiloStreamAdapter>(["Name", "Group"]);

            // Otherwise each stream that was ever used would leave a tombstone. First, so that the application can
            // differ.
            services.Insert(
                0,
                ServiceDescriptor.Singleton<IConfigureOptions<RaftGrainStorageOptions>>(
                    new ConfigureNamedOptions<RaftGrainStorageOptions>(
                        ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME,
                        static storage => storage.DeleteStateOnClear = true
                    )
                )
            );
        }
    }

    private static void AddAgents(ISiloBuilder builder, string name)
    {
        var settings = new AgentSettings();
        builder.Services.AddKeyedSingleton(name, settings);
        builder.Services.TryAddKeyedSingleton<IMessageDeliveryBackoffProvider, DeliveryBackoff>(name);
        builder.Services.PostConfigure<StreamPullingAgentOptions>(name, agent =>
        {
            settings.EntriesPerBatch = agent.BatchContainerBatchSize;
            agent.BatchContainerBatchSize = 1;
        });

        // First, so that whatever the application sets takes precedence.
        builder.Services.Insert(
            0,
            ServiceDescriptor.Singleton<IConfigureOptions<StreamPullingAgentOptions>>(
                new ConfigureNamedOptions<StreamPullingAgentOptions>(name, static agent =>
                    agent.GetQueueMsgsTimerPeriod = PollInterval
                )
            )
        );
        builder.AddPersistentStreams(
            name,
            static (provider, key) =>
                new SiloStreamAdapter(provider, provider.GetRequiredKeyedService<StreamQueues>(key)),
            static stream =>
                stream.ConfigurePartitionBalancing(
                    static (provider, key) =>
                        ActivatorUtilities.CreateInstance<LeaderQueueBalancer>(
                            provider,
                            provider.GetRequiredKeyedService<StreamQueues>(key)
                        )
                )
        );
    }

    private static RowFamilyOptions Checked(IServiceProvider services, string name)
    {
        var options = services.GetRequiredService<IOptionsMonitor<RaftStreamOptions>>().Get(name);
        var source = $"{nameof(RaftStreamOptions)} of '{name}'";
        var shortest = TimeSpan.FromSeconds(1);
        var longest = TimeSpan.FromDays(3650);
        RowFamilyRegistration.Check(source, nameof(options.Groups), options.Groups, 1, 256);
        RowFamilyRegistration.Check(source, nameof(options.Retention), options.Retention, shortest, longest);
        RowFamilyRegistration.Check(
            source,
            nameof(options.MaxQueueBytes),
            options.MaxQueueBytes,
            16 << 10,
            long.MaxValue
        );
        RowFamilyRegistration.Check(source, nameof(options.MaxEventSize), options.MaxEventSize, 1 << 10, 64 << 20);
        RowFamilyRegistration.Check(
            source,
            nameof(options.StuckAfter),
            options.StuckAfter,
            shortest,
            TimeSpan.FromDays(30)
        );
        RowFamilyRegistration.Check(
            source,
            nameof(options.DeadLetterAfterRejections),
            options.DeadLetterAfterRejections,
            0,
            1_000_000
        );
        var command = options.MaxEventSize + EnvelopeBytes;
        var window = services.GetRequiredService<IOptions<RaftOptions>>().Value.WindowFor(command);
        var message = services.GetRequiredService<IOptions<SiloMessagingOptions>>().Value.MaxMessageBodySize;
        return command <= Math.Min(window, message)
            ? new RowFamilyOptions(source, options.Groups, options.ReplicationFactor, options.RequestTimeout)
            {
                MaxCommandBytes = command,
            }
            : throw new OrleansConfigurationException(
                $"{source}: {nameof(options.MaxEventSize)} is {options.MaxEventSize}. With {EnvelopeBytes} "
                    + "bytes for its "
                    + $"envelope it must fit {nameof(RaftOptions)}.{nameof(RaftOptions.LaneWindowBytes)} = "
                    + $"{window} and "
                    + $"{nameof(SiloMessagingOptions)}.{nameof(SiloMessagingOptions.MaxMessageBodySize)} = {message}."
            );
    }

    private sealed class Configurator(string name, IServiceCollection services)
        : NamedServiceConfigurator(name, configure => configure(services)),
            ISiloPersistentStreamConfigurator;
}
