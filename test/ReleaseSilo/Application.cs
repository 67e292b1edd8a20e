using System.Globalization;
using System.Net;
using System.Text.Json.Serialization.Metadata;
using ClusteringSilo;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Storage;
#if !NO_JOURNALS
using Orleans.Journaling.Json;
#endif

namespace ReleaseSilo;

/// <summary>A silo with states, reminders, streams, the outbox and journals, and the verbs that it answers.</summary>
internal static class Application
{
    /// <summary>The bytes of one queue, which about 30 events fill.</summary>
    private const int QueueBytes = 64 << 10;

    public static IHost Build(SiloArguments silo, Action<ISiloBuilder>? configure)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration.AddEnvironmentVariables("RELEASE_SILO_");
        builder
            .Logging.SetMinimumLevel(LogLevel.Error)
            .AddFilter("Orleans.Raft", LogLevel.Warning)
            .AddSimpleConsole(static console =>
                (console.SingleLine, console.TimestampFormat) = (true, "HH:mm:ss.fff ")
            );
        builder.Services.Configure<ClusterOptions>(static options =>
            (options.ClusterId, options.ServiceId) = ("release", "release")
        );
        builder.Services.AddHealthChecks().AddRaftClustering();
        builder.UseOrleans(orleans =>
        {
            orleans
                .Configure<SiloOptions>(options => options.SiloName = silo.Name)
                .Configure<RaftEngineOptions>(static engine => engine.SegmentBytes = 256 << 10)
                .ConfigureEndpoints(IPAddress.Loopback, silo.SiloPort, silo.GatewayPort)
                .UseRaftClustering(SetClustering)
                .AddRaft(raft =>
                    (raft.DataDirectory, raft.CompactionEntries, raft.CompactionTailEntries) = (silo.Data, 100, 10)
                )
                .AddRaftGrainStorage("raft", static options => (options.Groups, options.DeleteStateOnClear) = (2, true))
                .AddRaftGrainStorage("PubSubStore", static options => options.Groups = 1)
                .UseRaftReminderService(static options => options.Groups = 1)
                .AddRaftStreams(Chain.Provider, static options =>
                    (options.Groups, options.MaxQueueBytes) = (2, QueueBytes)
                );
#if !NO_JOURNALS
            orleans
                .AddRaftJournalStorage(static options => options.Groups = 1)
                .UseJsonJournalFormat(new DefaultJsonTypeInfoResolver());
#endif
#if HOLDS
            orleans.Configure<RaftOptions>(raft => raft.HoldUpgrade = builder.Configuration["HOLD"] is not null);
#endif
            configure?.Invoke(orleans);
        });
        return builder.Build();

        void SetClustering(RaftClusteringOptions clustering)
        {
            clustering.Voters = new Dictionary<string, string>(silo.Voters);
            clustering.Secret = builder.Configuration["SECRET"] ?? "";
        }
    }

    /// <summary>
    /// Answers a verb. Those of states and reminders are as in <c>ClusteringSilo</c>, and so are <c>whole</c>,
    /// <c>votes</c> and <c>level</c>. <c>send</c>, <c>chain</c> and <c>hold</c> use a <see cref="Chain"/>, and
    /// <c>restore</c> the backup in a directory. <c>edit</c> and <c>patches</c> use <see cref="LargeStates"/>.
    /// </summary>
    public static async Task<ProviderAnswer> DoAsync(
        IServiceProvider services,
        string verb,
        string key,
        string? etag,
        string? text
    )
    {
        if (verb is "read" or "write" or "clear")
        {
            return await StorageCaller.DoAsync(
                services.GetRequiredKeyedService<IGrainStorage>("raft"),
                verb,
                key,
                etag,
                text
            );
        }

        if (verb is "edit")
        {
            return await LargeStates.EditAsync(services.GetRequiredKeyedService<IGrainStorage>("raft"), key, text!);
        }

        if (verb.EndsWith("-reminder", StringComparison.Ordinal))
        {
            return await ReminderCaller.DoAsync(services.GetRequiredService<IReminderTable>(), verb, key, etag, text);
        }

        try
        {
            return await AskAsync(services, verb, key, text) is { } answer
                ? new("done", null, answer)
                : new("failed", null, null);
        }
        catch (Exception exception)
        {
            // A grain call may fail while silos come and go. The caller asks again, and shows the last answer.
            return new(
                "failed",
                null,
                $"{exception.GetType().Name}:{exception.Message.ReplaceLineEndings(" ").Replace(' ', '_')}"
            );
        }
    }

    private static async Task<string?> AskAsync(IServiceProvider services, string verb, string key, string? text)
    {
        var grains = services.GetRequiredService<IGrainFactory>();
        switch (verb)
        {
            case "send":
                await Chain.SendAsync(grains, key, int.Parse(text!, CultureInfo.InvariantCulture));
                return text;
            case "hold":
                Chain.IsHolding = true;
                return key;
            case "chain":
                return await Chain.DescribeAsync(grains, key);
            case "restore":
                await services.GetRequiredService<IRaftBackups>().RestoreAsync(key, new RaftBackupDirectory(text!));
                return key;
            case "patches":
                return LargeStates.Patches > 0 ? "some" : "none";
            case "version":
                return $"{typeof(IRaftBackups).Assembly.GetName().Version}";
            case "whole":
                var groups = await grains.GetGrain<IRaftManagementGrain>(0).GetGroupsAsync();
                return groups.All(static group => group.IsWhole) ? $"{groups.Length}" : null;
            case "votes":
                var report = await services.GetRequiredService<HealthCheckService>().CheckHealthAsync();
                return report.Status is HealthStatus.Healthy ? "yes" : null;
#if HOLDS
            case "finish":
                return $"{await grains.GetGrain<IRaftManagementGrain>(0).FinishUpgradeAsync()}";
#endif
#if ACCOUNTS
            case "is-unique" or "name" or "changes" or "import" or "balance":
                return await GoldenAccounts.AskAsync(services, verb, key, text);
#endif
            case "level":
                // The public API does not tell the feature level.
                var factory = services.GetRequiredService<IRaftGroupFactory>();
                return $"{factory.GetType().GetInterface("IFamilyCatalog")!.GetProperty("FeatureLevel")!.GetValue(factory)}";
            default:
#if HOLDS
                return await Labels.AskAsync(services, verb, key, text);
#elif VOUCHERS
                return await Vouchers.AskAsync(services, verb, key, text);
#else
                throw new ArgumentException($"There is no verb {verb}.", nameof(verb));
#endif
        }
    }
}
