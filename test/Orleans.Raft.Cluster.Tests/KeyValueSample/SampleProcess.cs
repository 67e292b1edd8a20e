using System.Diagnostics;

namespace Orleans.Raft.Cluster.Tests.KeyValueSample;

/// <summary>A process of the built sample in a rig, and a client of its HTTP interface.</summary>
internal sealed class SampleProcess : IAsyncDisposable
{
    private readonly SiloRig? _ownRig;

    /// <summary>Starts one node of a cluster; it need not be ready when this returns.</summary>
    public SampleProcess(RigSilo silo, string arguments, Uri address)
    {
        Process = silo.Launch(Command($"--urls {address.GetLeftPart(UriPartial.Authority)} {arguments}"));
        Client = new HttpClient { BaseAddress = address, Timeout = TimeSpan.FromSeconds(60) };
    }

    private SampleProcess(SiloRig ownRig, string arguments, Uri address)
        : this(ownRig["sample"], arguments, address) => _ownRig = ownRig;

    public Child Process { get; }

    /// <summary>The real data that the sample imports.</summary>
    public static string DataFile => Path.Combine(Programs.Repository, "samples/data/debian-packages.tsv");

    /// <summary>Sends requests to the process.</summary>
    public HttpClient Client { get; }

    /// <summary>Starts the sample on a folder and waits until it says that it runs.</summary>
    public static async Task<SampleProcess> StartAsync(string data, string more = "")
    {
        var ports = FreePorts();
        var arguments = $"--data \"{data}\" --silo-port {ports.Silo} {more}";
        var sample = new SampleProcess(new SiloRig(), arguments, new Uri($"http://127.0.0.1:{ports.Http}"));
        await sample.WaitUntilRunningAsync();
        return sample;
    }

    /// <summary>Waits until it says that it runs.</summary>
    public Task WaitUntilRunningAsync() => Process.WaitForLineAsync("curl");

    /// <summary>Starts the sample with arguments that it refuses; gives exit code and output.</summary>
    public static async Task<(int ExitCode, string Output)> RunToEndAsync(string arguments)
    {
        await using var process = new Child(Command(arguments));
        return (await process.WaitForExitAsync(), process.Output);
    }

    public async ValueTask DisposeAsync()
    {
        await (_ownRig?.DisposeAsync() ?? default);
        Client.Dispose();
    }

    /// <summary>First of four silo ports, with the ports that follow from them, and first of four HTTP ports.</summary>
    public static (int Silo, int Http) FreePorts()
    {
        var silo = LoopbackPorts.TakeAt([0, 1, 2, 3, 50, 51, 52, 53, 100, 101, 102, 103, 200, 201, 202, 203]);
        return (silo, silo + 50);
    }

    private static ProcessStartInfo Command(string arguments) =>
        Programs.Command(Programs.Sample("KeyValueStore"), arguments);
}
