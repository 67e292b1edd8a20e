using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Admin;

/// <summary>What only a silo itself knows.</summary>
/// <param name="Version">Its release of Orleans.Raft.</param>
/// <param name="Started">When it started.</param>
/// <param name="DataBytes">Its data directory's size as last measured; null if there is none.</param>
internal sealed record SiloStatistics(string Version, DateTimeOffset Started, long? DataBytes)
{
    /// <summary>What protects its ports.</summary>
    public PortsReport? Ports { get; init; }

    /// <summary>Its background work in groups.</summary>
    public WorkStatus[]? Work { get; init; }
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
        return new SiloStatistics(Version, _started, DataBytes)
        {
            Ports = services.GetRequiredService<PortCloser>().Report(),
            Work = services.GetRequiredService<WorkMonitor>().List(),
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
