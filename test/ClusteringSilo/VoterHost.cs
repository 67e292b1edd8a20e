using System.Globalization;
using System.Net;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Storage.Engine;

namespace ClusteringSilo;

/// <summary>
/// A voter without a silo around it, which starts in a fraction of the time: <c>voter name port data
/// name=host:port,… [seconds]</c>, the last for a request. Ends with its input.
/// </summary>
internal static class VoterHost
{
    public static async Task RunAsync(string[] arguments)
    {
        using var loggers = LoggerFactory.Create(static logging =>
            logging.AddSimpleConsole(static console =>
                (console.SingleLine, console.TimestampFormat) = (true, "HH:mm:ss.fff ")
            )
        );
        var silo = SiloArguments.Parse([arguments[1], arguments[2], "0", .. arguments[3..5]]);
        var settings = new ClusteringNodeSettings
        {
            Name = silo.Name,
            Cluster = SiloHost.ClusterId,
            Voters = ClusteringNodeSettings.Sorted(silo.Voters),
        };
        var voter = new VoterSettings
        {
            Process = settings,
            Listen = new IPEndPoint(IPAddress.Loopback, silo.SiloPort),
            Directory = silo.Data,
            ServiceId = SiloHost.ClusterId,
            SnapshotEntries = 200,
            TailEntries = 50,
        };
        if (arguments.Length > 5)
        {
            voter = voter with
            {
                RequestTimeout = TimeSpan.FromSeconds(int.Parse(arguments[5], CultureInfo.InvariantCulture)),
            };
        }

        var engine = new StorageEngine(new RaftEngineOptions());
        await using var node = new ClusteringNode(
            settings,
            Voter.Opener(voter, engine, engine, loggers),
            TimeProvider.System,
            loggers
        );
        await node.StartAsync(CancellationToken.None);
        while (await Console.In.ReadLineAsync() is not null) { }
    }
}
