using System.Diagnostics;
using System.Globalization;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Benchmarks.Provider;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Runtime;

namespace Orleans.Raft.Benchmarks.Reminders;

/// <summary>
/// Orleans' reminder tables in one run: upserts in closed loops, and the reads by which three silos learn all reminders.
/// </summary>
internal sealed class RemindersBenchmark : IBenchmark
{
    private const int Silos = 3;

    // Orleans cuts each silo's share of the ring into so many ranges, and reads all of them at once.
    private const int RangesPerSilo = 30;
    private const string Peer = "redis-synced";

    public string Name => "reminders";

    public string Description =>
        "Upserts and refreshes of Orleans' reminder tables in Redis, PostgreSQL and Raft in one run "
        + "[--only raft,redis-synced] [--callers 1,64,256] [--rows 100000] [--groups 4,16] [--counts]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var (rounds, seconds) = (arguments.Rounds ?? 3, arguments.Seconds ?? 2);
        var only = arguments.Option("--only")?.Split(',');
        int[] callers = [.. (arguments.Option("--callers") ?? "1,64,256").Split(',').Select(int.Parse)];
        var rows = int.Parse(arguments.Option("--rows") ?? "100000", CultureInfo.InvariantCulture);
        await using var databases = await Databases.StartAsync(arguments.DataDirectory, name =>
            name is Peer or "postgresql" && IsWanted(name)
        );
        await using var clusters = new Clusters();
        var tables = new Dictionary<string, IReminderTable[]>(StringComparer.Ordinal);
        foreach (var groups in IsWanted("raft") ? GroupsOf(arguments) : [])
        {
            var name = arguments.Option("--groups") is null ? "raft" : $"raft with {groups} groups";
            tables[name] = await clusters.AddAsync(Path.Combine(arguments.DataDirectory, name), groups);
        }

        foreach (var (name, add) in databases.Reminders)
        {
            tables[name] = [.. await Task.WhenAll(Enumerable.Range(0, Silos).Select(_ => StartAsync(add)))];
        }

        var measured = new OrderedDictionary<(string Table, string What), List<double>>();
        foreach (var (name, silos) in tables)
        {
            await FillAsync(silos, rows);
            await UpsertAsync(silos, 64, TimeSpan.FromSeconds(10), rows);
            await RefreshAsync(silos, rows);
        }

        for (var round = 0; round < rounds; round++)
        {
            foreach (var count in callers)
            {
                foreach (var (name, silos) in tables)
                {
                    using var counts = arguments.Rest.Contains("--counts") ? new RaftCounts() : null;
                    var rate = await UpsertAsync(silos, count, TimeSpan.FromSeconds(seconds), rows);
                    Note(name, $"upserts a second by {count}", rate);
                    if (counts is not null)
                    {
                        Console.Error.WriteLine($"    {counts.Describe((int)(rate * seconds))}");
                    }
                }
            }

            foreach (var (name, silos) in tables)
            {
                Note(name, $"ms for a refresh of {rows:N0}", await RefreshAsync(silos, rows));
            }
        }

        return Print(measured, databases.Missing, rounds, seconds);

        bool IsWanted(string name) => only is null || only.Contains(name, StringComparer.Ordinal);

        void Note(string table, string what, double value)
        {
            Console.Error.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{table}, {what}: {value:N1}"));
            (measured.TryGetValue((table, what), out var values) ? values : measured[(table, what)] = []).Add(value);
        }
    }

    private static int[] GroupsOf(BenchmarkArguments arguments) =>
        arguments.Option("--groups") is { } groups ? [.. groups.Split(',').Select(int.Parse)] : [4];

    private static async Task<IReminderTable> StartAsync(Action<IServiceCollection> add)
    {
        var services = new ServiceCollection();
        services.AddLogging();
        services.Configure<ClusterOptions>(options => (options.ClusterId, options.ServiceId) = ("bench", "bench"));
        add(services);
        var table = services.BuildServiceProvider().GetRequiredService<IReminderTable>();
        await table.StartAsync(CancellationToken.None);
        return table;
    }

    private static Task FillAsync(IReminderTable[] silos, int rows) =>
        Parallel.ForEachAsync(
            Enumerable.Range(0, rows),
            new ParallelOptions { MaxDegreeOfParallelism = 256 },
            async (row, _) => await silos[row % Silos].UpsertRow(Entry(row))
        );

    private static async Task<double> UpsertAsync(IReminderTable[] silos, int callers, TimeSpan duration, int rows)
    {
        var began = Stopwatch.GetTimestamp();
        var counts = await Task.WhenAll(
            Enumerable
                .Range(0, callers)
                .Select(caller =>
                    Task.Run(async () =>
                    {
                        var count = 0;
                        for (var row = caller; Stopwatch.GetElapsedTime(began) < duration; row = (row + callers) % rows)
                        {
                            await silos[caller % Silos].UpsertRow(Entry(row));
                            count++;
                        }

                        return count;
                    })
                )
        );
        return counts.Sum() / Stopwatch.GetElapsedTime(began).TotalSeconds;
    }

    private static async Task<double> RefreshAsync(IReminderTable[] silos, int rows)
    {
        const int Ranges = Silos * RangesPerSilo;
        var began = Stopwatch.GetTimestamp();
        var counts = await Task.WhenAll(
            Enumerable
                .Range(0, Ranges)
                .Select(async range =>
                {
                    var (begin, end) = (End(range), End((range + 1) % Ranges));
                    return (await silos[range % Silos].ReadRows(begin, end)).Reminders.Count;
                })
        );
        var elapsed = Stopwatch.GetElapsedTime(began).TotalMilliseconds;
        return counts.Sum() == rows
            ? elapsed
            : throw new InvalidOperationException($"A refresh read {counts.Sum()} reminders of {rows}.");

        static uint End(int range) => (uint)((ulong)range * uint.MaxValue / Ranges);
    }

    private static ReminderEntry Entry(int row) =>
        new()
        {
            GrainId = GrainId.Create("cart", $"{row}"),
            ReminderName = "reminder",
            // The silos' own reminder services must not call the grains meanwhile: there are none.
            StartAt = new DateTime(5000, 1, 1, 0, 0, 0, DateTimeKind.Utc),
            Period = TimeSpan.FromHours(1),
        };

    private static string Print(
        OrderedDictionary<(string Table, string What), List<double>> measured,
        List<string> missing,
        int rounds,
        double seconds
    )
    {
        var text = new StringBuilder();
        text.AppendLine("## Reminders").AppendLine();
        text.AppendLine(
                CultureInfo.InvariantCulture,
                $"Orleans' reminder tables themselves, three in one process; Redis with `appendfsync always`, PostgreSQL with "
                    + $"its defaults, Raft with three copies. Medians of {rounds} rounds, upserts for {seconds} s each."
            )
            .AppendLine();
        var columns = measured.Keys.Select(static key => key.What).Distinct().ToArray();
        text.AppendLine($"| table | {string.Join(" | ", columns)} |")
            .AppendLine($"| --- |{string.Concat(columns.Select(static _ => " ---: |"))}");
        foreach (var row in measured.GroupBy(static cell => cell.Key.Table, static cell => cell.Value))
        {
            var cells = row.Select(static values =>
                Statistics.Median(values).ToString("N0", CultureInfo.InvariantCulture)
            );
            text.AppendLine($"| {row.Key} | {string.Join(" | ", cells)} |");
        }

        text.AppendLine();
        if (missing.Count > 0)
        {
            text.AppendLine($"Not measured, because it was not there: {string.Join("; ", missing)}.").AppendLine();
        }

        text.AppendLine(Report.Machine());
        return text.ToString();
    }

    /// <summary>Clusters of three silos, one for each number of groups.</summary>
    private sealed class Clusters : IAsyncDisposable
    {
        private readonly List<BenchmarkCluster> _clusters = [];

        /// <summary>Starts one; returns the tables of its silos.</summary>
        public async Task<IReminderTable[]> AddAsync(string data, int groups)
        {
            var cluster = await BenchmarkCluster.StartAsync(data, (_, silo) =>
                silo.UseRaftReminderService(options => options.Groups = groups)
            );
            _clusters.Add(cluster);
            return [.. cluster.Hosts.Select(host => host.Services.GetRequiredService<IReminderTable>())];
        }

        public async ValueTask DisposeAsync()
        {
            foreach (var cluster in _clusters)
            {
                await cluster.DisposeAsync();
            }
        }
    }
}
