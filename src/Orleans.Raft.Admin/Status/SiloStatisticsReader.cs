using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Streams;

namespace Orleans.Raft.Admin;

/// <summary>What only a silo itself knows.</summary>
/// <param name="Version">Its release of Orleans.Raft.</param>
/// <param name="Started">When it started.</param>
/// <param name="DataBytes">Its data directory's size as last measured; null if there is none.</param>
/// <param name="Troubles">What its health checks report about the silo itself.</param>
internal sealed record SiloStatistics(string Version, DateTimeOffset Started, long? DataBytes, string[] Troubles)
{
    /// <summary>False up to release 0.4.0, whose reports to the survey lack some of the findings below.</summary>
    public bool ReportsAll { get; init; }

    /// <summary>What protects its ports; null from release 0.6.0.</summary>
    public PortsReport? Ports { get; init; }

    /// <summary>The queues of streams that such a silo leads, and whose lag takes most of their room.</summary>
    public string[] FullQueues { get; init; } = [];

    /// <summary>The oldest stuck deliveries of those that it leads.</summary>
    public StuckDelivery[] StuckDeliveries { get; init; } = [];

    /// <summary>Its own faults with their remedies; null from the earliest releases.</summary>
    public Finding[]? Findings { get; init; }

    /// <summary>What a silo of an earlier release has left out of its report.</summary>
    public IEnumerable<Finding> FindUnreported(string silo, ReplicaFindings copies) =>
        ReportsAll
            ? []
            : (Findings ?? Troubles.Select(text => Finding.Degraded(text, Remedies.Faulted(silo))))
                .ExceptBy(copies.Reported.Select(one => (one.Kind, one.Silo)), one => (one.Kind, one.Silo))
                .Concat(QueueFindings.Of(StuckDeliveries, FullQueues));
}

/// <summary>Reads the figures of this silo.</summary>
internal sealed class SiloStatisticsReader(IServiceProvider services, LocalRaft raft, TimeProvider time)
{
    private readonly DateTimeOffset _started = time.GetUtcNow();

    // Negative while unknown.
    private long _dataBytes = -1;
    private int _isMeasuring;

    /// <summary>The bytes in each folder and file at the top of the data directory, as last measured.</summary>
    public Dictionary<string, long> Folders { get; private set; } = [];

    // Without the revision that the build adds after a plus sign.
    private static string Version { get; } =
        typeof(LocalRaft)
            .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!
            .InformationalVersion.Split('+')[0];

    private long? DataBytes => Volatile.Read(ref _dataBytes) is >= 0 and var bytes ? bytes : null;

    /// <summary>Does not walk the data directory, so that a silo whose volume hangs still reports its faults.</summary>
    public SiloStatistics Read()
    {
        // The status on a silo of release 0.3.0 reads them only here.
        Finding[] findings = raft.GetHealth().OwnFinding is { } own ? [own] : [];
        return new SiloStatistics(Version, _started, DataBytes, [.. findings.Select(one => one.Message)])
        {
            ReportsAll = true,
            Ports = services.GetRequiredService<PortCloser>().Report(),
            Findings = findings,
        };
    }

    public SiloGaugeValues ReadLevels()
    {
        var findings = raft.Opened.Survey.Judge();
        Measure();
        return new SiloGaugeValues(
            findings.UnderReplicated.Except(findings.WithoutMajority).Count(),
            findings.WithoutMajority.Length,
            DataBytes ?? 0
        );
    }

    /// <summary>Measures the data directory, unless an earlier call still does: a volume may hang for good.</summary>
    public void Measure()
    {
        if (Interlocked.Exchange(ref _isMeasuring, 1) == 1)
        {
            return;
        }

        try
        {
            Volatile.Write(ref _dataBytes, MeasureData() ?? -1);
        }
        finally
        {
            Volatile.Write(ref _isMeasuring, 0);
        }
    }

    private long? MeasureData()
    {
        if (services.GetRequiredService<IOptions<RaftOptions>>().Value.InMemory)
        {
            return null;
        }

        try
        {
            var directory = new DirectoryInfo(raft.DataDirectory);
            var files = directory.EnumerateFiles("*", new EnumerationOptions { RecurseSubdirectories = true });
            Folders = files
                .GroupBy(file =>
                    Path.GetRelativePath(directory.FullName, file.FullName).Split(Path.DirectorySeparatorChar)[0]
                )
                .ToDictionary(folder => folder.Key, folder => folder.Sum(file => file.Exists ? file.Length : 0));
            return Folders.Values.Sum();
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            // The directory does not exist yet, or its disk has failed, which the health check reports.
            return null;
        }
    }
}
