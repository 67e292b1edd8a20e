using System.Globalization;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Runtime;

namespace ClusteringSilo;

/// <summary>
/// A silo that calls grains all the time and notes their calls: <c>activation knownPort voterPort lease notes name
/// siloPort gatewayPort data name=host:port,…</c>, where a lease of 0 is a silo without <c>UseRaftSingleActivation</c>,
/// and one below 0 is such a silo that calls grains with a Raft state instead. Others
/// dial it at the known port, where a cable is that leads to the silo's own; it says its name to each cable that it
/// dials. Twice a second it prints <c>> called N members N failed N last REASON</c>. Ends with its input.
/// </summary>
internal static class ActivationHost
{
    public const int Grains = 200;
    private const int Callers = 48;

    private static long _called;
    private static long _failed;
    private static string _last = "none";

    public static async Task RunAsync(string[] arguments)
    {
        var known = int.Parse(arguments[1], CultureInfo.InvariantCulture);
        var lease = double.Parse(arguments[3], CultureInfo.InvariantCulture);
        var silo = SiloArguments.Parse(arguments[5..]);
        using var notes = new CallNotes(arguments[4]);
        using var tallies = lease < 0 ? new TallyAnswers($"{arguments[4]}.tallies") : null;
        using var host = SiloHost.Build(
            silo,
            static logging =>
                logging
                    .SetMinimumLevel(LogLevel.Warning)
                    .AddFilter("Orleans.Raft.Storage.SingleActivation", LogLevel.Information)
                    .AddFilter("Orleans.Runtime.MembershipService.MembershipTableManager", LogLevel.Information)
                    .AddSimpleConsole(static console =>
                        (console.SingleLine, console.TimestampFormat) = (true, "HH:mm:ss.fff ")
                    ),
            clustering => clustering.BindAddress = $"127.0.0.1:{arguments[2]}",
            orleans =>
            {
                orleans.Configure<EndpointOptions>(endpoints =>
                {
                    endpoints.SiloListeningEndpoint = new IPEndPoint(IPAddress.Loopback, endpoints.SiloPort);
                    endpoints.SiloPort = known;
                });
                SiloHost.EvictSoon(orleans);
                SiloHost.SayNameToCables(orleans, silo.Name);
                orleans.Configure<SiloMessagingOptions>(static messaging =>
                    messaging.ResponseTimeout = TimeSpan.FromSeconds(2)
                );
                orleans.Services.AddSingleton(notes);
                orleans.AddIncomingGrainCallFilter(NotedGrain.BeginAsync);
                orleans.Services.AddKeyedSingleton<TimeProvider>(typeof(SiloLease), new DriftingClock(silo.Name));
                if (lease < 0)
                {
                    orleans
                        .AddRaft(raft => raft.DataDirectory = Path.Combine(silo.Data, "raft"))
                        .AddRaftGrainStorage("raft", static options => options.Groups = 2);
                }
                else if (lease > 0)
                {
                    orleans.UseRaftSingleActivation(options => options.Lease = TimeSpan.FromSeconds(lease));
                }
            }
        );
        await host.StartAsync();
        Print("active");
        using var stop = new CancellationTokenSource();
        var grains = host.Services.GetRequiredService<IGrainFactory>();
        var calling = Enumerable
            .Range(0, Callers)
            .Select(caller => Task.Run(() => CallAsync(grains, tallies, caller, stop.Token)))
            .ToArray();
        var members = host.Services.GetRequiredService<IClusterMembershipService>();
        using var pace = new Timer(
            _ =>
                Print(
                    $"called {Interlocked.Read(ref _called)} members {members.CurrentSnapshot.Members.Values.Count(static member => member.Status is SiloStatus.Active)} "
                        + $"failed {Interlocked.Read(ref _failed)} last {Volatile.Read(ref _last)}"
                ),
            null,
            TimeSpan.Zero,
            TimeSpan.FromSeconds(0.5)
        );
        while (await Console.In.ReadLineAsync() is not null) { }

        await stop.CancelAsync();
        await Task.WhenAll(calling);
        await host.StopAsync();
    }

    private static async Task CallAsync(
        IGrainFactory grains,
        TallyAnswers? tallies,
        int caller,
        CancellationToken stopping
    )
    {
        // A call now and then: the silos of a test share few processors, and must have time to notice each other.
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
        var random = new Random(caller);
        while (!stopping.IsCancellationRequested)
        {
            await pace.WaitForNextTickAsync(CancellationToken.None);
            try
            {
                var grain = random.Next(Grains);
                await (
                    tallies?.CallAsync(grains, grain, raises: random.Next(10) == 0)
                    ?? grains.GetGrain<INotedGrain>(grain).Call()
                );
                Interlocked.Increment(ref _called);
            }
            catch (Exception failure)
                when (failure is OrleansException or TimeoutException or IOException or OperationCanceledException)
            {
                Interlocked.Increment(ref _failed);
                Volatile.Write(ref _last, failure.Message.ReplaceLineEndings(" "));
            }
        }
    }

    private static void Print(string line)
    {
        Console.Out.WriteLine($"> {line}");
        Console.Out.Flush();
    }

    /// <summary>The lease's clock: of s1, s2 and s3 the first runs 8.3 % slow, and the last 8.3 % fast.</summary>
    private sealed class DriftingClock(string silo) : TimeProvider
    {
        private readonly double _rate = 1 + (0.083 * (silo[^1] - '2'));

        public override long TimestampFrequency => BootClock.Instance.TimestampFrequency;

        public override long GetTimestamp() => (long)(BootClock.Instance.GetTimestamp() * _rate);
    }
}
