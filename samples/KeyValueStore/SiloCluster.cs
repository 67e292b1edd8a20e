using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace KeyValueStore;

/// <summary>
/// The silos of this process, each with its own folder of data. One that the others have declared dead starts again.
/// </summary>
internal sealed class SiloCluster(CommandLine options)
{
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(7);
    private static readonly TimeSpan AbandonTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RetryAfter = TimeSpan.FromMilliseconds(200);

    private readonly Slot[] _slots = [.. options.Local.Select(node => new Slot(node))];
    private readonly Lock _publishing = new();
    private readonly CancellationTokenSource _ending = new();
    private volatile IServiceProvider[] _running = [];
    private int _turn;

    /// <summary>True once all silos have run.</summary>
    public bool HasStarted { get; private set; }

    /// <summary>True from the moment the program is told to end.</summary>
    public bool IsStopping { get; private set; }

    /// <summary>Services of a running silo, of each in turn; null when none runs.</summary>
    public IServiceProvider? AnySilo() =>
        _running is { Length: > 0 } running ? running[(uint)Interlocked.Increment(ref _turn) % running.Length] : null;

    /// <summary>Starts all silos at once: a group needs a majority of them before the first is of use.</summary>
    public async Task StartAllAsync(CancellationToken cancellationToken)
    {
        await foreach (var start in Task.WhenEach(_slots.Select(slot => StartAsync(slot, cancellationToken))))
        {
            // One that fails says so at once: the others may wait for it, and would for ever.
            await start;
        }

        while (!await AnswersAsync(cancellationToken))
        {
            await Task.Delay(RetryAfter, cancellationToken);
        }

        HasStarted = true;
    }

    /// <summary>Asks the health checks with a tag of all silos that should run.</summary>
    public async Task<(bool IsWell, string Text)> CheckAsync(string tag, CancellationToken cancellationToken)
    {
        if (tag == "ready" && (IsStopping || !HasStarted))
        {
            return (false, IsStopping ? "This process is stopping." : "The silos are starting.");
        }

        var isWell = true;
        var lines = new List<string?>();
        foreach (var silo in _running)
        {
            var report = await silo.GetRequiredService<HealthCheckService>()
                .CheckHealthAsync(check => check.Tags.Contains(tag), cancellationToken);
            isWell &= report.Status != HealthStatus.Unhealthy;
            lines.AddRange(report.Entries.Values.Select(entry => entry.Description));
        }

        // The process is not ready while its only silo restarts after an eviction.
        return lines.Count == 0 ? (tag == "live", "No silo runs here.") : (isWell, string.Join('\n', lines));
    }

    /// <summary>Refuses new requests from now on.</summary>
    public void BeginStop()
    {
        IsStopping = true;
        _ending.Cancel();
    }

    /// <summary>Stops all silos.</summary>
    public Task StopAllAsync()
    {
        BeginStop();
        return Task.WhenAll(_slots.Select(slot => StopAsync(slot, StopTimeout)));
    }

    // A silo may run before the groups have a majority.
    private async Task<bool> AnswersAsync(CancellationToken cancellationToken)
    {
        try
        {
            await new KeyValueClient(this).GetAsync([0], cancellationToken);
            return true;
        }
        catch (Exception exception) when (Failure.IsExpected(exception))
        {
            return false;
        }
    }

    private async Task StartAsync(Slot slot, CancellationToken cancellationToken)
    {
        // The first start waits for other silos; the end of the program ends that, too.
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _ending.Token);
        await slot.Changing.WaitAsync(either.Token);
        try
        {
            if (slot.Host is null && !IsStopping)
            {
                var host = SiloHost.Build(slot.Node, options, reason => OnGivenUp(slot, reason));
                slot.Host = host;
                try
                {
                    await host.StartAsync(either.Token);
                }
                catch when (HasStarted)
                {
                    // Half started it would keep its folder and ports, and a further start would find it there and do
                    // nothing. The first start ends the process anyway.
                    await EndAsync(slot, host, StopTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                    throw;
                }

                Publish(host.Services, isRunning: true);
            }
        }
        finally
        {
            slot.Changing.Release();
        }
    }

    private async Task StopAsync(Slot slot, TimeSpan limit)
    {
        await slot.Changing.WaitAsync();
        try
        {
            if (slot.Host is { } host)
            {
                await EndAsync(slot, host, limit);
            }
        }
        finally
        {
            slot.Changing.Release();
        }
    }

    private async Task EndAsync(Slot slot, IHost host, TimeSpan limit)
    {
        slot.Host = null;
        Publish(host.Services, isRunning: false);
        using var timeout = new CancellationTokenSource(limit);
        await host.StopAsync(timeout.Token);
        await ((IAsyncDisposable)host).DisposeAsync();
    }

    private void OnGivenUp(Slot slot, string reason)
    {
        if (slot.Host is { } host && !IsStopping)
        {
            Console.WriteLine($"{slot.Node.Name} was declared dead by the others and starts again. {reason}");
            Publish(host.Services, isRunning: false);
            _ = Task.Run(() => RestartAsync(slot));
        }
    }

    private async Task RestartAsync(Slot slot)
    {
        try
        {
            await StopAsync(slot, AbandonTimeout);
            await StartAsync(slot, CancellationToken.None);
        }
        catch (Exception) when (IsStopping)
        {
            // The program ends anyway, and a start that is cut short fails in many ways.
        }
        catch (Exception exception)
        {
            // Its folder may still be in use by what is left of it; a new process starts clean.
            Console.Error.WriteLine(
                $"{slot.Node.Name} could not be started again: {exception.Message} The process ends; start it anew."
            );
            Environment.Exit(1);
        }
    }

    private void Publish(IServiceProvider silo, bool isRunning)
    {
        lock (_publishing)
        {
            _running = [.. _running.Where(other => other != silo), .. isRunning ? new[] { silo } : []];
        }
    }

    private sealed class Slot(Node node)
    {
        public Node Node { get; } = node;

        public SemaphoreSlim Changing { get; } = new(1);

        public IHost? Host { get; set; }
    }
}
