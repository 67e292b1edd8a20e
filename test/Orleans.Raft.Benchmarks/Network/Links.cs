using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Orleans.Raft.Benchmarks.Providers;

namespace Orleans.Raft.Benchmarks.Network;

/// <summary>
/// The links to all servers that a benchmark starts. They are plain loopback, unless <c>--rtt</c> gives them a round
/// trip. A proxy then stands before each server, at the same port of another loopback address, and delays each direction
/// by half of that time.
/// </summary>
/// <remarks>
/// The proxy is the program <c>delay.c</c>. In this process, the silos' garbage collections would stop it, and .NET's
/// timers count whole milliseconds.
/// </remarks>
internal sealed class Links : IDisposable
{
    private const double MostMilliseconds = 1000;
    private const int MostEchoes = 201;

    private static readonly IPAddress Second = IPAddress.Parse("127.0.0.2");
    private static Links? Open;

    private readonly Process _proxy;
    private readonly HashSet<int> _ports = [];
    private readonly Dictionary<double, double> _measured = [];
    private double _roundTrip = double.NaN;

    private Links(Process proxy) => _proxy = proxy;

    /// <summary>The milliseconds that <c>--rtt</c> gives; empty without that option.</summary>
    public static double[] RoundTrips { get; private set; } = [];

    /// <summary>Reads the value of <c>--rtt</c>; null if it is not a list of milliseconds.</summary>
    public static double[]? Parse(string? list)
    {
        double[] values =
        [
            .. (list ?? "")
                .Split(',')
                .Select(static word => double.TryParse(word, CultureInfo.InvariantCulture, out var one) ? one : -1)
                .Distinct(),
        ];
        return values.All(static value => value is >= 0 and <= MostMilliseconds) ? values : null;
    }

    /// <summary>Starts the proxy with the first of the round trips.</summary>
    public static async Task<Links> StartAsync(string scratch, double[] roundTrips)
    {
        var compiler = ServerProcess.Find("cc")
            ?? throw new InvalidOperationException("--rtt needs Linux and a C compiler: apt-get install gcc.");
        var program = Path.GetFullPath(Path.Combine(scratch, "delay"));
        await ServerProcess.RunAsync(compiler, "-O2", "-o", program, Path.Combine(AppContext.BaseDirectory, "delay.c"));
        var start = new ProcessStartInfo(program) { RedirectStandardInput = true, RedirectStandardOutput = true };
        (Open, RoundTrips) = (new Links(Process.Start(start)!), roundTrips);
        Open.MeasureAll();
        Use(roundTrips[0]);
        return Open;
    }

    /// <summary>Gives all links another round trip.</summary>
    public static void Use(double milliseconds)
    {
        if (Open is { } links && links._roundTrip != milliseconds)
        {
            links.Tell($"delay {(long)(milliseconds * 1e6 / 2)}");
            links._roundTrip = milliseconds;
        }
    }

    /// <summary>The address at which others reach a server that listens on 127.0.0.1.</summary>
    public static IPAddress Before(int port) => Link(Second, IPAddress.Loopback, port);

    /// <summary>
    /// The address on which a server must listen that others reach at 127.0.0.1. A silo so keeps the address that its
    /// data directory knows.
    /// </summary>
    public static IPAddress Behind(int port) => Link(IPAddress.Loopback, Second, port);

    /// <summary>A sentence on the round trips that the idle proxy really gives; empty without a proxy.</summary>
    public static string Describe() =>
        Open is null
            ? ""
            : "\nThe median round trip of one byte through the idle proxy was "
                + string.Join(
                    ", ",
                    Open._measured.Select(static one =>
                        string.Create(CultureInfo.InvariantCulture, $"{one.Value:0.00} ms at {one.Key}")
                    )
                )
                + ".";

    public void Dispose()
    {
        Open = null;
        _proxy.StandardInput.Close();
        _proxy.WaitForExit();
        _proxy.Dispose();
    }

    private static IPAddress Link(IPAddress from, IPAddress to, int port)
    {
        if (Open is not { } links)
        {
            return IPAddress.Loopback;
        }

        lock (links._ports)
        {
            if (links._ports.Add(port))
            {
                links.Tell($"link {from} {to} {port}");
            }
        }

        return Second;
    }

    private void Tell(string command)
    {
        lock (_ports)
        {
            _proxy.StandardInput.WriteLine(command);
            var answer = _proxy.StandardOutput.ReadLine();
            if (answer != "0")
            {
                var cause = int.TryParse(answer, out var error) ? new Win32Exception(error).Message : "it has ended";
                throw new InvalidOperationException($"The proxy of --rtt has failed at '{command}': {cause}.");
            }
        }
    }

    private void MeasureAll()
    {
        var port = ServerProcess.FreePort();
        using var listener = new TcpListener(IPAddress.Loopback, port);
        listener.Start();
        using var near = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        near.Connect(Before(port), port);
        using var far = listener.AcceptSocket();
        far.NoDelay = true;
        foreach (var roundTrip in RoundTrips)
        {
            Use(roundTrip);
            var echoes = (int)Math.Clamp(MostMilliseconds / roundTrip, 3, MostEchoes);
            _measured[roundTrip] = Statistics.Median(Enumerable.Range(0, echoes).Select(_ => Echo()));
        }

        double Echo()
        {
            var (began, one) = (Stopwatch.GetTimestamp(), new byte[1]);
            near.Send(one);
            far.Receive(one);
            far.Send(one);
            near.Receive(one);
            return Stopwatch.GetElapsedTime(began).TotalMilliseconds;
        }
    }
}
