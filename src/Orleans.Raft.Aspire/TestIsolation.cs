using System.Net.NetworkInformation;
using Aspire.Hosting.ApplicationModel;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Aspire.Hosting;

/// <summary>Keeps the silos of a test away from the ports and the data of the developer's, and of other tests.</summary>
internal static class TestIsolation
{
    // Below the ports that operating systems give to outgoing connections.
    private const int FirstPort = 20_000;
    private const int BlockSize = 40;
    private const int Blocks = 300;

    // Ports are chosen long before they are bound, so the clusters of one process take their blocks in turn.
    private static int _block = Environment.ProcessId % Blocks * 37;

    /// <summary>Whether the app host must run beside others of its kind. Aspire's testing builder says so.</summary>
    public static bool IsAskedFor(IDistributedApplicationBuilder builder) =>
        builder.Configuration.GetValue<bool>("DcpPublisher:RandomizePorts");

    /// <summary>The first of enough unused ports for the largest cluster.</summary>
    public static int FindPorts()
    {
        var taken = IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpListeners();
        return Enumerable
            .Range(0, Blocks)
            .Select(static _ => FirstPort + (Interlocked.Increment(ref _block) % Blocks * BlockSize))
            .First(first => !taken.Any(one => one.Port >= first && one.Port < first + BlockSize));
    }

    /// <summary>A new directory, which is deleted when the app host has stopped.</summary>
    public static string CreateDirectory(IDistributedApplicationBuilder builder)
    {
        var directory = Directory.CreateTempSubdirectory("raft-data-");
        builder.Eventing.Subscribe<BeforeStartEvent>(
            (start, _) =>
            {
                start
                    .Services.GetRequiredService<IHostApplicationLifetime>()
                    .ApplicationStopped.Register(() => directory.Delete(recursive: true));
                return Task.CompletedTask;
            }
        );
        return directory.FullName;
    }
}
