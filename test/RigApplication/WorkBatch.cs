using System.Diagnostics;
using System.Globalization;

namespace RigApplication;

/// <summary>New grains 0, 1 … as the rig's client sees them, and the count of those that have done their work.</summary>
internal sealed class WorkBatch(SiloRig rig, string type = WorkGrain.Type)
{
    /// <summary>A concurrency that is no burst, for preparing and counting.</summary>
    public static readonly ParallelOptions Gently = new() { MaxDegreeOfParallelism = 128 };

    // Longer than Orleans' response timeout.
    private static readonly TimeSpan Standstill = TimeSpan.FromSeconds(35);

    public string Name { get; } = $"{Random.Shared.Next():x8}";

    public IWorkGrain this[int number] => rig.Client.GetGrain<IWorkGrain>(IdOf(type, Name, number));

    public static GrainId IdOf(string type, string batch, int number) => GrainId.Create(type, $"{batch}/{number}");

    /// <summary>How many of the first grains have stored their work at least so many times.</summary>
    public Task<int> CountStoredAsync(int count, int times = 1) =>
        AskAsync(rig.Running[0], $"stored {type} {Name} {count} {times}");

    /// <summary>
    /// Waits for work that has no caller, until so many grains have written or their number stands still. Returns the
    /// time until it last rose.
    /// </summary>
    public async Task<TimeSpan> WatchAsync(int count)
    {
        var (clock, written, last) = (Stopwatch.StartNew(), 0, TimeSpan.Zero);
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        while (written < count && clock.Elapsed - last < Standstill && await pace.WaitForNextTickAsync())
        {
            var now = (await Task.WhenAll(rig.Running.Select(silo => AskAsync(silo, $"written {Name}")))).Sum();
            (written, last) = (now, now > written ? clock.Elapsed : last);
        }

        return last;
    }

    private static async Task<int> AskAsync(RigSilo silo, string question) =>
        int.Parse(
            await Until.AsyncTrue(() => silo.AskAsync(question), static answer => answer.All(char.IsAsciiDigit)),
            CultureInfo.InvariantCulture
        );
}
