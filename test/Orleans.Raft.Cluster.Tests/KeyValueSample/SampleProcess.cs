namespace Orleans.Raft.Cluster.Tests.KeyValueSample;

/// <summary>The built sample, running as a process of its own on ports and a folder of its own.</summary>
internal sealed class SampleProcess : Child
{
    private SampleProcess(string arguments, Uri address)
        : base(Programs.Command(Programs.Sample("KeyValueStore"), arguments))
    {
        (Name, IsSilo, Limit) = ($"the sample at {address}", true, TimeSpan.FromSeconds(90));
        Client = new HttpClient { BaseAddress = address, Timeout = TimeSpan.FromSeconds(60) };
    }

    /// <summary>The real data that the sample imports.</summary>
    public static string DataFile => Path.Combine(Programs.Repository, "samples/data/debian-packages.tsv");

    /// <summary>Sends requests to the process.</summary>
    public HttpClient Client { get; }

    /// <summary>Starts the sample on a folder and waits until it says that it runs.</summary>
    public static async Task<SampleProcess> StartAsync(string data, string more = "")
    {
        var ports = FreePorts();
        var address = new Uri($"http://127.0.0.1:{ports.Http}");
        var process = new SampleProcess(
            $"--data \"{data}\" --urls {address.GetLeftPart(UriPartial.Authority)} --silo-port {ports.Silo} {more}",
            address
        );
        await process.WaitUntilRunningAsync();
        return process;
    }

    /// <summary>Starts one node of a cluster; it need not be ready when this returns.</summary>
    public static SampleProcess StartNode(string arguments, Uri address) =>
        new($"--urls {address.GetLeftPart(UriPartial.Authority)} {arguments}", address);

    /// <summary>Whether the process lives.</summary>
    public bool IsRunning => !HasExited;

    /// <summary>Waits until it says that it runs.</summary>
    public Task WaitUntilRunningAsync() => WaitForLineAsync("curl");

    /// <summary>Starts the sample with arguments that it refuses; gives exit code and output.</summary>
    public static async Task<(int ExitCode, string Output)> RunToEndAsync(string arguments)
    {
        await using var process = new SampleProcess(arguments, new Uri("http://127.0.0.1:1"));
        return (await process.WaitForExitAsync(), process.Output);
    }

    /// <summary>SIGTERM, without waiting for its end.</summary>
    public Task BeginStopAsync() => SignalAsync("TERM");

    public override async ValueTask DisposeAsync()
    {
        await base.DisposeAsync().ConfigureAwait(false);
        Client.Dispose();
    }

    /// <summary>First of four silo ports, with the ports that follow from them, and first of four HTTP ports.</summary>
    public static (int Silo, int Http) FreePorts()
    {
        var silo = LoopbackPorts.TakeAt([0, 1, 2, 3, 50, 51, 52, 53, 100, 101, 102, 103, 200, 201, 202, 203]);
        return (silo, silo + 50);
    }
}
