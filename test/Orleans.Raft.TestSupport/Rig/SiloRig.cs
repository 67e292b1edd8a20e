using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Orleans.Raft.Testing;

/// <summary>
/// A cluster as an application runs it: the silos s1, s2 … are processes, and a real client calls them. Each silo
/// starts in a folder of its own with an <c>appsettings.json</c>, so any program that reads this file can be a silo.
/// The file has names, addresses and secrets, Raft clustering and a storage <c>raft</c>; every other option keeps its
/// default unless it is added to <see cref="Settings"/>. The rig restarts no silo and repeats no grain call.
/// A program that takes a command line instead gets its ports and its folder from the rig all the same.
/// Benchmarks use it too, so it must not call xunit.
/// </summary>
/// <param name="say">Takes the log of each process that has ended. A test that fails shows the logs anyway.</param>
/// <param name="parent">Where the rig makes its folder; by default, in the temporary directory.</param>
internal sealed class SiloRig(Action<string>? say = null, string? parent = null) : IAsyncDisposable
{
    public const string AdminToken = "token-with-all-rights";

    private readonly DirectoryInfo _folder = Directory.CreateDirectory(
        Path.Combine(parent ?? Path.GetTempPath(), $"orleans-raft-{Guid.NewGuid():N}")
    );
    private readonly SortedDictionary<string, RigSilo> _silos = new(StringComparer.Ordinal);
    private IHost? _client;

    /// <summary>What silos run from their next start on.</summary>
    public string Program { get; set; } = Programs.Silo("RigApplication");

    public string Arguments { get; init; } = "";

    /// <summary>Gives each silo a machine of its own, and must outlive the rig. Without it, all use loopback.</summary>
    public RigNetwork? Network { get; init; }

    /// <summary>The list of voters that silos get when they are next configured.</summary>
    public int[] Voters { get; set; } = [1, 2, 3];

    /// <summary>The settings that silos get when they are next configured, and the next client.</summary>
    public Dictionary<string, string> Settings { get; } =
        new()
        {
            ["Logging:LogLevel:Default"] = "Warning",
            ["Logging:LogLevel:Microsoft.Hosting.Lifetime"] = "Information",
            ["Logging:LogLevel:Orleans.Raft"] = "Information",
            ["Logging:Console:FormatterName"] = "simple",
            ["Logging:Console:FormatterOptions:SingleLine"] = "true",
            ["Logging:Console:FormatterOptions:TimestampFormat"] = "HH:mm:ss.fff ",
            ["Orleans:ClusterId"] = "shop",
            ["Orleans:ServiceId"] = "shop",
            ["Orleans:Clustering:ProviderType"] = "Raft",
            ["Orleans:Clustering:Secret"] = "9f4b27e0c8d1653a7be2049fd6c38a15e7b90c42d5f1836a",
            ["Orleans:GrainStorage:raft:ProviderType"] = "Raft",
            ["Orleans:Raft:Admin:Token"] = AdminToken,
        };

    /// <summary>Environment variables of the silos that start from now on.</summary>
    public Dictionary<string, string> Variables { get; } = [];

    /// <summary>How many processors .NET reports to the silos. Orleans sizes its concurrency by that.</summary>
    public int Processors
    {
        init => Variables["DOTNET_PROCESSOR_COUNT"] = $"{value}";
    }

    public IClusterClient Client =>
        _client?.Services.GetRequiredService<IClusterClient>()
        ?? throw new InvalidOperationException($"There is no client. Call {nameof(ConnectAsync)} first.");

    /// <summary>The silos that have a process, which may be starting or paused.</summary>
    public RigSilo[] Running => [.. _silos.Values.Where(static silo => silo.IsRunning)];

    /// <summary>A silo by its number, from 1. It keeps its address and its data directory across restarts.</summary>
    public RigSilo this[int number] => this[$"s{number}"];

    /// <summary>A silo by its name. Only the numbered ones have a machine in the <see cref="Network"/>.</summary>
    public RigSilo this[string name] =>
        _silos.TryGetValue(name, out var silo) ? silo : _silos[name] = new RigSilo(this, name, say);

    /// <summary>A path in the rig's folder, which is deleted at the end.</summary>
    public string PathOf(string name) => Path.Combine(_folder.FullName, name);

    /// <summary>Starts processes, and does not wait for them.</summary>
    public void Launch(params int[] silos) => Array.ForEach(silos, silo => this[silo].Launch());

    /// <summary>Starts silos together, and waits until their hosts have started.</summary>
    public Task StartAsync(params int[] silos)
    {
        Launch(silos);
        return Until.AllStartedAsync(silos.Select(silo => this[silo].Process.WaitForLineAsync("Application started.")));
    }

    /// <summary>
    /// Restarts silos one after another with the present <see cref="Program"/> and <see cref="Settings"/>, as a rolling
    /// deployment does. It stops at the first silo that does not start, and returns that one's log; otherwise null.
    /// </summary>
    /// <param name="silos">The silos, in order. One that is down is only started.</param>
    /// <param name="waitUntilReady">Waits after each start until the next silo may stop.</param>
    public async Task<string?> DeployAsync(int[] silos, Func<RigSilo, Task> waitUntilReady)
    {
        const string Started = "Application started.";
        foreach (var silo in silos.Select(number => this[number]))
        {
            await (silo.IsRunning ? silo.StopAsync() : silo.KillAsync());
            silo.Launch();
            var process = silo.Process;
            process.ExpectEnd();
            await Until.TrueAsync(() =>
                process.HasExited || process.Output.Contains(Started, StringComparison.Ordinal)
            );
            if (process.HasExited)
            {
                await silo.KillAsync();
                return process.Output;
            }

            await waitUntilReady(silo);
        }

        return null;
    }

    public Task KillAsync(params int[] silos) => Task.WhenAll(silos.Select(silo => this[silo].KillAsync()));

    /// <summary>Deletes the silos' data directories, or one folder in them.</summary>
    public void Wipe(int[] silos, string folder = "") =>
        Array.ForEach(silos, silo => Directory.Delete(Path.Combine(this[silo].DataDirectory, folder), recursive: true));

    /// <summary>Starts <see cref="Client"/> in this process, in place of an earlier one.</summary>
    public async Task ConnectAsync()
    {
        await DisconnectAsync();
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection(CommonSettings()!);
        builder.UseOrleansClient();
        _client = builder.Build();
        using var limit = new CancellationTokenSource(Until.Limit);
        await _client.StartAsync(limit.Token);
    }

    /// <summary><see cref="Settings"/> with the addresses of the voters.</summary>
    public Dictionary<string, string> CommonSettings() =>
        new([
            .. Settings,
            .. Voters.Select(voter =>
                KeyValuePair.Create($"Orleans:Clustering:Voters:{this[voter].Name}", this[voter].VoterAddress)
            ),
        ]);

    public async ValueTask DisposeAsync()
    {
        try
        {
            await DisconnectAsync();
        }
        finally
        {
            await Task.WhenAll(_silos.Values.Select(static silo => silo.KillAsync()));
            _folder.Delete(recursive: true);
        }
    }

    /// <summary>Stops the client, if there is one.</summary>
    public async Task DisconnectAsync()
    {
        using var client = Interlocked.Exchange(ref _client, null);
        if (client is not null)
        {
            await client.StopAsync(Until.Limit);
        }
    }
}
