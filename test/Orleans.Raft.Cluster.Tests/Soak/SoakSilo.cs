using Orleans.Raft.Cluster.Tests.History;

namespace Orleans.Raft.Cluster.Tests.Soak;

/// <summary>A silo of a rig, with a supervisor that restarts its process.</summary>
internal sealed class SoakSilo(RigSilo silo)
{
    private volatile Task? _start;

    public string Name => silo.Name;

    public string Disk => silo.DataDirectory;

    public ProviderSilo Process { get; } = new(silo, $"soak \"{silo.SettingsFile}\"") { IsSupervised = true };

    /// <summary>True from <see cref="SwitchOn"/> until <see cref="SwitchOffAsync"/>.</summary>
    public bool IsOn => _start is not null;

    /// <summary>The present process has finished its start.</summary>
    public bool HasStarted => _start is { IsCompletedSuccessfully: true };

    public void Set(string key, string value)
    {
        silo.Settings[key] = value;
        silo.Configure();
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
}
