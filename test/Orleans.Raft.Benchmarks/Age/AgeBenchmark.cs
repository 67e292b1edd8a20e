using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Orleans.Raft.Benchmarks.Charts;
using RigApplication;

namespace Orleans.Raft.Benchmarks.Age;

/// <summary>
/// Generations of keys, workers and deployments over constant live data. The first silo never restarts, and is measured.
/// </summary>
internal sealed class AgeBenchmark : IBenchmark
{
    private const int Samples = 24;
    private const int Callers = 20;
    private const int OpenTickets = 100 * Callers;

    private static readonly string[] Curves =
    [
        "Resident memory (MiB)",
        "Managed heap (MiB)",
        "State store (MiB)",
        "Log (MiB)",
        "New ticket, median (ms)",
        "New ticket, 99th percentile (ms)",
        "Oldest ticket, median (ms)",
        "Failed calls",
    ];

    private readonly ConcurrentQueue<double> _writes = new();
    private readonly ConcurrentQueue<double> _queries = new();
    private int _failed;
    private int _tickets;

    public string Name => "age";

    public string Description =>
        "memory, disk and latency under lasting churn [--minutes N] [--rate N] [--chart FILE] [--log FILE]";

    public int MostRoundTrips => 0;

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var length = TimeSpan.FromMinutes(arguments.Number("--minutes", 120));
        await using var log = TextWriter.Synchronized(
            arguments.Option("--log") is { } file ? File.AppendText(file) : TextWriter.Null
        );
        await using var rig = new SiloRig(log.WriteLine, arguments.DataDirectory)
        {
            Settings =
            {
                [TicketGrain.Setting] = "true",
                [BurstScenes.RemindersSetting] = "Raft",
                [BurstScenes.JobsSetting] = "Raft",
                [BurstScenes.StreamsSetting] = "Raft",
            },
        };
        await rig.StartAsync(rig.Voters);
        await rig[1].ExpectAsync("weak-groups", "0");
        await rig.ConnectAsync();

        using var end = new CancellationTokenSource();
        var pause = TimeSpan.FromSeconds(Callers / arguments.Number("--rate", 100));
        var calling = Task.WhenAll(
            Enumerable.Range(0, Callers).Select(caller => CallAsync(rig, caller, pause, end.Token))
        );
        var deploying = DeployAsync(rig, end.Token);
        var (rows, clock) = (new List<(double Minute, double[] Values)>(), Stopwatch.StartNew());
        using var timer = new PeriodicTimer(length / Samples);
        Console.Error.WriteLine($"| Minute | {string.Join(" | ", Curves)} |");
        while (clock.Elapsed < length * 0.99 && !deploying.IsFaulted && await timer.WaitForNextTickAsync())
        {
            rows.Add((clock.Elapsed.TotalMinutes, await SampleAsync(rig[1])));
            Console.Error.WriteLine(Format(rows[^1]));
        }

        await end.CancelAsync();
        await calling;
        if (arguments.Option("--chart") is { } chart)
        {
            await File.WriteAllTextAsync(chart, TimeChart.Draw("One silo under lasting churn", Curves, rows));
        }

        return $"Tickets: {_tickets:n0}. Passing workers: {await deploying}. {Report.Machine()}";
    }

    private static string Format((double Minute, double[] Values) row) =>
        $"| {row.Minute:f1} | {string.Join(" | ", row.Values.Select(static value => $"{value:0.#}"))} |";

    // A new worker passes about every minute, and after every fifth the other holders restart. Returns the workers.
    private static async Task<int> DeployAsync(SiloRig rig, CancellationToken end)
    {
        var workers = 0;
        while (await PauseAsync())
        {
            var number = rig.Voters.Length + ++workers;
            await rig.StartAsync(number);
            await PauseAsync();
            await rig[number].StopAsync();
            rig.Wipe([number]);
            foreach (var holder in workers % 5 == 1 ? rig.Voters[1..] : [])
            {
                await rig[holder].StopAsync();
                await rig.StartAsync(holder);
                await rig[holder].ExpectAsync("weak-groups", "0");
            }
        }

        return workers;

        async Task<bool> PauseAsync()
        {
            using var timer = new PeriodicTimer(TimeSpan.FromSeconds(25));
            using var ending = end.Register(timer.Dispose);
            return await timer.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    private static List<double> Drain(ConcurrentQueue<double> times)
    {
        List<double> taken = [];
        while (times.TryDequeue(out var time))
        {
            taken.Add(time);
        }

        return [.. taken.DefaultIfEmpty(double.NaN).Order()];
    }

    private async Task CallAsync(SiloRig rig, int caller, TimeSpan pause, CancellationToken end)
    {
        // The first tick spreads the callers over the period.
        using var timer = new PeriodicTimer(pause + (pause * caller / Callers));
        await timer.WaitForNextTickAsync(CancellationToken.None);
        timer.Period = pause;
        var open = new Queue<ITicketGrain>();
        while (!end.IsCancellationRequested && await timer.WaitForNextTickAsync(CancellationToken.None))
        {
            var ticket = rig.Client.GetGrain<ITicketGrain>(Interlocked.Increment(ref _tickets));
            open.Enqueue(ticket);
            await TryAsync(ticket.OpenAsync, _writes);
            await (caller == 0 ? TryAsync(ticket.FindOldestAsync, _queries) : Task.CompletedTask);
            while (open.Count > OpenTickets / Callers && await TryAsync(open.Peek().CloseAsync, times: null))
            {
                open.Dequeue();
            }
        }
    }

    private async Task<bool> TryAsync(Func<Task> call, ConcurrentQueue<double>? times)
    {
        var began = Stopwatch.GetTimestamp();
        try
        {
            await call();
            times?.Enqueue(Stopwatch.GetElapsedTime(began).TotalMilliseconds);
            return true;
        }
        catch (Exception exception)
        {
            if (Interlocked.Increment(ref _failed) == 1)
            {
                Console.Error.WriteLine($"{exception.GetType().Name}: {exception.Message}");
            }

            return false;
        }
    }

    private async Task<double[]> SampleAsync(RigSilo silo)
    {
        var (writes, queries) = (Drain(_writes), Drain(_queries));
        return
        [
            await AskAsync("resident-kib"),
            await AskAsync("heap-kib"),
            SizeOf("state"),
            SizeOf("log"),
            Statistics.Median(writes),
            Statistics.Percentile(writes, 0.99),
            Statistics.Median(queries),
            Interlocked.Exchange(ref _failed, 0),
        ];

        async Task<double> AskAsync(string question) =>
            double.Parse(await silo.AskAsync(question), CultureInfo.InvariantCulture) / 1024;

        double SizeOf(string folder) =>
            Directory
                .GetFiles(Path.Combine(silo.DataDirectory, folder))
                .Sum(static path => new FileInfo(path) is { Exists: true } file ? file.Length : 0) / 1048576.0;
    }
}
