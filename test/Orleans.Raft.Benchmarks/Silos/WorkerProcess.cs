using System.Diagnostics;
using System.Text.Json;

namespace Orleans.Raft.Benchmarks.Silos;

/// <summary>A <see cref="SiloWorker"/>, seen from the benchmark.</summary>
internal sealed class WorkerProcess : IAsyncDisposable
{
    private readonly Lock _gate = new();
    private readonly Dictionary<int, TaskCompletionSource<Reply>> _pending = [];
    private readonly Process _process;
    private readonly Task _reading;
    private int _lastId;
    private bool _hasEnded;

    public WorkerProcess(IReadOnlyDictionary<string, string> environment)
    {
        var start = new ProcessStartInfo("dotnet", [typeof(SiloWorker).Assembly.Location, SiloWorker.Command])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        };
        foreach (var (name, value) in environment)
        {
            start.Environment[name] = value;
        }

        _process = Process.Start(start)!;
        Id = _process.Id;
        _reading = ReadAsync();
    }

    public int Id { get; }

    /// <exception cref="InvalidOperationException">The request failed, or the process has ended.</exception>
    public async Task<JsonElement> AskAsync(Verb verb, string silo = "", object? argument = null)
    {
        var answer = new TaskCompletionSource<Reply>(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_gate)
        {
            if (_hasEnded)
            {
                throw new InvalidOperationException($"{verb} {silo}: process {Id} has ended.");
            }

            _pending[++_lastId] = answer;
            var request = new Request(_lastId, verb, silo, JsonSerializer.SerializeToElement(argument));
            _process.StandardInput.WriteLine(JsonSerializer.Serialize(request));
        }

        var reply = await answer.Task;
        return reply.Error is null
            ? reply.Result
            : throw new InvalidOperationException($"{verb} {silo}: {reply.Error}");
    }

    /// <summary>Ends the process with SIGKILL.</summary>
    public async ValueTask DisposeAsync()
    {
        _process.Kill();
        await _process.WaitForExitAsync();
        await _reading;
        _process.Dispose();
    }

    private async Task ReadAsync()
    {
        try
        {
            // A process that is killed can leave half a line.
            while (await _process.StandardOutput.ReadLineAsync() is { } line && line.EndsWith('}'))
            {
                var reply = JsonSerializer.Deserialize<Reply>(line)!;
                lock (_gate)
                {
                    _pending.Remove(reply.Id, out var answer);
                    answer!.SetResult(reply);
                }
            }
        }
        finally
        {
            lock (_gate)
            {
                _hasEnded = true;
                foreach (var (id, answer) in _pending)
                {
                    answer.SetResult(new Reply(id, default, $"process {Id} has ended."));
                }
            }
        }
    }
}
