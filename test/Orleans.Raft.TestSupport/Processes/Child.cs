using System.Diagnostics;

namespace Orleans.Raft.Testing;

/// <summary>
/// A process that a test starts, and what it prints. The tests' own programs take commands as lines of input, and mark
/// their answers with "> ". Waiting for a line reads on from where the previous wait ended. The process counts as ended
/// only when all its output has been read. Disposing of it kills it and its descendants.
/// </summary>
internal sealed class Child : IWatched, IDisposable, IAsyncDisposable
{
    public const string AnswerMark = "> ";

    // Orleans' words.
    private const string Evicted = "been told I am dead";

    private static readonly TimeSpan WatchPace = TimeSpan.FromMilliseconds(250);

    private readonly Process _process;
    private readonly Action<string>? _onAnswer;
    private readonly Lock _gate = new();
    private readonly List<string> _lines = [];
    private TaskCompletionSource? _printed;
    private int _read;
    private int _readers;
    private volatile bool _isEndExpected;

    /// <summary>Starts a .NET program.</summary>
    public Child(string program, params string[] arguments)
        : this(new ProcessStartInfo("dotnet", [program, .. arguments])) { }

    /// <param name="start">What to start.</param>
    /// <param name="onAnswer">Takes the answers, which are then not kept among the lines.</param>
    public Child(ProcessStartInfo start, Action<string>? onAnswer = null)
    {
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        (_onAnswer, _process) = (onAnswer, Process.Start(start)!);
        _process.OutputDataReceived += (_, line) => Take(line.Data);
        _process.ErrorDataReceived += (_, line) => Take(line.Data);
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
        Ended = WatchAsync();
        Name = $"`{start.FileName} {start.Arguments}{string.Join(' ', start.ArgumentList)}`";
        TestWatch.Current?.Add(this);
    }

    public string Name { get; init; }

    /// <summary>
    /// If it is a silo, the test fails when it ends without being stopped, killed or awaited. A silo that ends while a
    /// wait reads its output is left to that wait, so that a test can expect a start to fail.
    /// </summary>
    public bool IsSilo { get; init; }

    /// <summary>Lets a silo end once the others have evicted it. Pausing it does the same.</summary>
    public bool MayBeEvicted { get; set; }

    /// <summary>While this is set, its end is left to the harness that waits for its start.</summary>
    public bool IsStarting { get; set; }

    public bool IsDisposed { get; private set; }

    public bool HasEndedByItself =>
        IsSilo
        && HasExited
        && !_isEndExpected
        && !IsStarting
        && Volatile.Read(ref _readers) == 0
        && !(MayBeEvicted && Output.Contains(Evicted, StringComparison.Ordinal));

    /// <summary>How long each wait may take.</summary>
    public TimeSpan Limit { get; init; } = TimeSpan.FromMinutes(2);

    /// <summary>Its exit code. To wait for it with a limit, use <see cref="WaitForExitAsync"/>.</summary>
    public Task<int> Ended { get; }

    public bool HasExited => Ended.IsCompleted;

    public bool WasKilled { get; private set; }

    /// <summary>The lines of both its streams so far.</summary>
    public string[] Lines
    {
        get
        {
            lock (_gate)
            {
                return [.. _lines];
            }
        }
    }

    public string Output => string.Concat(Lines.Select(static line => $"{line}\n"));

    /// <summary>Bytes of memory that it holds.</summary>
    public long WorkingSet
    {
        get
        {
            _process.Refresh();
            return _process.WorkingSet64;
        }
    }

    /// <summary>Runs a .NET program that must succeed, and returns its output.</summary>
    public static Task<string> RunAsync(string program, params string[] arguments) =>
        RunAsync(new ProcessStartInfo("dotnet", [program, .. arguments]));

    /// <summary>Runs a command that must succeed, and returns its output.</summary>
    public static async Task<string> RunAsync(ProcessStartInfo start)
    {
        await using var child = new Child(start);
        return await child.WaitForSuccessAsync();
    }

    /// <summary>Sends a line; false if the process takes no more input.</summary>
    public async Task<bool> TrySendAsync(string line)
    {
        try
        {
            await _process.StandardInput.WriteLineAsync(line);
            return true;
        }
        catch (IOException)
        {
            return false;
        }
    }

    /// <summary>Sends a line, and returns the next answer; null if the process has ended.</summary>
    public async Task<string?> AskAsync(string line) =>
        await TrySendAsync(line)
            ? (await ReadLineAsync(IsAnswer, $"an answer to '{line}'"))?[AnswerMark.Length..]
            : null;

    /// <summary>The next answer that meets a condition.</summary>
    public async Task<string> WaitForAsync(Func<string, bool> isSo)
    {
        var found = await ReadLineAsync(line => IsAnswer(line) && isSo(line[AnswerMark.Length..]), "an answer");
        return found?[AnswerMark.Length..]
            ?? throw new InvalidOperationException(Describe("ended without the expected answer"));
    }

    /// <summary>The next line that contains a text.</summary>
    public async Task<string> WaitForLineAsync(string text) =>
        await ReadLineAsync(line => line.Contains(text, StringComparison.Ordinal), $"'{text}'")
        ?? throw new InvalidOperationException(Describe($"ended before it printed '{text}'"));

    /// <summary>The same, among the lines that it prints from now on.</summary>
    public Task<string> NextLineAsync(string text)
    {
        ForgetLines();
        return WaitForLineAsync(text);
    }

    /// <summary>Makes the next wait skip what it has printed so far.</summary>
    public void ForgetLines()
    {
        lock (_gate)
        {
            _read = _lines.Count;
        }
    }

    /// <summary>From now on, its end does not fail the test.</summary>
    public void ExpectEnd() => _isEndExpected = true;

    public Task<int> WaitForExitAsync()
    {
        ExpectEnd();
        return AwaitEndAsync();
    }

    /// <summary>Waits until it ends with the code 0, and returns its output.</summary>
    public async Task<string> WaitForSuccessAsync()
    {
        var code = await WaitForExitAsync();
        return code == 0 ? Output : throw new InvalidOperationException(Describe($"ended with {code}"));
    }

    /// <summary>Closes its input, upon which the tests' silos stop, and returns how long the stop took.</summary>
    public async Task<TimeSpan> StopAsync()
    {
        var watch = Stopwatch.StartNew();
        ExpectEndIfRunning();
        _process.StandardInput.Close();
        await WaitForSuccessAsync();
        return watch.Elapsed;
    }

    /// <summary>Sends SIGKILL.</summary>
    public void Kill()
    {
        WasKilled = true;
        ExpectEndIfRunning();
        _process.Kill();
    }

    /// <summary>Sends SIGKILL, and waits for its end.</summary>
    public Task KillAsync()
    {
        Kill();
        return AwaitEndAsync();
    }

    /// <summary>Sends SIGTERM, and returns the exit code.</summary>
    public async Task<int> TerminateAsync()
    {
        await SignalAsync("TERM");
        return await AwaitEndAsync();
    }

    /// <summary>Sends SIGSTOP: it hangs as it is, with its connections open.</summary>
    public Task PauseAsync() => SignalAsync("STOP");

    public Task ResumeAsync() => SignalAsync("CONT");

    public async Task SignalAsync(string signal)
    {
        // The id of a process that has ended may be another's by now.
        if (!HasExited)
        {
            MayBeEvicted |= signal == "STOP";
            if (signal is not ("STOP" or "CONT"))
            {
                ExpectEnd();
            }

            using var kill = Process.Start("kill", $"-{signal} {_process.Id}");
            await kill.WaitForExitAsync().WaitAsync(Limit);
        }
    }

    public override string ToString() => Output;

    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    public async ValueTask DisposeAsync()
    {
        if (!HasExited)
        {
            WasKilled = true;
            ExpectEnd();
            _process.Kill(entireProcessTree: true);
            await AwaitEndAsync().ConfigureAwait(false);
        }

        IsDisposed = true;
        _process.Dispose();
    }

    private static bool IsAnswer(string line) => line.StartsWith(AnswerMark, StringComparison.Ordinal);

    private string Describe(string what) => $"{Name} {what}. Output:\n{Output}";

    private void ExpectEndIfRunning()
    {
        if (!HasExited)
        {
            ExpectEnd();
        }
    }

    private async Task<int> AwaitEndAsync()
    {
        await Task.WhenAny(Ended.WaitAsync(Limit)).ConfigureAwait(false);
        return HasExited ? await Ended : throw new TimeoutException(Describe($"did not end within {Limit}"));
    }

    private async Task<int> WatchAsync()
    {
        await _process.WaitForExitAsync().ConfigureAwait(false);
        return _process.ExitCode;
    }

    // Null if the process ends without such a line.
    private async Task<string?> ReadLineAsync(Func<string, bool> isSo, string what)
    {
        Interlocked.Increment(ref _readers);
        try
        {
            var line = await FindLineAsync(isSo, what);
            if (line is null)
            {
                ExpectEnd();
            }

            return line;
        }
        finally
        {
            Interlocked.Decrement(ref _readers);
        }
    }

    private async Task<string?> FindLineAsync(Func<string, bool> isSo, string what)
    {
        using var limit = new CancellationTokenSource(Limit);
        while (!limit.IsCancellationRequested)
        {
            Task printed;
            lock (_gate)
            {
                while (_read < _lines.Count)
                {
                    var line = _lines[_read++];
                    if (isSo(line))
                    {
                        return line;
                    }
                }

                if (HasExited)
                {
                    return null;
                }

                printed = (_printed ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
            }

            await Task.WhenAny(printed.WaitAsync(WatchPace), Ended);
            TestWatch.ThrowIfSiloEnded();
        }

        throw new TimeoutException(Describe($"did not print {what} within {Limit}"));
    }

    private void Take(string? line)
    {
        if (line is null)
        {
            return;
        }

        if (_onAnswer is not null && IsAnswer(line))
        {
            _onAnswer(line[AnswerMark.Length..]);
            return;
        }

        lock (_gate)
        {
            _lines.Add(line);
            _printed?.SetResult();
            _printed = null;
        }
    }
}
