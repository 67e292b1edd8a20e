using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Reminders;
using Orleans.Raft.Storage.Rows;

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

    /// <inheritdoc cref="UseRaftReminderService(ISiloBuilder, Action{RaftReminderOptions})"
    ///     path="/*[not(self::param)]"/>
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

        if (services.HasRowFamily(RaftReminderTable.Family))
        {
            return services;
        }

        services.AddReminders();
        services.RelyOnOrleans("The reminder service", OrleansReminders.FindDifferences, OrleansReminders.Loss);
        services.AddSingleton<ReminderServiceMonitor>();
        services.AddSingleton<IHealthFindings>(static one => one.GetRequiredService<ReminderServiceMonitor>());
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static one =>
            one.GetRequiredService<ReminderServiceMonitor>()
        );
        services.AddRowFamily(RaftReminderTable.Family, new ReminderMachine(), OptionsOf, static provider =>
            ActivatorUtilities.CreateInstance<ReminderBackupFamily>(provider)
        );
        services.AddSingleton(static provider => new RaftReminderTable(
            provider.GetRequiredService<IOptions<RaftReminderOptions>>().Value,
            provider.GetRequiredKeyedService<RowFamily>(RaftReminderTable.Family),
            SiloTime.Of(provider)
        ));
        services.AddSingleton<IReminderTable>(provider => provider.GetRequiredService<RaftReminderTable>());
        OrphanMonitor.AddTo(services).AddSingleton<IOrphanSource, ReminderOrphans>();
        return services.AddSingleton<IRaftReminderCatalog, RaftReminderCatalog>();
    }

    private static RowFamilyOptions OptionsOf(IServiceProvider services)
    {
        const string Source = nameof(RaftReminderOptions);
        var options = services.GetRequiredService<IOptionsMonitor<RaftReminderOptions>>().CurrentValue;
        var refresh = options.RefreshTimeout;
        var longest = TimeSpan.FromMinutes(5);
        RowFamilyRegistration.Check(Source, nameof(options.RefreshTimeout), refresh, TimeSpan.Zero, longest);
        return new(Source, options.Groups, options.ReplicationFactor, options.RequestTimeout);
    }
}
