using System.Collections.Concurrent;
using System.Diagnostics;
using System.Reflection;
using Xunit;

namespace Orleans.Raft.Cluster.Tests;

/// <summary>A built program that runs in its output folder, and what it has printed.</summary>
internal sealed class ChildProcess : IAsyncDisposable
{
    private static readonly TimeSpan ExitLimit = TimeSpan.FromSeconds(60);

    private readonly Process _process;
    private readonly ConcurrentQueue<string> _lines = new();

    /// <param name="program">The key of the assembly metadata that has the program's path.</param>
    /// <param name="arguments">Its command line.</param>
    /// <param name="variables">Added to its environment.</param>
    public ChildProcess(string program, string[] arguments, IEnumerable<KeyValuePair<string, string>> variables)
    {
        var path = Metadata(program);
        var start = new ProcessStartInfo("dotnet", arguments.Prepend(path))
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            WorkingDirectory = Path.GetDirectoryName(path),
        };
        foreach (var (name, value) in variables)
        {
            start.Environment[name] = value;
        }

        _process = Process.Start(start)!;
        _process.OutputDataReceived += (_, line) => Keep(line.Data);
        _process.ErrorDataReceived += (_, line) => Keep(line.Data);
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    /// <summary>The lines of both its streams so far.</summary>
    public string[] Lines => [.. _lines];

    public bool HasExited => _process.HasExited;

    public static string Metadata(string key) =>
        typeof(ChildProcess)
            .Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(attribute => attribute.Key == key)
            .Value!;

    /// <summary>Waits for a line with a text, among those that it prints from now on.</summary>
    public async Task<string> NextLineAsync(string text)
    {
        var seen = _lines.Count;
        var lines = await Until.AsyncTrue(() => Task.FromResult(Lines[seen..]), all => HasExited || all.Any(HasText));
        Assert.True(lines.Any(HasText), $"It ended without printing '{text}':\n{this}");
        return lines.First(HasText);

        bool HasText(string line) => line.Contains(text, StringComparison.Ordinal);
    }

    /// <summary>Sends SIGTERM, and returns the exit code.</summary>
    public async Task<int> TerminateAsync()
    {
        using var kill = Process.Start("kill", $"-TERM {_process.Id}");
        await kill.WaitForExitAsync();
        await _process.WaitForExitAsync().WaitAsync(ExitLimit);
        return _process.ExitCode;
    }

    public override string ToString() => string.Join('\n', _lines);

    public async ValueTask DisposeAsync()
    {
        _process.Kill();
        await _process.WaitForExitAsync().WaitAsync(ExitLimit);
        _process.Dispose();
    }

    private void Keep(string? line)
    {
        if (line is not null)
        {
            _lines.Enqueue(line);
        }
    }
}
