using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Clustering;

namespace Orleans.Raft.Admin;

/// <summary>What only a silo itself knows.</summary>
/// <param name="Version">Its release of Orleans.Raft.</param>
/// <param name="Started">When it started.</param>
/// <param name="DataBytes">The size of its data directory; null if it keeps nothing on disk.</param>
/// <param name="Troubles">What its health checks report about the silo itself.</param>
internal sealed record SiloFigures(string Version, DateTimeOffset Started, long? DataBytes, string[] Troubles);

/// <summary>Reads the figures of this silo.</summary>
internal sealed class SiloFigureReader(IServiceProvider services, RaftHost host, TimeProvider time)
{
    private readonly DateTimeOffset _started = time.GetUtcNow();

    // Without the revision that the build adds after a plus sign.
    private static string Version { get; } =
        typeof(RaftHost)
            .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!
            .InformationalVersion.Split('+')[0];

    public SiloFigures Read()
    {
        var health = host.GetHealth() with { FewCopies = null };
        string?[] troubles =
        [
            health.IsBroken || health.Rejection is not null ? health.Describe() : null,
            services.GetService<ClusteringNode>()?.Voter is { Trouble: { Length: > 0 } trouble }
                ? $"The voter {host.Silo} does not vote: {trouble}"
                : null,
        ];
        return new SiloFigures(Version, _started, MeasureData(), [.. troubles.OfType<string>()]);
    }

    public SiloLevels ReadLevels()
    {
        var findings = host.Opened.Survey.Judge();
        return new SiloLevels(
            findings.UnderReplicated.Except(findings.WithoutMajority).Count(),
            findings.WithoutMajority.Length,
            MeasureData() ?? 0
        );
    }

    private long? MeasureData()
    {
        if (services.GetRequiredService<IOptions<RaftOptions>>().Value.InMemory)
        {
            return null;
        }

        try
        {
            var directory = new DirectoryInfo(host.DataDirectory);
            var files = directory.EnumerateFiles("*", new EnumerationOptions { RecurseSubdirectories = true });
            return files.Sum(file => file.Exists ? file.Length : 0);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            // The directory does not exist yet, or its disk has failed, which the health check reports.
            return null;
        }
    }
}
