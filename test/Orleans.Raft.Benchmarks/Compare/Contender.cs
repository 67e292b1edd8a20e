using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Orleans.Raft.Benchmarks.Providers;

namespace Orleans.Raft.Benchmarks.Compare;

/// <summary>A process with one revision's silos, which measures when it is told to.</summary>
internal sealed class Contender : IAsyncDisposable
{
    private readonly Process _process;

    private Contender(Process process) => _process = process;

    /// <summary>How many measurements it is going to make.</summary>
    public int Turns { get; private set; }

    /// <summary>Starts the program and waits until its silos are warm.</summary>
    public static async Task<Contender> StartAsync(string program, string data, IEnumerable<string> options)
    {
        var start = new ProcessStartInfo("dotnet", [program, "providers", "--turns", "--data", data, .. options])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        };
        var contender = new Contender(Process.Start(start)!);
        contender.Turns = int.Parse(await contender.ReadAsync(Providers.Turns.Ready), CultureInfo.InvariantCulture);
        return contender;
    }

    /// <summary>One measurement.</summary>
    public async Task<Turn> TakeTurnAsync()
    {
        await _process.StandardInput.WriteLineAsync();
        await _process.StandardInput.FlushAsync();
        return JsonSerializer.Deserialize<Turn>(await ReadAsync(Providers.Turns.Done))!;
    }

    public async ValueTask DisposeAsync()
    {
        // Without input it has no more turns; what it still prints is its own report.
        _process.StandardInput.Close();
        await _process.StandardOutput.ReadToEndAsync();
        await _process.WaitForExitAsync();
        _process.Dispose();
    }

    private async Task<string> ReadAsync(string word)
    {
        while (await _process.StandardOutput.ReadLineAsync() is { } line)
        {
            if (line.StartsWith(word, StringComparison.Ordinal))
            {
                return line[word.Length..];
            }
        }

        throw new InvalidOperationException($"{_process.StartInfo.ArgumentList[0]} ended before it was {word.Trim()}.");
    }
}
