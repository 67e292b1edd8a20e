using System.Diagnostics;
using Orleans.Raft.Benchmarks.Hosting;
using RigApplication;

namespace Orleans.Raft.Benchmarks.Outages;

/// <summary>What callers saw of one event.</summary>
/// <param name="Text">For the table.</param>
/// <param name="BadCalls">When each call that failed or was late was due, in seconds after the event.</param>
internal sealed record Outage(string Text, double[] BadCalls);

/// <summary>
/// Events in a cluster of three, while a client's writes arrive at fixed times. A call is bad if it fails or takes over
/// a second. An outage lasts from the event until the last bad call was due.
/// </summary>
internal sealed class OutageScenes(SiloRig rig, Func<Task<int>> chooseVictim)
{
    public const int Rate = 200;

    private const int Grains = 1000;

    private static readonly TimeSpan Late = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Calm = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan SlowCall = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan Longest = TimeSpan.FromMinutes(4);
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(100);

    private readonly WorkBatch _batch = new(rig);

    public Task<Outage> SilenceAsync() =>
        LoseAsync(victim => rig.Network?.SilenceAsync(victim) ?? rig[victim].Process.PauseAsync());

    public Task<Outage> CrashAsync() => LoseAsync(victim => rig[victim].KillAsync());

    /// <summary>The time counts from the launch of the two processes.</summary>
    public Task<Outage> CutPowerAsync() =>
        LoseAsync(async victim =>
        {
            await rig.KillAsync(rig.Voters);
            rig.Launch([.. rig.Voters.Except([victim])]);
        });

    /// <summary>Each silo stops as soon as the one before has started. Every twentieth call is slow.</summary>
    public async Task<Outage> RestartAsync()
    {
        var slow = new WorkBatch(rig);
        await WriteAsync(Grains);
        var calls = await Arrivals.AtRateAsync(
            Rate,
            number => number % 20 == 0 ? slow[number].WorkSlowlyAsync(SlowCall) : WorkAsync(number),
            async _ =>
            {
                await Pause.ForAsync(SlowCall);
                foreach (var silo in rig.Voters)
                {
                    await rig[silo].StopAsync();
                    await rig.StartAsync(silo);
                }
            }
        );
        Console.Error.WriteLine(calls);
        return new($"{calls.Arrived - calls.Succeeded:n0} of {calls.Arrived:n0} calls fail", []);
    }

    public Task<Outage> PauseOneAsync() => EndureAsync(victim => PauseAsync([victim], TimeSpan.FromSeconds(4)));

    public Task<Outage> PauseAllAsync() => EndureAsync(_ => PauseAsync(rig.Voters, TimeSpan.FromSeconds(30)));

    public Task<Outage> OverloadAsync() =>
        EndureAsync(async _ =>
        {
            // New silos reach a fraction of their rate, so three times that would be no overload.
            var (capacity, warmUp) = (0.0, Stopwatch.StartNew());
            while (warmUp.Elapsed < TimeSpan.FromMinutes(1))
            {
                var clock = Stopwatch.StartNew();
                await WriteAsync(10 * Grains);
                capacity = Math.Max(capacity, 10 * Grains / clock.Elapsed.TotalSeconds);
            }

            var calls = await Arrivals.AtRateAsync(3 * capacity, WorkAsync, _ =>
                Pause.ForAsync(TimeSpan.FromSeconds(20))
            );
            Console.Error.WriteLine($"At three times {capacity:n0} per second, {calls}");
        });

    private static bool IsGood(Arrivals.Outcome call) => call.Error is null && call.Duration <= Late;

    // Waits until the calls of some seconds in a row were all good.
    private static async Task CalmAsync(Arrivals calls)
    {
        var since = calls.Now;
        if (!await Until.PollAsync(() => Task.FromResult(IsCalm(calls.Now - Late)), Longest, Pace))
        {
            throw new TimeoutException($"Calls are still failing or late after {Longest}: {calls}");
        }

        bool IsCalm(TimeSpan end) =>
            end - Calm >= since
            && calls.Ended.Count(call => call.Due > end - Calm && call.Due <= end && IsGood(call))
                >= Rate * Calm.TotalSeconds;
    }

    private Task WorkAsync(int number) => _batch[number % Grains].WorkAsync();

    private Task WriteAsync(int count) =>
        Parallel.ForAsync(0, count, WorkBatch.Gently, async (number, _) => await WorkAsync(number));

    // The silos wake 3 s apart, so that the first finds the others silent.
    private async Task PauseAsync(int[] silos, TimeSpan time)
    {
        await Task.WhenAll(silos.Select(silo => rig[silo].Process.PauseAsync()));
        foreach (var silo in silos)
        {
            await Pause.ForAsync(silo == silos[0] ? time : TimeSpan.FromSeconds(3));
            await rig[silo].Process.ResumeAsync();
        }
    }

    private async Task<Outage> LoseAsync(Func<int, Task> cause)
    {
        var bad = await PlayAsync(cause);
        return new($"{bad.DefaultIfEmpty().Max():f1} s, {bad.Length:n0} calls", bad);
    }

    private async Task<Outage> EndureAsync(Func<int, Task> cause)
    {
        var bad = await PlayAsync(cause);
        var members = await Task.WhenAll(rig.Running.Select(static silo => silo.AskAsync("members")));
        return new(members is ["3", "3", "3"] ? "no eviction" : "an eviction", bad);
    }

    private async Task<double[]> PlayAsync(Func<int, Task> cause)
    {
        var began = TimeSpan.Zero;
        await WriteAsync(Grains);

        // A call that is late anyway is not awaited until its response timeout.
        var calls = await Arrivals.AtRateAsync(
            Rate,
            number => WorkAsync(number).WaitAsync(Calm),
            async calls =>
            {
                await CalmAsync(calls);
                var victim = await chooseVictim();
                began = calls.Now;
                Console.Error.WriteLine($"The event begins at {DateTime.Now:HH:mm:ss.fff}; the victim is s{victim}.");
                await cause(victim);
                await CalmAsync(calls);
            }
        );
        return
        [
            .. from call in calls.Ended
            where !IsGood(call) && call.Due > began - Late
            select (call.Due - began).TotalSeconds,
        ];
    }
}
