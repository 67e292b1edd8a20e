using Orleans.Raft.Cluster.Tests.History;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>
/// Repeats a verb for each key with the numbers from 1 upwards, through all silos in turn. A number that fails is
/// repeated, so the one after the count may or may not have taken effect.
/// </summary>
internal sealed class ApplicationLoad(ProviderSilo[] silos, string verb, params string[] keys)
{
    private readonly int[] _done = new int[keys.Length];

    /// <summary>The pause between two numbers of a key.</summary>
    public TimeSpan Pace { get; init; } = TimeSpan.FromMilliseconds(50);

    /// <summary>The last acknowledged number of each key.</summary>
    public IEnumerable<(string Key, int Count)> Counts => keys.Zip(_done);

    public async Task DuringAsync(Func<Task> scene)
    {
        using var stop = new CancellationTokenSource();
        var running = Task.WhenAll(keys.Select((_, index) => RepeatAsync(index, stop.Token)).ToList());
        try
        {
            await scene();
        }
        finally
        {
            await stop.CancelAsync();
        }

        await running;
    }

    /// <summary>Waits until each key has so many further numbers acknowledged.</summary>
    public Task AdvancesAsync(int numbers)
    {
        var before = _done.ToArray();
        return Until.AsyncTrue(
            () => Task.FromResult(_done.Zip(before, static (now, then) => now - then).Min()),
            more => more >= numbers
        );
    }

    private async Task RepeatAsync(int index, CancellationToken stop)
    {
        using var pace = new PeriodicTimer(Pace);
        for (var turn = index; !stop.IsCancellationRequested; turn++)
        {
            var answer = await silos[turn % silos.Length].DoAsync(verb, keys[index], null, $"{_done[index] + 1}");
            _done[index] += answer.Outcome == "done" ? 1 : 0;
            await pace.WaitForNextTickAsync(CancellationToken.None);
        }
    }
}
