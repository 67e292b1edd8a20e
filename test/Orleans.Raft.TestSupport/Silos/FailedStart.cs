using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Runtime;

namespace Orleans.Raft.Testing;

/// <summary>
/// Orleans does not stop the stages of a silo whose start failed. Once its host is disposed of, a loop of the grain
/// directory spins, and takes a processor from all later tests.
/// </summary>
internal static class FailedStart
{
    /// <summary>Ends that loop. Stopping all stages does not return after a failed start.</summary>
    public static Task StopDirectoryAsync(IHost host)
    {
        var type = typeof(Silo).Assembly.GetType(
            "Orleans.Runtime.GrainDirectory.LocalGrainDirectory",
            throwOnError: true
        )!;
        var stopped = (Task)type.GetMethod("StopAsync")!.Invoke(host.Services.GetRequiredService(type), null)!;
        return stopped.WaitAsync(TimeSpan.FromSeconds(30));
    }
}
