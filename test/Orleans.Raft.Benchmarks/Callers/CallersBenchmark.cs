using System.Diagnostics;
using System.Text;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Raft.Benchmarks.Silos;

namespace Orleans.Raft.Benchmarks.Callers;

/// <summary>
/// The rates that an application gets: a client calls grains in three silo processes, and each call changes one line
/// of a document. The stores alternate within each round. Processor time and disk writes are those of the whole
/// machine, so that they include the other stores' servers.
/// </summary>
internal sealed class CallersBenchmark : IBenchmark
{
    private const string DefaultStores = "redis-synced,raft,postgresql-standby,etcd";
    private const string DefaultLoads = "edit-200,edit-4k,edit-64k,edit-512k,read-200";

    public string Name => "callers";

    public string Description =>
        "documents through a client and silo processes; ratios are to the first store "
        + $"[--only {DefaultStores},{Documents.Placed},{CallerSilos.WithoutSecret},{string.Join(',', CallerSilos.Variants.Keys)}] "
        + "[--loads edit-200,read-4k,rewrite-64k,random-512k] [--callers N] [--warm-up SECONDS] "
        + "[--runtime NAME=VALUE,...] [--log FILE]";

    public int MostRoundTrips => 0;

    public Task RunChildAsync() => CallerSilos.ServeAsync();

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var stores = (arguments.Option("--only") ?? DefaultStores).Split(',');
        var rows = Array.ConvertAll((arguments.Option("--loads") ?? DefaultLoads).Split(','), Row.Parse);
        var (callers, warmUp) = ((int)arguments.Number("--callers", 32), arguments.Number("--warm-up", 60));
        var (rounds, seconds) = (arguments.Rounds ?? 3, arguments.Seconds ?? 10);
        await using var databases = await Databases.StartAsync(arguments.DataDirectory, stores.Contains);
        if (databases.Missing is [_, ..])
        {
            throw new InvalidOperationException($"Install {string.Join(", ", databases.Missing)}, or pass --only.");
        }

        await using var rig = CallerSilos.Prepare(arguments, stores, databases.Storages);
        await CallerSilos.StartAsync(rig);
        await using var plain = await CallerSilos.StartWithoutSecretAsync(arguments, stores);
        var table = new StringBuilder(
            "| Call | Store | Per second | Ratio | p99 (ms) | Processor (ms) | Bytes to disks per byte |\n"
                + "| --- | --- | ---: | ---: | ---: | ---: | ---: |\n"
        );
        foreach (var row in rows)
        {
            List<(Load Load, List<Round> Rounds)> cells = [];
            foreach (var store in stores)
            {
                var documents = new Documents(
                    (store is CallerSilos.WithoutSecret ? plain! : rig).Client,
                    store,
                    row.Call,
                    row.Bytes
                );
                var load = new Load(documents, row.Call is DocumentCall.Read, callers);
                await documents.FillAsync();

                // Each load shares most of its code with those before it.
                var share =
                    row != rows[0] ? 0.05
                    : store is "raft" or CallerSilos.WithoutSecret ? 1
                    : 0.3;
                await WarmUpAsync(load, warmUp * share);
                cells.Add((load, []));
            }

            for (var round = 0; round < rounds; round++)
            {
                foreach (var cell in round % 2 == 0 ? cells : Enumerable.Reverse(cells))
                {
                    cell.Rounds.Add(await Round.MeasureAsync(cell.Load, seconds));
                }
            }

            foreach (var (load, own) in cells)
            {
                var line = LineOf(row, load, own, cells[0].Rounds);
                Console.Error.WriteLine($"{line} {string.Join(' ', own.Select(static one => $"{one.Rate:0}"))}");
                table.AppendLine(line);
            }
        }

        return $"{table}\n{callers} callers, {rounds} rounds of {seconds} s. {Report.Machine()}";
    }

    public static Task WarmUpAsync(Load load, double seconds) =>
        WarmUp.UntilFlatAsync($"{load}", TimeSpan.FromSeconds(seconds), async time =>
            (await load.MeasureAsync(time)).PerSecond
        );

    // A store writes its files in bursts, which a median would hide.
    private static string LineOf(Row row, Load load, List<Round> own, List<Round> first) =>
        $"| {row} | {load.Store.Name} | {Statistics.Median(own.Select(static one => one.Rate)):N0} "
        + $"| {Statistics.Median(own.Zip(first, static (one, other) => one.Rate / other.Rate)):0.00} "
        + $"| {Statistics.Median(own.Select(static one => one.P99)):N0} "
        + $"| {own.Average(static one => one.Processor):0.00} "
        + $"| {(load.IsRead ? "–" : $"{own.Average(static one => one.Written) / row.Bytes:0.00}")} |";

    private sealed record Row(DocumentCall Call, int Bytes)
    {
        public static Row Parse(string text) =>
            text.Split('-') is [var name, var size]
            && Enum.TryParse<DocumentCall>(name, ignoreCase: true, out var call)
            && int.TryParse(size.TrimEnd('k'), out var number)
                ? new(call, size.EndsWith('k') ? number << 10 : number)
                : throw new ArgumentException($"'{text}' is no load. Write it like edit-200 or read-64k.");

        public override string ToString() => Bytes < 1024 ? $"{Call}, {Bytes} B" : $"{Call}, {Bytes >> 10} KB";
    }

    // The milliseconds of processor time and the written bytes are for one call.
    internal sealed record Round(double Rate, double P99, double Processor, double Written)
    {
        public static async Task<Round> MeasureAsync(Load load, double seconds)
        {
            var (processor, written, clock) = (ReadProcessor(), ReadWritten(), Stopwatch.StartNew());
            var sample = await load.MeasureAsync(TimeSpan.FromSeconds(seconds));
            var calls = sample.PerSecond * clock.Elapsed.TotalSeconds;
            return new(
                sample.PerSecond,
                sample.P99,
                (ReadProcessor() - processor) / calls,
                (ReadWritten() - written) / calls
            );
        }

        // Hundredths of a second in user, nice, system, idle, iowait, irq and softirq.
        private static long ReadProcessor()
        {
            var times = NumbersOf("/proc/stat", "cpu ");
            return 10 * (times[..3].Sum() + times[5..7].Sum());
        }

        public static long ReadWritten() => NumbersOf("/proc/vmstat", "pgpgout ")[0] << 10;

        private static long[] NumbersOf(string file, string name) =>
            [
                .. File.ReadLines(file)
                    .First(line => line.StartsWith(name, StringComparison.Ordinal))
                    .Split(' ', StringSplitOptions.RemoveEmptyEntries)[1..]
                    .Select(long.Parse),
            ];
    }
}
