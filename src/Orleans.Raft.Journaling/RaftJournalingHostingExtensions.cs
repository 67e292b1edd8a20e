using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Journaling;
using Orleans.Journaling.Json;
using Orleans.Raft;
using Orleans.Raft.Cluster;
using Orleans.Raft.Journaling;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Hosting;

/// <summary>Registers journals and durable jobs that are kept in Raft groups of the silos.</summary>
public static class RaftJournalingHostingExtensions
{
    /// <summary>The name of the storage that Orleans uses for grains, and by default for jobs.</summary>
    internal const string DefaultName = "Default";

    private static readonly TimeSpan SweepInterval = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Stores the journals of grains, and with them durable dictionaries, lists and queues, in Raft groups of the
    /// silos. May be called more than once; the options add up.
    /// </summary>
    /// <example>
    /// <code>
    /// siloBuilder.AddRaftJournalStorage();
    /// </code>
    /// </example>
    /// <param name="builder">The silo.</param>
    /// <param name="configure">Sets options; may be null.</param>
    /// <exception cref="InvalidOperationException">The silo has another default storage of journals.</exception>
    public static ISiloBuilder AddRaftJournalStorage(
        this ISiloBuilder builder,
        Action<RaftJournalOptions>? configure = null
    ) => builder.AddRaftJournalStorage(DefaultName, configure);

    /// <summary>Adds a named storage of journals, with Raft groups of its own.</summary>
    /// <param name="builder">The silo.</param>
    /// <param name="name">Its name, which must never change. Grains use the storage <c>Default</c>.</param>
    /// <param name="configure">Sets options; may be null.</param>
    /// <exception cref="InvalidOperationException">The silo has another storage of journals with that name.</exception>
    public static ISiloBuilder AddRaftJournalStorage(
        this ISiloBuilder builder,
        string name,
        Action<RaftJournalOptions>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        var options = builder.Services.AddOptions<RaftJournalOptions>(OptionsNameOf(name));
        if (configure is not null)
        {
            options.Configure(configure);
        }

        var family = name == DefaultName ? FamilySettings.Journals : $"{FamilySettings.Journals}-{name}";
        if (builder.Services.HasRowFamily(family))
        {
            return builder;
        }

        builder
            .Services.AddRowFamily(family, new JournalMachine(), services => OptionsOf(services, name))
            .AddRowWork(family, SweepInterval)
            .AddKeyedSingleton(name, (services, _) =>
                new RaftJournalStorage(
                    name,
                    services.GetRequiredKeyedService<RowFamily>(family),
                    services.GetRequiredService<IOptions<JournaledStateManagerOptions>>().Value.JournalFormatKey,
                    SiloTime.Of(services),
                    services
                )
            )
            .AddSingleton<IJournalList>(services => services.GetRequiredKeyedService<RaftJournalStorage>(name));
        if (name == DefaultName)
        {
            builder.Services.AddSingleton(FormatOf).AddStoredClasses();
        }

        return builder.AddJournalStorage(name, services => services.GetRequiredKeyedService<RaftJournalStorage>(name));
    }

    /// <summary>
    /// Gives the silo durable jobs that are stored in Raft groups, and adds the default storage of journals if it is
    /// missing. Six of Orleans' defaults change, so that no job is lost in an outage, and restarts are quick:
    /// <see cref="DurableJobsOptions.ShardDuration"/> is one day,
    /// <see cref="DurableJobsOptions.ShardCheckInterval"/> is 30 s,
    /// <see cref="DurableJobsOptions.ShardLoadLookaheadPeriod"/> is one hour,
    /// <see cref="DurableJobsOptions.ShardClaimRampUpDuration"/> is zero,
    /// <see cref="DurableJobsOptions.MaxAdoptedCount"/> is a million, and <see cref="DurableJobsOptions.ShouldRetry"/> never
    /// gives up on a job that failed because a Raft group was unavailable.
    /// </summary>
    /// <example>
    /// <code>
    /// siloBuilder.UseRaftDurableJobs();
    /// </code>
    /// </example>
    /// <param name="builder">The silo.</param>
    /// <param name="configure">Sets Orleans' options; may be null.</param>
    /// <exception cref="InvalidOperationException">The silo has another default storage of journals.</exception>
    public static ISiloBuilder UseRaftDurableJobs(
        this ISiloBuilder builder,
        Action<DurableJobsOptions>? configure = null
    )
    {
        builder.AddRaftJournalStorage().UseJournaledDurableJobs(configure);
        AdoptingJobManager.AddTo(builder.Services);

        // First, so that whatever the application sets takes precedence.
        builder.Services.Insert(
            0,
            ServiceDescriptor.Singleton<IConfigureOptions<DurableJobsOptions>>(
                static services => new ConfigureOptions<DurableJobsOptions>(jobs =>
                    JobShards.SetDefaults(jobs, SiloTime.Of(services))
                )
            )
        );
        builder.Services.TryAddEnumerable(
            ServiceDescriptor.Singleton<ILifecycleParticipant<ISiloLifecycle>, JobManagerAddress>()
        );
        return builder;
    }

    /// <summary>
    /// Adds the check <c>raft-jobs</c>, with the tag <c>jobs</c>. It is degraded while Orleans has given up on some jobs
    /// because their silos died too often, or while the jobs can't be listed.
    /// </summary>
    public static IHealthChecksBuilder AddRaftDurableJobs(this IHealthChecksBuilder builder) =>
        builder.AddCheck<JobsHealthCheck>("raft-jobs", HealthStatus.Degraded, ["jobs"]);

    internal static string OptionsNameOf(string name) => name == DefaultName ? Options.DefaultName : name;

    private static JournalFormat FormatOf(IServiceProvider services)
    {
        var key = services.GetRequiredService<IOptions<JournaledStateManagerOptions>>().Value.JournalFormatKey;
        var isJson = key == JsonLinesJournalFormat.JournalFormatKey;
        return new(isJson ? services.GetRequiredService<IOptions<JsonJournalOptions>>().Value.SerializerOptions : null);
    }

    private static RowFamilyOptions OptionsOf(IServiceProvider services, string name)
    {
        var options = services.GetRequiredService<IOptionsMonitor<RaftJournalOptions>>().Get(OptionsNameOf(name));
        var source = name == DefaultName ? nameof(RaftJournalOptions) : $"{nameof(RaftJournalOptions)} of '{name}'";
        return new(source, options.Groups, options.ReplicationFactor, options.RequestTimeout);
    }
}
