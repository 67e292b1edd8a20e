using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using ClusteringSilo;

namespace Orleans.Raft.Cluster.Tests.History;

/// <summary>Calls the grain storage of a rig's silo line by line, with many calls at once.</summary>
/// <param name="silo">Runs the processes.</param>
/// <param name="command">Arguments that make the program answer as <c>ProviderHost</c> does.</param>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore's wait handle is never used.")]
internal sealed class ProviderSilo(RigSilo silo, string command) : IStorageTarget
{
    private static readonly TimeSpan StartLimit = TimeSpan.FromSeconds(120);

    private readonly SemaphoreSlim _writing = new(1);
    private Child? _process;
    private TaskCompletionSource _active = new();

    // What the present process was asked and has not answered.
    private ConcurrentDictionary<long, TaskCompletionSource<ProviderAnswer>> _open = new();
    private long _last;

    public ProviderSilo(SiloRig rig, SiloArguments arguments)
        : this(rig[arguments.Name], $"provider {arguments}") { }

    /// <summary>Options that all its processes get.</summary>
    public string Options { get; init; } = "";

    /// <summary>Environment variables that all its processes get.</summary>
    public Dictionary<string, string> Variables { get; } = [];

    /// <summary>What its next process runs.</summary>
    public string Assembly { get; set; } = SiloPrograms.Clustering;

    /// <summary>The test starts it again whenever it has ended, so no end fails the test.</summary>
    public bool IsSupervised { get; init; }

    /// <summary>The test starts it again after an eviction, even if it was not paused.</summary>
    public bool MayBeEvicted { get; set; }

    public string Name => silo.Name;

    /// <inheritdoc cref="RigSilo.Output"/>
    public string Output => silo.Output;

    /// <inheritdoc cref="RigSilo.Log"/>
    public string Log => silo.Log;

    /// <summary>The process has ended by itself.</summary>
    public bool HasEnded => _process is { HasExited: true };

    public async Task StartAsync(string options = "")
    {
        var active = _active = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var open = _open = new ConcurrentDictionary<long, TaskCompletionSource<ProviderAnswer>>();
        var process = silo.Launch(Programs.Command(Assembly, $"{command} {Options} {options}", Variables), line =>
            OnAnswer(active, open, line)
        );
        process.IsStarting = true;
        process.MayBeEvicted = MayBeEvicted;
        if (IsSupervised)
        {
            process.ExpectEnd();
        }

        _ = OnEndAsync(process, active, open);

        // Clients look at the former process meanwhile.
        await _writing.WaitAsync();
        _process = process;
        _writing.Release();
        await active.Task.WaitAsync(StartLimit);
        process.IsStarting = false;
    }

    /// <inheritdoc/>
    public async Task<ProviderAnswer> DoAsync(string verb, string key, string? etag, string? text)
    {
        TestWatch.ThrowIfSiloEnded();
        var id = Interlocked.Increment(ref _last);
        var answer = new TaskCompletionSource<ProviderAnswer>(TaskCreationOptions.RunContinuationsAsynchronously);
        await _writing.WaitAsync();
        try
        {
            _open[id] = answer;
            if (_process is not { HasExited: false } process || !_active.Task.IsCompletedSuccessfully)
            {
                return new ProviderAnswer("failed", etag, null);
            }

            if (!await process.TrySendAsync($"{id} {verb} {key} {etag ?? "-"} {text ?? "-"}"))
            {
                answer.TrySetResult(new ProviderAnswer("lost", null, null));
            }
        }
        finally
        {
            _writing.Release();
        }

        return await answer.Task.WaitAsync(StartLimit);
    }

    /// <summary>SIGKILL; whatever was asked and not answered is lost.</summary>
    public Task KillAsync() => EndAsync(static process => process.KillAsync());

    /// <summary>Ends it in order.</summary>
    public Task StopAsync() => EndAsync(static process => process.StopAsync());

    /// <summary>The output of a process that has ended; its last lines come after its end.</summary>
    public async Task<string> ReadToEndAsync()
    {
        await _process!.WaitForExitAsync();
        return Output;
    }

    /// <summary>SIGSTOP or SIGCONT.</summary>
    public Task SignalAsync(string signal) => _process!.SignalAsync(signal);

    private static void OnAnswer(
        TaskCompletionSource active,
        ConcurrentDictionary<long, TaskCompletionSource<ProviderAnswer>> open,
        string line
    )
    {
        var words = line.Split(' ');
        if (words[0] == "active")
        {
            active.TrySetResult();
        }
        else if (open.TryRemove(long.Parse(words[0], CultureInfo.InvariantCulture), out var answer))
        {
            answer.TrySetResult(
                new ProviderAnswer(words[1], words[2] == "-" ? null : words[2], words[3] == "-" ? null : words[3])
            );
        }
    }

    private async Task OnEndAsync(
        Child process,
        TaskCompletionSource active,
        ConcurrentDictionary<long, TaskCompletionSource<ProviderAnswer>> open
    )
    {
        await process.Ended;
        active.TrySetException(new InvalidOperationException($"{Name} has ended before it was active."));
        foreach (var answer in open.Values)
        {
            answer.TrySetResult(new ProviderAnswer("lost", null, null));
        }
    }

    private async Task EndAsync(Func<Child, Task> end)
    {
        await _writing.WaitAsync();
        try
        {
            await end(_process!);
        }
        finally
        {
            _process = null;
            _writing.Release();
        }
    }
}
