using System.Diagnostics;

namespace Orleans.Raft.Benchmarks.Queries;

/// <summary>One row of the benchmark: closed loops that write random states or read random pages.</summary>
/// <param name="Name">The word by which <c>--only</c> selects it.</param>
/// <param name="Title">Its first cell.</param>
/// <param name="Store">What it calls.</param>
/// <param name="Callers">The number of loops.</param>
/// <param name="PageSize">0 for writes.</param>
internal sealed record QueryLoad(string Name, string Title, IPurchases Store, int Callers, int PageSize = 0)
{
    /// <summary>The loads with whose rates this one is compared, and what the table calls them.</summary>
    public (string Label, QueryLoad Load)[] Baselines { get; init; } = [];

    /// <summary>A load that runs at the same time.</summary>
    public QueryLoad? Beside { get; init; }

    public List<(double PerSecond, double P50, double P99)> Rounds { get; } = [];

    public async Task<(double PerSecond, double P50, double P99)> MeasureAsync(TimeSpan length)
    {
        var (clock, beside) = (Stopwatch.StartNew(), Beside?.MeasureAsync(length));
        var each = await Task.WhenAll(Enumerable.Range(0, Callers).Select(caller => Task.Run(() => LoopAsync(caller))));
        var seconds = clock.Elapsed.TotalSeconds;
        await (beside ?? Task.CompletedTask);
        var all = each.SelectMany(latencies => latencies).Order().ToList();
        return (all.Count / seconds, Statistics.Percentile(all, 0.5), Statistics.Percentile(all, 0.99));

        async Task<List<double>> LoopAsync(int caller)
        {
            var latencies = new List<double>();
            while (clock.Elapsed < length)
            {
                var began = Stopwatch.GetTimestamp();
                await CallAsync((Random.Shared.Next(Store.Count / Callers) * Callers) + caller);
                latencies.Add(Stopwatch.GetElapsedTime(began).TotalMilliseconds);
            }

            return latencies;
        }
    }

    private async Task CallAsync(int number)
    {
        if (PageSize == 0)
        {
            await Store.WriteAsync(number);
            return;
        }

        var page = await Store.ReadPageAsync(number, PageSize);
        if (
            page.Count != PageSize
            || page[^1].Customer != Purchase.CustomerOf(number)
            || page[0].Placed < page[^1].Placed
        )
        {
            throw new InvalidDataException($"{Name}: the page of {Purchase.CustomerOf(number)} is wrong.");
        }
    }
}
