using System.Text.Json;
using Orleans.Raft.Cluster.Tests.History;

namespace Orleans.Raft.Cluster.Tests.Soak;

/// <summary>A machine with one silo: its settings file, its disk, and a supervisor that restarts its process.</summary>
internal sealed class SoakSilo : IAsyncDisposable
{
    private readonly string _file;
    private readonly Dictionary<string, string> _settings;
    private volatile Task? _start;

    public SoakSilo(string name, string folder, Dictionary<string, string> settings)
    {
        // Not beside the disks: the silo watches the file's folder with all that is below it.
        var watched = Directory.CreateDirectory(Path.Combine(folder, "settings")).FullName;
        (_file, _settings) = (Path.Combine(watched, $"{name}.json"), settings);
        Disk = Path.Combine(folder, name);
        Process = new ProviderSilo(name, $"soak \"{_file}\"") { IsSupervised = true };
        Set("Orleans:Raft:DataDirectory", Disk);
    }

    public string Name => Process.Name;

    public string Disk { get; }

    public ProviderSilo Process { get; }

    /// <summary>True from <see cref="SwitchOn"/> until <see cref="SwitchOffAsync"/>.</summary>
    public bool IsOn => _start is not null;

    /// <summary>The present process has finished its start.</summary>
    public bool HasStarted => _start is { IsCompletedSuccessfully: true };

    public void Set(string key, string value)
    {
        _settings[key] = value;
        File.WriteAllText($"{_file}.new", JsonSerializer.Serialize(_settings));
        File.Move($"{_file}.new", _file, overwrite: true);
    }

    public void SwitchOn() => _start = Process.StartAsync();

    /// <summary>SIGKILL, and no restart.</summary>
    public async Task SwitchOffAsync()
    {
        var start = _start!;
        _start = null;
        await Process.KillAsync();

        // A start that was under way fails now.
        await start.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
        );
    }

    /// <summary>Starts the process again if it has ended by itself, and then returns what it had logged.</summary>
    public async Task<string?> SuperviseAsync()
    {
        if (_start is not { IsCompleted: true } start)
        {
            return null;
        }

        if (!Process.HasEnded)
        {
            // Fails the test if the start has timed out.
            await start;
            return null;
        }

        await Process.ReadToEndAsync();
        var log = Process.Log;
        SwitchOn();
        return log;
    }

    public ValueTask DisposeAsync() => Process.DisposeAsync();
}
