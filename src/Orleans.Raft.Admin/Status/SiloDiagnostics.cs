using System.Collections;
using System.Diagnostics.Metrics;
using System.Globalization;
using System.Reflection;
using System.Runtime;
using System.Runtime.InteropServices;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Storage.Streams;

namespace Orleans.Raft.Admin;

/// <summary>
/// What a bug report needs from one silo: its machine, its packages, the options in effect and its gauges. It reads only
/// the options classes that are named here, never the configuration or the environment, which hold others' secrets.
/// </summary>
internal static class SiloDiagnostics
{
    public static object Read(AdminSilo silo) =>
        new
        {
            Time = silo.Time.GetUtcNow(),
            Runtime = RuntimeInformation.FrameworkDescription,
            System = $"{RuntimeInformation.OSDescription} ({RuntimeInformation.ProcessArchitecture})",
            Processors = Environment.ProcessorCount,
            MemoryBytes = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes,
            WorkingSetBytes = Environment.WorkingSet,
            IsServerGC = GCSettings.IsServerGC,
            Threads = ThreadPool.ThreadCount,
            PendingWorkItems = ThreadPool.PendingWorkItemCount,
            Packages = AppDomain
                .CurrentDomain.GetAssemblies()
                .Where(assembly => assembly.GetName().Name?.Split('.')[0] is "Orleans")
                .Select(assembly => $"{assembly.GetName().Name} {VersionOf(assembly)}")
                .Order(StringComparer.Ordinal),
            Options = ReadOptions(silo).ToDictionary(one => one.Name, one => Describe(one.Options)),
            Gauges = ReadGauges(silo),
        };

    /// <summary>The values of an options object. Secrets and objects show only that they are set, or their names.</summary>
    public static Dictionary<string, string?> Describe(object options) =>
        options
            .GetType()
            .GetProperties(BindingFlags.Instance | BindingFlags.Public)
            .ToDictionary(
                property => property.Name,
                property =>
                    property.GetValue(options) switch
                    {
                        null => null,
                        var value when !property.IsDefined(typeof(RedactAttribute)) => TextOf(value),
                        IDictionary<string, string> secrets => TextOf(secrets.Keys),
                        _ => "(set)",
                    }
            );

    private static string? VersionOf(Assembly assembly) =>
        assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion;

    private static string? TextOf(object? value) =>
        value switch
        {
            null or string or ValueType or RaftIndex => Convert.ToString(value, CultureInfo.InvariantCulture),
            IEnumerable items => string.Join(", ", items.Cast<object>().Select(TextOf)),
            _ => $"({value.GetType().Name})",
        };

    private static IEnumerable<(string Name, object Options)> ReadOptions(AdminSilo silo)
    {
        var services = silo.Services;
        return
        [
            Of<ClusterOptions>(),
            Of<ClusterMembershipOptions>(),
            Of<SiloMessagingOptions>(),
            Of<RaftOptions>(),
            Of<RaftEngineOptions>(),
            Of<RaftClusteringOptions>(),
            Of<RaftSingleActivationOptions>(),
            Of<RaftReminderOptions>(),
            Of<RaftBackupOptions>(),
            (nameof(RaftAdminOptions), silo.Options),
            .. StateStore.Select(services, name: null).Select(store => Of<RaftGrainStorageOptions>(store.Provider)),
            .. services.GetServices<StreamQueues>().Select(queues => Of<RaftStreamOptions>(queues.Name)),
        ];

        (string, object) Of<T>(string name = "")
            where T : class =>
            ($"{typeof(T).Name} {name}".TrimEnd(), services.GetRequiredService<IOptionsMonitor<T>>().Get(name));
    }

    // With an exporter of its own, because the silo's would keep listening, at a cost for every write.
    private static string[] ReadGauges(AdminSilo silo)
    {
        using var exporter = new RaftPrometheusExporter();
        exporter.Watch(silo.Local.Silo, silo.Services.GetRequiredService<IMeterFactory>());

        // The series of stuck deliveries and stalled queues have the keys of streams and grains.
        return
        [
            .. exporter
                .Write()
                .Split('\n')
                .Where(line =>
                    line is not ("" or ['#', ..])
                    && !line.StartsWith("orleans_raft_stream_stuck", StringComparison.Ordinal)
                    && !line.StartsWith("orleans_raft_stream_stalled", StringComparison.Ordinal)
                ),
        ];
    }
}
