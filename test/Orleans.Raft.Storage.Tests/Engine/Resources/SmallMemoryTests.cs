using System.Diagnostics;
using System.Globalization;
using Orleans.Raft.Storage.Tests.Clustering;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Resources;

/// <summary>A silo in a process that is told that it has the memory of the smallest documented container.</summary>
[Collection(nameof(AloneCollection))]
[Trait("Suite", "Slow")]
public sealed class SmallMemoryTests(ITestOutputHelper output)
{
    private const long ContainerBytes = 512 << 20;

    /// <summary>The process: rewrites 16 MB of states, then prints its peak resident size.</summary>
    public static async Task<int> RewriteAsync(string directory)
    {
        await using var silos = new StoringSilos(directory);
        await silos.StartAsync();
        for (var round = 0; round < 50; round++)
        {
            await silos.WriteAsync(160);
        }

        using var process = Process.GetCurrentProcess();
        Console.WriteLine(process.PeakWorkingSet64);
        return 0;
    }

    [SkippableFact]
    public async Task The_peak_resident_size_stays_within_the_containers_limit()
    {
        Requires.That(!OperatingSystem.IsMacOS(), "a system that reports the peak resident size of a process");
        using var data = new TemporaryDirectory();
        var start = new ProcessStartInfo("dotnet", [typeof(SmallMemoryTests).Assembly.Location, "rewrite", data.Path])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };

        // The runtime treats this like a container's limit.
        start.Environment["DOTNET_GCTotalPhysicalMemory"] = $"{ContainerBytes:x}";
        using var process = Process.Start(start)!;
        try
        {
            var errors = process.StandardError.ReadToEndAsync();
            var printed = await process.StandardOutput.ReadToEndAsync().WaitAsync(2 * Until.Limit);
            await process.WaitForExitAsync();
            Assert.True(process.ExitCode == 0, await errors);
            var peak = long.Parse(printed, CultureInfo.InvariantCulture);
            output.WriteLine($"peak {peak >> 20} MiB");
            Assert.InRange(peak, 1, ContainerBytes * 9 / 10);
        }
        finally
        {
            process.Kill();
        }
    }
}
