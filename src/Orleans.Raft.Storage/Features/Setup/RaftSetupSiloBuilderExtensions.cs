using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Raft;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Storage.Setup;
using Orleans.Storage;

namespace Orleans.Hosting;

/// <summary>Sets up a silo in one call.</summary>
public static class RaftSetupSiloBuilderExtensions
{
    /// <summary>
    /// Gives the silo clustering, the default grain storage and reminders, all kept by the silos themselves. Without
    /// settings, it is one silo on this machine. A silo of a cluster needs five: <c>Orleans:Name</c>,
    /// <c>Orleans:Clustering:Voters</c>, <c>Orleans:Clustering:Secret</c>, <c>Orleans:Raft:DataDirectory</c> and
    /// <c>Orleans:ServiceId</c>.
    /// </summary>
    /// <remarks>
    /// <para>
    /// Unless <see cref="EndpointOptions"/> say otherwise, the silo takes its address from the list of voters. Its silo
    /// port is 200 below its voter's port, and its gateway port is 100 below.
    /// </para>
    /// <para>
    /// The call is made of <c>UseRaftClustering</c>, <c>AddRaftGrainStorageAsDefault</c> and
    /// <c>UseRaftReminderService</c>. Call those, before or after it, to set their options. Another clustering provider
    /// takes the place of Raft's. So do another default grain storage and other reminders, if they are added first.
    /// The <see cref="IRaftStorageCatalog"/> of the default Raft storage is also a service without a key.
    /// </para>
    /// </remarks>
    /// <example>
    /// <code>
    /// siloBuilder.UseRaft();
    /// </code>
    /// </example>
    /// <param name="builder">The silo.</param>
    /// <param name="configure">Gives the settings in code.</param>
    /// <exception cref="OrleansConfigurationException">Thrown at the silo's start if settings are missing. It names each
    /// with its environment variable.</exception>
    public static ISiloBuilder UseRaft(this ISiloBuilder builder, Action<RaftSetupOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        if (builder.Services.All(static one => one.ServiceType != typeof(SiloSetup)))
        {
            AddParts(builder);
        }

        var setup = RaftSetup.Apply(builder.Services, configure);
        return builder
            .Configure<SiloOptions>(silo => silo.SiloName = setup.Name ?? silo.SiloName)
            .AddRaft(raft => raft.DataDirectory = setup.DataDirectory ?? raft.DataDirectory);
    }

    private static void AddParts(ISiloBuilder builder)
    {
        var services = builder.Services;
        ClusteringChoice.KeepEarlier<IMembershipTable>(services, () => builder.UseRaftClustering());
        AddUnlessPresent(services, "a default grain storage", IsDefaultStorage, () =>
            builder.AddRaftGrainStorageAsDefault()
        );
        if (services.Any(IsDefaultCatalog))
        {
            services.TryAddSingleton(static silo =>
                silo.GetRequiredKeyedService<IRaftStorageCatalog>(ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME)
            );
        }

        AddUnlessPresent(services, "reminders", IsReminderTable, () => builder.UseRaftReminderService());
        services.AddSingleton(provider => new SiloSetup(services, provider));
        services.AddSingleton<IPostConfigureOptions<RaftClusteringOptions>>(SetupOf);
        services.AddSingleton<IPostConfigureOptions<SiloOptions>>(SetupOf);

        // Before Orleans guesses an address, and before the validators that would name one missing setting each.
        services.Insert(0, ServiceDescriptor.Singleton<IPostConfigureOptions<EndpointOptions>>(SetupOf));
        services.Insert(0, ServiceDescriptor.Transient<IConfigurationValidator, SetupCheck>());
    }

    // A provider that a later call replaces would keep its groups, and its backups and queries would look complete.
    private static void AddUnlessPresent(
        IServiceCollection services,
        string part,
        Func<ServiceDescriptor, bool> isPart,
        Action add
    )
    {
        if (services.Any(isPart))
        {
            return;
        }

        add();
        var added = services.Last(isPart);

        // These options are read before Orleans creates any provider.
        services.PostConfigure<ClusterOptions>(_ =>
        {
            if (services.LastOrDefault(isPart) != added)
            {
                throw new OrleansConfigurationException(
                    $"UseRaft has added {part}, and a later call adds another provider for that. Move UseRaft behind "
                        + "that call to use the other provider, or remove that call."
                );
            }
        });
    }

    private static bool IsDefaultStorage(ServiceDescriptor service) =>
        service.ServiceType == typeof(IGrainStorage)
        && service.ServiceKey is ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME;

    private static bool IsDefaultCatalog(ServiceDescriptor service) =>
        service.ServiceType == typeof(IRaftStorageCatalog)
        && service.ServiceKey is ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME;

    private static bool IsReminderTable(ServiceDescriptor service) => service.ServiceType == typeof(IReminderTable);

    private static SiloSetup SetupOf(IServiceProvider services) => services.GetRequiredService<SiloSetup>();
}
