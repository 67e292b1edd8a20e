using System.Net;
using System.Text;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Storage;

namespace ClusteringSilo;

/// <summary>
/// A silo that writes states as fast as it can: <c>loaded knownPort name siloPort gatewayPort data
/// name=host:port,…</c>. Others dial it at the known port, where a cable is that leads to the silo's own; it says its
/// name to each cable that it dials. Twice a second it prints <c>> written N failed N</c>. Ends with its input.
/// </summary>
internal static class LoadedHost
{
    private const int Writers = 64;
    private const int KeysOfEach = 4;
    private const int StateBytes = 16_000;

    private static long _written;
    private static long _failed;

    public static async Task RunAsync(string[] arguments)
    {
        var known = int.Parse(arguments[1], System.Globalization.CultureInfo.InvariantCulture);
        var silo = SiloArguments.Parse(arguments[2..]);
        using var host = SiloHost.Build(
            silo,
            static logging =>
                logging
                    .SetMinimumLevel(LogLevel.Warning)
                    .AddSimpleConsole(static console =>
                        (console.SingleLine, console.TimestampFormat) = (true, "HH:mm:ss.fff ")
                    ),
            also: orleans =>
                orleans
                    .Configure<EndpointOptions>(endpoints =>
                    {
                        endpoints.SiloListeningEndpoint = new IPEndPoint(IPAddress.Loopback, endpoints.SiloPort);
                        endpoints.SiloPort = known;
                    })
                    .Configure<SiloConnectionOptions>(connections =>
                        connections.ConfigureSiloOutboundConnection(connection =>
                            connection.Use(next =>
                                async context =>
                                {
                                    await context.Transport.Output.WriteAsync(Encoding.UTF8.GetBytes($"{silo.Name}\n"));
                                    await next(context);
                                }
                            )
                        )
                    )
                    // Nobody is declared dead: else the connections that this is about would be closed.
                    .Configure<ClusterMembershipOptions>(static membership => membership.NumMissedProbesLimit = 10_000)
                    .AddRaft(raft =>
                    {
                        raft.InitialSilos = [.. silo.Voters.Keys.Order(StringComparer.Ordinal)];
                        raft.DataDirectory = Path.Combine(silo.Data, "raft");
                    })
                    // Caches that are soon full, so that what grows afterwards is none.
                    .AddRaftEngine(static engine =>
                        (engine.CacheBytes, engine.StateMemoryBytes, engine.StateWriteBufferBytes) = (
                            8 << 20,
                            16 << 20,
                            4 << 20
                        )
                    )
                    .AddRaftGrainStorage("raft", static options => options.Groups = 4)
        );
        await host.StartAsync();
        Print("active");
        using var stop = new CancellationTokenSource();
        var storage = host.Services.GetRequiredKeyedService<IGrainStorage>("raft");
        var writing = Enumerable
            .Range(0, Writers)
            .Select(writer => Task.Run(() => WriteAsync(storage, $"{silo.Name}.{writer}", stop.Token)))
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
