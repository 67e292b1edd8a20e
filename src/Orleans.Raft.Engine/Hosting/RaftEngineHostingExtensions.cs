using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Raft.Storage.Engine;

namespace Orleans.Hosting;

/// <summary>
/// Registers the storage engine: the durable log of a silo's Raft groups and the state store beside it.
/// </summary>
public static class RaftEngineHostingExtensions
{
    private const string Section = "Orleans:Raft:Engine";

    /// <summary>
    /// Keeps the silo's Raft groups on disk, in <see cref="RaftOptions.DataDirectory"/>. May be called more than once;
    /// the options add up.
    /// </summary>
    /// <param name="builder">The silo.</param>
    /// <param name="configure">Sets options.</param>
    public static ISiloBuilder AddRaftEngine(this ISiloBuilder builder, Action<RaftEngineOptions>? configure = null) =>
        builder.ConfigureServices(services => services.AddRaftEngine(configure));

    /// <inheritdoc cref="AddRaftEngine(ISiloBuilder, Action{RaftEngineOptions})"
    ///     path="/*[not(self::param)]"/>
    /// <param name="services">The silo's services.</param>
    /// <param name="configure">Sets options.</param>
    public static IServiceCollection AddRaftEngine(
        this IServiceCollection services,
        Action<RaftEngineOptions>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(services);
        services.AddOptions<RaftEngineOptions>();
        if (configure is not null)
        {
            services.Configure(configure);
        }

        if (!services.Any(service => service.ServiceType == typeof(StorageEngine)))
        {
            services.AddErrorsOf(typeof(LogStoreException).Assembly).AddErrorsOf(typeof(StorageEngine).Assembly);
            services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, DataDirectoryCheck>();

            // First, so that what is set in code takes precedence.
            services.Insert(
                0,
                ServiceDescriptor.Singleton<IConfigureOptions<RaftEngineOptions>>(
                    static provider => new ConfigureOptions<RaftEngineOptions>(options =>
                        SectionOf(provider)?.WithoutNulls().Bind(options)
                    )
                )
            );
            services.AddTransient<IConfigurationValidator>(static provider => new RaftSectionValidator(
                provider,
                SectionOf(provider),
                typeof(RaftEngineOptions)
            ));
        }

        services.TryAddSingleton(static provider => new StorageEngine(
            provider.GetRequiredService<IOptions<RaftEngineOptions>>().Value,
            SiloTime.Of(provider)
        )
        {
            KeepsBallast = true,
        });
        services.TryAddSingleton<ILogStoreFactory>(static provider => provider.GetRequiredService<StorageEngine>());
        services.TryAddSingleton<IStateStoreFactory>(static provider => provider.GetRequiredService<StorageEngine>());
        return services;
    }

    private static IConfigurationSection? SectionOf(IServiceProvider services) =>
        services.GetService<IConfiguration>()?.GetSection(Section);
}
