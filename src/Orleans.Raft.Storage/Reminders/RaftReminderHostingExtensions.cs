using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Reminders;
using Orleans.Runtime;

namespace Orleans.Hosting;

/// <summary>Registers reminders that are kept in Raft groups of the silos.</summary>
public static class RaftReminderHostingExtensions
{
    /// <summary>
    /// Gives the silo reminders, kept in Raft groups of the silos themselves. May be called more than once; the options
    /// add up.
    /// </summary>
    /// <example>
    /// <code>
    /// siloBuilder.UseRaftReminderService();
    /// </code>
    /// </example>
    /// <param name="builder">The silo.</param>
    /// <param name="configureOptions">Sets options; may be null.</param>
    public static ISiloBuilder UseRaftReminderService(
        this ISiloBuilder builder,
        Action<RaftReminderOptions>? configureOptions = null
    ) => builder.ConfigureServices(services => services.UseRaftReminderService(configureOptions));

    /// <inheritdoc cref="UseRaftReminderService(ISiloBuilder, Action{RaftReminderOptions})"/>
    /// <param name="services">The silo's services.</param>
    /// <param name="configureOptions">Sets options; may be null.</param>
    public static IServiceCollection UseRaftReminderService(
        this IServiceCollection services,
        Action<RaftReminderOptions>? configureOptions = null
    )
    {
        ArgumentNullException.ThrowIfNull(services);
        services.AddOptions<RaftReminderOptions>();
        if (configureOptions is not null)
        {
            services.Configure(configureOptions);
        }

        if (services.Any(service => service.ServiceType == typeof(RaftReminderTable)))
        {
            return services;
        }

        services.AddReminders();
        services.AddRaft();
        services.AddRaftEngine();

        // Runs before the groups' validator, whose errors would name options that the user has not set.
        services.Insert(0, ServiceDescriptor.Transient<IConfigurationValidator, RaftReminderOptionsValidator>());
        services.AddSingleton(provider => new RaftReminderTable(
            provider.GetRequiredService<IOptions<RaftReminderOptions>>().Value,
            provider.GetRequiredService<IRaftGroupFactory>(),
            provider.GetRequiredService<TimeProvider>()
        ));
        services.AddSingleton<IReminderTable>(provider => provider.GetRequiredService<RaftReminderTable>());
        services.AddSingleton<IRaftReminderCatalog, RaftReminderCatalog>();

        // Created by a factory, because the number of groups is an option that is known only when the silo starts.
        return services.AddSingleton(provider =>
        {
            RefuseStorageOfSameName(provider);
            var options = provider.GetRequiredService<IOptions<RaftReminderOptions>>().Value;
            return new RaftGroupFamily(
                RaftReminderTable.Family,
                new RaftGroupOptions
                {
                    Groups = options.Groups,
                    ReplicationFactor = options.ReplicationFactor,
                    RequestTimeout = options.RequestTimeout,
                },
                static (_, origin) => new ReminderStateMachine(origin)
            );
        });
    }

    // Checked here because groups are created before options are validated, and two families can't share a name.
    private static void RefuseStorageOfSameName(IServiceProvider services)
    {
        var keyed = services.GetRequiredService<IServiceProviderIsKeyedService>();
        if (keyed.IsKeyedService(typeof(IRaftStorageCatalog), RaftReminderTable.Family))
        {
            throw new OrleansConfigurationException(
                $"The Raft grain storage '{RaftReminderTable.Family}' has the name of the reminders' groups. Give it "
                    + "another name."
            );
        }
    }
}
