using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Text.Json;

namespace Orleans.Raft.Testing;

/// <summary>One silo of a <see cref="SiloRig"/>: its addresses, its files and its present process.</summary>
internal sealed class RigSilo(SiloRig rig, string name, Action<string>? say)
{
    // A silo under overload logs several errors for each call.
    private const int LinesAtEachEnd = 200;

    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false });

    private readonly int[] _ports = LoopbackPorts.Take(5);
    private readonly ConcurrentQueue<Child> _started = new();
    private Child? _process;

    public string Name => name;

    public int SiloPort => _ports[0];

    public int GatewayPort => _ports[1];

    public int VoterPort => _ports[2];

    public string DataDirectory => rig.PathOf(Name);

    public string VoterAddress => $"{Address}:{VoterPort}";

    /// <summary>Where a program with <c>AddRaftAdmin</c> has its console.</summary>
    public string AdminUrl => $"http://{Address}:{_ports[3]}";

    /// <summary>Where a web application listens.</summary>
    public string WebUrl => $"http://{Address}:{_ports[4]}";

    /// <summary>Settings of this silo alone, which override all others.</summary>
    public Dictionary<string, string> Settings { get; set; } = [];

    public bool IsRunning => _process is { HasExited: false };

    /// <summary>The present process, to pause, resume or read.</summary>
    public Child Process => _process ?? throw new InvalidOperationException($"{Name} has no process.");

    /// <summary>What its latest process has logged, which may have ended.</summary>
    public string Log => _started.LastOrDefault()?.Output ?? "";

    /// <summary>What all its processes have logged.</summary>
    public string Output => $"--- {Name}\n{string.Concat(_started.Select(static process => process.Output))}";

    public string SettingsFile => Path.Combine(WorkingDirectory, "appsettings.json");

    private int Number => int.Parse(Name[1..], CultureInfo.InvariantCulture);

    private string Address => rig.Network?.AddressOf(Number) ?? "127.0.0.1";

    // Not beside the data: the silo watches this folder with all that is below it.
    private string WorkingDirectory => rig.PathOf($"{Name}-settings");

    /// <summary>Replaces the settings file. A running silo reloads it.</summary>
    public void Configure()
    {
        var own = new Dictionary<string, string>
        {
            ["Orleans:Name"] = Name,
            ["Orleans:Endpoints:AdvertisedIPAddress"] = Address,
            ["Orleans:Endpoints:SiloPort"] = $"{SiloPort}",
            ["Orleans:Endpoints:GatewayPort"] = $"{GatewayPort}",
            ["Orleans:Raft:DataDirectory"] = DataDirectory,
            ["Orleans:Raft:Admin:Url"] = AdminUrl,
            ["Urls"] = WebUrl,
        };
        var all = Settings.Concat(rig.CommonSettings()).Concat(own).DistinctBy(static one => one.Key).ToDictionary();
        Directory.CreateDirectory(WorkingDirectory);
        File.WriteAllText($"{SettingsFile}.new", JsonSerializer.Serialize(all));
        File.Move($"{SettingsFile}.new", SettingsFile, overwrite: true);
    }

    /// <summary>Starts the rig's program on the settings file.</summary>
    public void Launch()
    {
        Configure();
        Launch(Programs.Command(rig.Program, rig.Arguments, rig.Variables, WorkingDirectory));
    }

    /// <summary>Starts any command as this silo, in place of a process that has ended.</summary>
    /// <param name="command">What to start.</param>
    /// <param name="onAnswer">Takes its answers as they come.</param>
    public Child Launch(ProcessStartInfo command, Action<string>? onAnswer = null)
    {
        if (IsRunning)
        {
            throw new InvalidOperationException($"{Name} still runs. Stop or kill it first.");
        }

        if (_process is { } ended)
        {
            ended.Dispose();
            Report(ended);
        }

        rig.Network?.MoveToMachine(Number, command);
        _started.Enqueue(_process = new Child(command, onAnswer) { Name = Name, IsSilo = true });
        return _process;
    }

    /// <summary>Sends SIGTERM, and returns the exit code and all that the process has logged.</summary>
    public async Task<(int Code, string Log)> StopAsync()
    {
        var ended = (await Process.TerminateAsync(), Process.Output);
        await KillAsync();
        return ended;
    }

    /// <summary>Sends SIGKILL unless the process has ended, and reports its log.</summary>
    public async Task KillAsync()
    {
        if (Interlocked.Exchange(ref _process, null) is not { } process)
        {
            return;
        }

        await process.DisposeAsync();
        Report(process);
    }

    /// <summary>Asks a program that answers the lines of its input, one question at a time.</summary>
    public async Task<string> AskAsync(string question) =>
        await Process.AskAsync(question) ?? throw new IOException($"{Name} ended before it answered '{question}'.");

    /// <summary>Repeats a question until the answer begins as expected.</summary>
    public Task<string> ExpectAsync(string question, string start) =>
        Until.AsyncTrue(() => AskAsync(question), answer => answer.StartsWith(start, StringComparison.Ordinal));

    /// <summary>Repeats a request to a web application until it has a status, and returns the body.</summary>
    public async Task<string> ExpectAsync(string path, HttpStatusCode status, HttpMethod? method = null)
    {
        return (await Until.AsyncTrue(SendAsync, answer => answer.Status == status)).Text;

        async Task<(HttpStatusCode? Status, string Text)> SendAsync()
        {
            using var request = new HttpRequestMessage(method ?? HttpMethod.Get, WebUrl + path);
            try
            {
                using var response = await Http.SendAsync(request);
                return (response.StatusCode, await response.Content.ReadAsStringAsync());
            }
            catch (HttpRequestException exception)
            {
                return (null, exception.Message);
            }
        }
    }

    private void Report(Child ended) =>
        say?.Invoke($"--- {Name}\n{TestWatch.Excerpt(ended.Lines, LinesAtEachEnd, LinesAtEachEnd)}");
}
