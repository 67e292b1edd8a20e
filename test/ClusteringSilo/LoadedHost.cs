using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Storage;

namespace ClusteringSilo;

/// <summary>
/// A silo for the rig that writes states as fast as it can: <c>loaded</c>. It says its name to each cable that it
/// dials. Twice a second it prints <c>> written N failed N</c>. Ends with its input.
/// </summary>
internal static class LoadedHost
{
    private const int Writers = 64;
    private const int KeysOfEach = 4;
    private const int StateBytes = 16_000;

    private static long _written;
    private static long _failed;

    public static async Task RunAsync()
    {
        var builder = Host.CreateApplicationBuilder();
        var name = builder.Configuration["Orleans:Name"]!;
        builder.UseOrleans(silo => SiloHost.SayNameToCables(silo, name));

        // No silo is declared dead: else the connections that this is about would be closed.
        builder.Services.Configure<ClusterMembershipOptions>(static options => options.NumMissedProbesLimit = 10_000);
        using var host = builder.Build();
        await host.StartAsync();
        using var stop = new CancellationTokenSource();
        var storage = host.Services.GetRequiredKeyedService<IGrainStorage>("raft");
        var writing = Enumerable
            .Range(0, Writers)
            .Select(writer => Task.Run(() => WriteAsync(storage, $"{name}.{writer}", stop.Token)))
            .ToArray();
        using var pace = new Timer(static _ => Report(), null, TimeSpan.Zero, TimeSpan.FromSeconds(0.5));
        while (await Console.In.ReadLineAsync() is not null) { }

        await stop.CancelAsync();
        await Task.WhenAll(writing);
    }

    // The working set is read after the line, and is to show what is held. Batches are large objects, whose garbage
    // waits for a full collection.
    private static void Report()
    {
        GC.Collect();
        Print($"written {Interlocked.Read(ref _written)} failed {Interlocked.Read(ref _failed)}");
    }

    private static async Task WriteAsync(IGrainStorage storage, string grain, CancellationToken stopping)
    {
        var etags = new string?[KeysOfEach];
        for (var i = 0; !stopping.IsCancellationRequested; i++)
        {
            var key = i % KeysOfEach;
            var state = new string((char)('a' + (i % 26)), StateBytes);
            var answer = await StorageCaller.DoAsync(storage, "write", $"{grain}.{key}", etags[key], state);
            etags[key] = answer.ETag;
            Interlocked.Increment(ref answer.Outcome is "done" ? ref _written : ref _failed);
        }
    }

    private static void Print(string line)
    {
        Console.Out.WriteLine($"> {line}");
        Console.Out.Flush();
    }
}
