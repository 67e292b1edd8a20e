using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Hosting;

/// <summary>Configures backups of the whole cluster, and their health check.</summary>
public static class RaftBackupHostingExtensions
{
    /// <summary>
    /// Sets the options for backups, after the configuration section <c>Orleans:Raft:Backup</c> has been read. A silo with
    /// Raft grain storage or Raft reminders reads that section without this call.
    /// </summary>
    /// <example>
    /// <code>
    /// siloBuilder.ConfigureRaftBackups(backups =&gt;
    /// {
    ///     backups.Directory = "/mnt/backups";
    ///     backups.Interval = TimeSpan.FromHours(6);
    /// });
    /// </code>
    /// </example>
    /// <param name="builder">The silo.</param>
    /// <param name="configure">Sets options.</param>
    public static ISiloBuilder ConfigureRaftBackups(this ISiloBuilder builder, Action<RaftBackupOptions> configure)
    {
        ArgumentNullException.ThrowIfNull(configure);
        return builder.ConfigureServices(services => services.Configure(configure));
    }

    /// <summary>
    /// Adds the check <c>raft-backup</c>, tagged <c>backup</c>. It fails while the cluster has no backup, while the last
    /// good one is older than <see cref="RaftBackupOptions.MaxAge"/>, while a kept backup is damaged or another cluster
    /// writes to their place, and while a restore is incomplete. All silos give the same answer, so keep it out of
    /// liveness and readiness probes.
    /// </summary>
    /// <param name="builder">The health checks of a host with a silo that has Raft grain storage or reminders.</param>
    /// <param name="failureStatus">What it reports when it fails.</param>
    public static IHealthChecksBuilder AddRaftBackup(
        this IHealthChecksBuilder builder,
        HealthStatus failureStatus = HealthStatus.Degraded
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Add(
            new HealthCheckRegistration(
                "raft-backup",
                static services => new BackupHealthCheck(services.GetService<BackupService>()),
                failureStatus,
                ["backup"]
            )
        );
    }

    /// <summary>Makes a family part of all backups and restores.</summary>
    internal static void AddBackupFamily(this IServiceCollection services, Func<IServiceProvider, IBackupFamily> create)
    {
        services.AddSingleton(create);
        if (services.Any(service => service.ServiceType == typeof(BackupService)))
        {
            return;
        }

        services.AddErrorsOf(typeof(BackupService).Assembly);

        // First, so that what is set in code takes precedence.
        services.Insert(
            0,
            ServiceDescriptor.Singleton<IConfigureOptions<RaftBackupOptions>>(
                static provider => new ConfigureOptions<RaftBackupOptions>(options =>
                    SectionOf(provider)?.WithoutNulls().Bind(options)
                )
            )
        );
        services.AddTransient<IConfigurationValidator>(static provider => new RaftSectionValidator(
            provider,
            SectionOf(provider),
            typeof(RaftBackupOptions),
            ConfiguredStore.Kinds
        ));
        services.AddSingleton<ConfiguredStore>();
        services.AddTransient<IConfigurationValidator, RaftBackupOptionsValidator>();
        services.AddSingleton(static provider => new ClusterMetadataStore(
            provider.GetRequiredService<IFeatureHost>(),
            provider.GetRequiredService<IOptions<RaftBackupOptions>>().Value.WaitForRestore
        ));
        services.AddSingleton<BackupMetadataStore>().AddSingleton<BackupContext>().AddSingleton<BackupService>();
        services.AddSingleton<IServiceGate>(static provider => provider.GetRequiredService<ClusterMetadataStore>());
        services.AddSingleton<IHealthFindings>(static provider => provider.GetRequiredService<BackupService>());
        services.AddSingleton<IRaftBackups>(static provider => provider.GetRequiredService<BackupService>());
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static provider =>
            provider.GetRequiredService<BackupService>()
        );
    }

    private static IConfigurationSection? SectionOf(IServiceProvider services) =>
        services.GetService<IConfiguration>()?.GetSection(RaftBackupOptionsValidator.Section);
}
