using System.Diagnostics;
using System.Globalization;
using System.Text;
using Orleans.Hosting;
using Orleans.Raft.Benchmarks.Provider;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Raft.Benchmarks.Silos;

namespace Orleans.Raft.Benchmarks.Sizing;

/// <summary>
/// What one write costs as the cluster grows. One machine cannot show that the rate grows with the silos, but it can
/// count the work.
/// </summary>
internal sealed class SilosBenchmark : IBenchmark
{
    private const string Storage = "raft";

    private long _nextKey;

    public string Name => "silos";

    public string Description =>
        "Processor time, messages, bytes and fsyncs of a write in clusters of several sizes "
        + "[--silos 3,6,9] [--callers 64 (on each)] [--bytes 256,1024] [--groups 16] [--warm-up 30]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var (rounds, seconds) = (arguments.Rounds ?? 3, arguments.Seconds ?? 2);
        var groups = (int)arguments.Number("--groups", 16);
        var loads = (
            from callers in Numbers("--callers", "64")
            from bytes in Numbers("--bytes", "256,1024")
            select new Order(Operation.Insert, Storage, callers, Keys: 0, bytes)
        ).ToArray();
        var (rows, warmUp) = (new List<Row>(), WarmUp.LeastOf(arguments));
        foreach (var silos in Numbers("--silos", "3,6,9"))
        {
            await using var cluster = await StartAsync(
                Path.Combine(arguments.DataDirectory, $"{silos}"),
                silos,
                groups
            );
            using var counters = new Counters(cluster);

            // Later clusters run the code that the first has warmed up.
            await WarmUp.UntilFlatAsync($"{silos} silos", rows.Count == 0 ? warmUp : warmUp / 6, async window =>
                await WriteAsync(cluster, loads[^1], window) / window.TotalSeconds
            );
            foreach (var load in loads)
            {
                var row = new Row(silos, load, []);
                rows.Add(row);
                while (row.Rounds.Count < rounds)
                {
                    var (before, clock) = (counters.Read(), Stopwatch.StartNew());
                    var writes = await WriteAsync(cluster, load, TimeSpan.FromSeconds(seconds));
                    row.Rounds.Add((writes / clock.Elapsed.TotalSeconds, counters.Read().Since(before, writes)));
                    Console.Error.WriteLine(row.Describe(rows));
                }
            }
        }

        return Print(
            rows,
            $"There are {groups} groups of three replicas. The figures are medians of {rounds} rounds of {seconds} s"
        );

        int[] Numbers(string option, string otherwise) =>
            [.. (arguments.Option(option) ?? otherwise).Split(',').Select(int.Parse)];
    }

    private static async Task<BenchmarkCluster> StartAsync(string data, int silos, int groups)
    {
        var cluster = await BenchmarkCluster.StartAsync(
            data,
            (_, silo) => silo.AddRaftGrainStorage(Storage, storage => storage.Groups = groups),
            silos
        );
        var management = cluster.Grains.GetGrain<IRaftManagementGrain>(0);
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        using var pace = new PeriodicTimer(ServerProcess.Pace);
        while (await CountWholeAsync() < groups)
        {
            await pace.WaitForNextTickAsync(limit.Token);
        }

        return cluster;

        async Task<int> CountWholeAsync()
        {
            try
            {
                return (await management.GetGroupsAsync()).Count(static one => one is { Name: Storage, IsWhole: true });
            }
            catch (RaftUnavailableException) when (!limit.IsCancellationRequested)
            {
                // The silos have not formed their cluster yet.
                return 0;
            }
        }
    }

    private static string Print(List<Row> rows, string method)
    {
        var text = new StringBuilder(
            $"""
            ## More silos

            Each silo has the same number of callers, which write new states through `IGrainStorage`.
            All silos run in one process.
            {method}, for one write and summed over all silos.
            The bytes sent include Orleans' headers, and their ratio to the smallest cluster is in parentheses.

            | Callers per silo | State (B) | Silos | Writes per second | Processor (ms) | Messages | Sent (B) | Fsyncs |
            | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |

            """
        );
        foreach (var row in rows.GroupBy(static row => row.Load).SelectMany(static same => same))
        {
            text.AppendLine(row.Describe(rows));
        }

        return $"{text}\n{Report.Machine()}";
    }

    private async Task<long> WriteAsync(BenchmarkCluster cluster, Order load, TimeSpan length)
    {
        var silos = cluster.Hosts.Count;
        var order = load with { Callers = load.Callers * silos, Shares = silos, FirstKey = _nextKey };
        SiloLoad[] shares =
        [
            .. cluster.Hosts.Select((host, at) => new SiloLoad(order with { Share = at }, host.Services)),
        ];
        using var timer = new PeriodicTimer(length);
        await timer.WaitForNextTickAsync();
        Array.ForEach(shares, static share => share.End());
        await Task.WhenAll(shares.Select(static share => share.Completion));

        Tally[] tallies = [.. shares.Select(static share => share.Take())];
        _nextKey += silos * tallies.Max(static tally => tally.Done.Count);
        return
            tallies.Select(static tally => tally.FirstError).FirstOrDefault(static one => one is not null) is { } error
            ? throw new InvalidOperationException($"A write on {silos} silos has failed: {error}")
            : tallies.Sum(static tally => tally.Done.Count);
    }

    private sealed record Row(int Silos, Order Load, List<(double PerSecond, Counts Each)> Rounds)
    {
        public string Describe(List<Row> all)
        {
            var sent = Median(static each => each.Sent);
            var ratio = sent / all.First(row => row.Load == Load).Median(static each => each.Sent);
            return string.Create(
                CultureInfo.InvariantCulture,
                $"| {Load.Callers} | {Load.Bytes:N0} | {Silos} | {Statistics.Median(Rounds.Select(static one => one.PerSecond)):N0} "
                    + $"| {Median(static each => each.Processor):0.000} | {Median(static each => each.Messages):0.00} "
                    + $"| {sent:N0} ({ratio:0.00}) | {Median(static each => each.Syncs):0.00} |"
            );
        }

        private double Median(Func<Counts, double> figure) => Statistics.Median(Rounds.Select(one => figure(one.Each)));
    }
}
