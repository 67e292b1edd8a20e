using System.Diagnostics;
using Orleans.Raft.Benchmarks.Silos;

namespace Orleans.Raft.Benchmarks.Moves;

/// <summary>Writes some states in turn, at fixed times. Latency counts from those times, and any failure is thrown.</summary>
internal sealed class OfferedWrites(int states, double rate, Func<int, GrainState<MovedState>, Task> write)
{
    private readonly GrainState<MovedState>[] _states =
    [
        .. Enumerable.Range(0, states).Select(static _ => new GrainState<MovedState>(new())),
    ];

    /// <summary>Writes until a task ends, and returns the 99th percentile in milliseconds.</summary>
    public async Task<double> RunAsync(Task end)
    {
        var (latencies, last) = (new Histogram(), Enumerable.Repeat(Task.CompletedTask, states).ToArray());
        await Task.Factory.StartNew(Offer, TaskCreationOptions.LongRunning);
        await Task.WhenAll([.. last, end]);
        return latencies.Percentile(0.99);

        void Offer()
        {
            using var never = new ManualResetEventSlim(initialState: false, spinCount: 0);
            for (var (began, call) = (Stopwatch.GetTimestamp(), 0); !end.IsCompleted; call++)
            {
                var due = began + (long)(call / rate * Stopwatch.Frequency);
                while (Stopwatch.GetTimestamp() < due)
                {
                    never.Wait(millisecondsTimeout: 1);
                }

                last[call % states] = WriteAsync(call % states, due);
            }
        }

        async Task WriteAsync(int number, long due)
        {
            await last[number].ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            await write(number, _states[number]);
            lock (latencies)
            {
                latencies.Add(Stopwatch.GetElapsedTime(due).TotalMilliseconds);
            }
        }
    }
}
