using System.Diagnostics;
using System.Globalization;
using System.Text;

namespace Orleans.Raft.Benchmarks.Engine;

/// <summary>The engine's log against RocksDB as a log and against the raw disk, round about in one run.</summary>
internal sealed class LogBenchmark : IBenchmark
{
    private const long SteadyBytes = 400 << 20;
    private const double FloorSeconds = 0.5;
    private const double WarmUpSeconds = 5;

    // Beside appends that are one write: each a write of its own, handed in together or by callers that each wait.
    private const int OwnGroups = 256;
    private const int OwnBytes = 1 << 10;

    private static readonly int[] Pending = [1, 16, 256];

    public string Name => "log";

    public int MostRoundTrips => 0;

    public string Description =>
        "appends of the engine's log, of RocksDB used as a log, and of the raw disk; --quick [BYTES …] for 256 groups "
        + "and 1 KiB, or other sizes";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var seconds = arguments.Seconds ?? 1;
        var rounds = arguments.Rounds ?? 3;
        int[] counts = [1, 256, 1024],
            sizes = [128, 1 << 10, 16 << 10];
        if (arguments.Rest.Contains("--quick"))
        {
            (counts, sizes) = (
                [256],
                arguments.Rest.Count == 1 ? [1 << 10] : [.. arguments.Rest.Skip(1).Select(int.Parse)]
            );
        }

        var rows = new Dictionary<(int Pending, int Groups, int Bytes), Row>();
        foreach (var groups in counts)
        {
            await RunAsync(arguments.DataDirectory, groups, sizes, rounds, rows, (load, pending, bytes) =>
                load.InOneWriteAsync(pending, bytes, seconds)
            );
            Console.WriteLine($"{groups} groups done");
        }

        var together = await OwnWritesAsync((load, pending, bytes) => load.TogetherAsync(pending, bytes, seconds));
        var callers = await OwnWritesAsync((load, pending, bytes) => load.ByCallersAsync(pending, bytes, seconds));
        var allocated = await MeasureAllocationAsync(arguments.DataDirectory);
        return Section(rows, together, callers, rounds, seconds, allocated);

        async Task<Dictionary<(int Pending, int Groups, int Bytes), Row>> OwnWritesAsync(
            Func<LogLoad, int, int, Task<LogSample>> measure
        )
        {
            var own = new Dictionary<(int Pending, int Groups, int Bytes), Row>();
            await RunAsync(arguments.DataDirectory, OwnGroups, [OwnBytes], rounds, own, measure);
            return own;
        }
    }

    /// <summary>Bytes per append once rings, lists and the cache have their size: after some segments.</summary>
    private static async Task<double> MeasureAllocationAsync(string data)
    {
        await using var engine = await EngineAppender.OpenAsync(Path.Combine(data, "steady"), 256);
        var load = new LogLoad(engine, 256);
        for (var written = 0L; written < SteadyBytes; )
        {
            written += (long)((await load.ByCallersAsync(256, 1 << 10, 0.5)).Rate * 0.5) << 10;
        }

        return await load.AllocatedAsync(256, 1 << 10, 2);
    }

    private static async Task RunAsync(
        string data,
        int groups,
        int[] sizes,
        int rounds,
        Dictionary<(int Pending, int Groups, int Bytes), Row> rows,
        Func<LogLoad, int, int, Task<LogSample>> measure
    )
    {
        var directory = Path.Combine(data, $"log-{groups}");
        await using (var engine = await EngineAppender.OpenAsync(Path.Combine(directory, "engine"), groups))
        await using (
            var rocks = new RocksAppender(Directory.CreateDirectory(Path.Combine(directory, "rocksdb")).FullName)
        )
        {
            var (ours, theirs) = (new LogLoad(engine, groups), new LogLoad(rocks, groups));

            // Until the code of both is compiled for good.
            for (var watch = Stopwatch.StartNew(); watch.Elapsed.TotalSeconds < WarmUpSeconds; )
            {
                foreach (var pending in Pending)
                {
                    await measure(ours, pending, sizes[0]);
                    await measure(theirs, pending, sizes[0]);
                }
            }

            foreach (var bytes in sizes)
            {
                await ours.FillAsync(bytes);
                await theirs.FillAsync(bytes);
                foreach (var pending in Pending)
                {
                    if (!rows.TryGetValue((pending, groups, bytes), out var row))
                    {
                        rows.Add((pending, groups, bytes), row = new Row());
                    }

                    // The disk changes from second to second on a shared machine: what is compared stands side by side.
                    for (var round = 0; round < rounds; round++)
                    {
                        await OwnWork.WhenDoneAsync();
                        row.Appends.Add(RawFloor.Appending(data, FloorSeconds));
                        row.Ours.Add(await measure(ours, pending, bytes));
                        await OwnWork.WhenDoneAsync();
                        row.Zeroed.Add(RawFloor.Zeroed(data, FloorSeconds));
                        row.Theirs.Add(await measure(theirs, pending, bytes));
                    }
                }
            }
        }

        Directory.Delete(directory, recursive: true);
    }

    private static string Section(
        Dictionary<(int Pending, int Groups, int Bytes), Row> rows,
        Dictionary<(int Pending, int Groups, int Bytes), Row> together,
        Dictionary<(int Pending, int Groups, int Bytes), Row> callers,
        int rounds,
        double seconds,
        double allocated
    )
    {
        var text = new StringBuilder("## The engine's log\n\n");
        text.Append(
            CultureInfo.InvariantCulture,
            $"So many appends of different groups (an entry and a hard state each) are one write, and the next follows "
                + $"when it is fsynced; logs are compacted and segments recycled meanwhile. "
        );
        text.Append(
            CultureInfo.InvariantCulture,
            $"Beside it, alternating: RocksDB used as a log behind the same queue and thread, and 4 KiB with "
                + $"fdatasync. Medians of {rounds} rounds of {seconds} s.\n\n"
        );
        AppendRows(text, rows);
        AppendBars(text, rows);
        text.Append(
            CultureInfo.InvariantCulture,
            $"| 0 B allocated per append, by the whole process, 256 pending of 1 KiB, after {SteadyBytes >> 20} MiB | "
                + $"{allocated:0.00} | |\n"
        );
        text.Append(
            "\nWriting allocates nothing (`ReclaimTests.Committing_allocates_nothing`); what the last row shows is "
                + "the keeper's, some 7 KB for each segment of 64 MiB.\n"
        );
        text.Append(
            "\nThe same where each append is a write of its own, as replicas make them, and all are handed in before "
                + "one is waited for.\n\n"
        );
        AppendRows(text, together);
        text.Append(
            "\nAnd by as many callers, each of which waits for its own append before the next: waking them is most of "
                + "the work then, whatever the log is.\n\n"
        );
        AppendRows(text, callers);
        return text.Append('\n').Append(Report.Machine()).ToString();
    }

    private static void AppendRows(StringBuilder text, Dictionary<(int Pending, int Groups, int Bytes), Row> rows)
    {
        text.Append(
            "| pending | groups | bytes | entries/s | p50 µs | p99 µs | p99 ÷ p50 | RocksDB entries/s | ÷ RocksDB | ÷ "
                + "append floor | ÷ zeroed floor |\n"
        );
        text.Append("| ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |\n");
        foreach (var ((pending, groups, bytes), row) in rows.OrderBy(static pair => pair.Key))
        {
            text.Append(
                CultureInfo.InvariantCulture,
                $"| {pending} | {groups} | {bytes:N0} | {row.Rate:N0} | {row.P50:N0} | {row.P99:N0} | "
                    + $"{row.P99 / row.P50:0.0} | {row.RocksRate:N0} | {row.VersusRocks:0.0} | "
            );
            text.Append(CultureInfo.InvariantCulture, $"{row.VersusAppends:0.0} | {row.VersusZeroed:0.0} |\n");
        }
    }

    private static void AppendBars(StringBuilder text, Dictionary<(int Pending, int Groups, int Bytes), Row> rows)
    {
        text.Append(
            "\nRatios are medians of the rounds' own ratios. Over all groups and sizes:\n\n| bar | median | worst row "
                + "|\n| --- | ---: | ---: |\n"
        );
        Bar(
            text,
            "1 pending ≥ 0.9 × the floor of appending",
            rows,
            static pair => pair.Key.Pending == 1,
            static row => row.VersusAppends,
            isLeast: true
        );
        Bar(
            text,
            "16 pending ≥ 1.3 × RocksDB",
            rows,
            static pair => pair.Key.Pending == 16,
            static row => row.VersusRocks,
            isLeast: true
        );
        Bar(
            text,
            "256 pending ≥ 3 × RocksDB",
            rows,
            static pair => pair.Key.Pending == 256,
            static row => row.VersusRocks,
            isLeast: true
        );
        Bar(
            text,
            "16 pending: p99 ≤ 6 × p50",
            rows,
            static pair => pair.Key.Pending == 16,
            static row => row.Tail,
            isLeast: false
        );
        Bar(
            text,
            "the same of the disk alone, beside it: 4 KiB into zeros, fdatasync",
            rows,
            static pair => pair.Key.Pending == 16,
            static row => row.FloorTail,
            isLeast: false
        );
    }

    private static void Bar(
        StringBuilder text,
        string name,
        Dictionary<(int Pending, int Groups, int Bytes), Row> rows,
        Func<KeyValuePair<(int Pending, int Groups, int Bytes), Row>, bool> which,
        Func<Row, double> figure,
        bool isLeast
    )
    {
        var figures = rows.Where(which).Select(pair => figure(pair.Value)).ToList();
        text.Append(
            CultureInfo.InvariantCulture,
            $"| {name} | {Statistics.Median(figures):0.00} | {(isLeast ? figures.Min() : figures.Max()):0.0} |\n"
        );
    }

    private sealed class Row
    {
        public List<LogSample> Ours { get; } = [];

        public List<LogSample> Theirs { get; } = [];

        public List<LogSample> Appends { get; } = [];

        public List<LogSample> Zeroed { get; } = [];

        public double Rate => Statistics.Median(Ours.Select(static sample => sample.Rate));

        public double RocksRate => Statistics.Median(Theirs.Select(static sample => sample.Rate));

        public double P50 => Statistics.Median(Ours.Select(static sample => sample.P50));

        public double P99 => Statistics.Median(Ours.Select(static sample => sample.P99));

        public double Tail => TailOf(Ours);

        public double FloorTail => TailOf(Zeroed);

        public double VersusRocks =>
            Statistics.Median(Ours.Zip(Theirs, static (ours, theirs) => ours.Rate / theirs.Rate));

        public double VersusAppends =>
            Statistics.Median(Ours.Zip(Appends, static (ours, floor) => ours.Rate / floor.Rate));

        public double VersusZeroed =>
            Statistics.Median(Ours.Zip(Zeroed, static (ours, floor) => ours.Rate / floor.Rate));

        private static double TailOf(List<LogSample> samples) =>
            Statistics.Median(samples.Select(static sample => sample.P99 / sample.P50));
    }
}
