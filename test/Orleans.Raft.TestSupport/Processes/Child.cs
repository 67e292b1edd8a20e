using System.Collections.Concurrent;
using System.Diagnostics;
using System.Threading.Channels;

namespace Orleans.Raft.Testing;

/// <summary>A .NET program as a process of its own. Lines of its output that begin with "> " are answers.</summary>
internal sealed class Child : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    private readonly Process _process;
    private readonly ConcurrentQueue<string> _output = new();
    private readonly Channel<string> _answers = Channel.CreateUnbounded<string>();

    public Child(string program, params string[] arguments)
    {
        _process = Process.Start(
            new ProcessStartInfo("dotnet", [program, .. arguments])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
        _process.OutputDataReceived += (_, line) => Take(line.Data, isOutput: true);
        _process.ErrorDataReceived += (_, line) => Take(line.Data, isOutput: false);
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    public string Output => string.Join('\n', _output);

    /// <summary>Runs a program, and returns its output.</summary>
    public static async Task<string> RunAsync(string program, params string[] arguments)
    {
        using var child = new Child(program, arguments);
        await child._process.WaitForExitAsync().WaitAsync(Limit);
        return child._process.ExitCode == 0 ? child.Output : throw new InvalidOperationException(child.Output);
    }

    /// <summary>Sends a line, and returns its answer; null if the process has ended.</summary>
    public async Task<string?> AskAsync(string line)
    {
        try
        {
            await _process.StandardInput.WriteLineAsync(line);
            return await _answers.Reader.ReadAsync().AsTask().WaitAsync(Limit);
        }
        catch (Exception exception) when (exception is IOException or ChannelClosedException)
        {
            return null;
        }
    }

    /// <summary>SIGKILL.</summary>
    public void Kill() => _process.Kill();

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
    }

    private void Take(string? line, bool isOutput)
    {
        if (line is ['>', ' ', .. var answer])
        {
            _answers.Writer.TryWrite(answer);
        }
        else if (line is not null)
        {
            _output.Enqueue(line);
        }
        else if (isOutput)
        {
            _answers.Writer.TryComplete();
        }
    }
}

/// <summary>A folder that is deleted at the end of a test.</summary>
internal sealed class Folder : IDisposable
{
    public string Path { get; } = Directory.CreateTempSubdirectory("orleans-raft-test-").FullName;

    public void Dispose() => Directory.Delete(Path, recursive: true);
}
