using System.Diagnostics;
using System.Text;
using Npgsql;
using Orleans.Raft.Benchmarks.Callers;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Runtime;

namespace Orleans.Raft.Benchmarks.Calls;

/// <summary>
/// Each kind of call beside what an application would use for it otherwise. A client calls three silo processes of each
/// side, and the sides alternate within each round.
/// </summary>
internal sealed class CallsBenchmark : IBenchmark
{
    private const string Redis = "Redis";
    private const string PostgreSql = "PostgreSQL";
    private const string DefaultCalls =
        "write,write:256,write:1,clear,remind,forget,cold,new,transfer,hot,four,view,indexed,unique,point,point:1,page,api:1,tool:1";

    // The grains that are written again and again; and those that one round may use up.
    private const int Active = 1024;
    private const int Prepared = 8192;

    private int _states;
    private Exports? _exports;
    private long _unused = 1L << 32;

    public string Name => "calls";

    public string Description =>
        $"each kind of call beside Redis or PostgreSQL [--only {DefaultCalls}] [--states N] [--warm-up SECONDS]";

    public int MostRoundTrips => 0;

    private long Unused => Interlocked.Increment(ref _unused);

    public Task RunChildAsync() => CallerSilos.ServeAsync(CallSilos.Configure);

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        _states = (int)arguments.Number("--states", 20_000);
        var rounds = arguments.Rounds ?? 3;
        var seconds = arguments.Seconds ?? 2;
        var rows = Array.ConvertAll((arguments.Option("--only") ?? DefaultCalls).Split(','), RowOf);
        await using var servers = await Databases.StartAsync(arguments.DataDirectory, static name =>
            name is "redis-synced" or "postgresql"
        );
        if (servers.Missing is [_, ..])
        {
            throw new InvalidOperationException($"Install {string.Join(", ", servers.Missing)}.");
        }

        await using var database = NpgsqlDataSource.Create(servers.Storages[^1].Setting);
        await database.CreateCommand(InvoiceTable.Definition).ExecuteNonQueryAsync();
        await using var raft = await CallSilos.StartAsync(arguments, servers: null);
        await using var peer = await CallSilos.StartAsync(arguments, servers);
        _exports = new(raft, servers.Storages[^1].Setting);
        await FillAsync(raft.Client);
        await FillAsync(peer.Client);
        await database.CreateCommand("ANALYZE").ExecuteNonQueryAsync();
        for (var clock = Stopwatch.StartNew(); clock.Elapsed.TotalSeconds < arguments.Number("--warm-up", 190); )
        {
            Console.Error.WriteLine($"Warming up: {clock.Elapsed.TotalSeconds:N0} s");
            foreach (var (call, _) in rows.DistinctBy(static row => row.Call.Title))
            {
                await CompareAsync(call, callers: call.Export is null ? 32 : 1, seconds: 1);
            }
        }

        var table = new StringBuilder(
            "| Call | Callers | Per second | Beside | Its rate | Ratio | Lowest and highest |\n"
                + "| --- | ---: | ---: | --- | ---: | ---: | ---: |\n"
        );
        foreach (var (call, callers) in rows)
        {
            var rates = new List<(double Own, double Other)>();
            while (rates.Count < rounds)
            {
                rates.Add(await CompareAsync(call, callers, seconds));
            }

            var ratios = rates.ConvertAll(static one => one.Own / one.Other);
            var line =
                $"| {call.Title} | {callers} | {Statistics.Median(rates.Select(static one => one.Own)):N0} | "
                + $"{call.Peer} "
                + $"| {Statistics.Median(rates.Select(static one => one.Other)):N0} | {Statistics.Median(ratios):0.00} "
                + $"| {ratios.Min():0.00}, {ratios.Max():0.00} |";
            Console.Error.WriteLine(line);
            table.AppendLine(line);
        }

        return $"{table}\n{_states:N0} states, {rounds} rounds of {seconds} s. {Report.Machine()}";

        async Task<(double, double)> CompareAsync(Call call, int callers, double seconds) =>
            (
                await MeasureAsync(call, raft.Client, callers, seconds),
                await MeasureAsync(call.Instead ?? call, (call.Instead is null ? peer : raft).Client, callers, seconds)
            );
    }

    private static async Task<double> MeasureAsync(Call call, IGrainFactory grains, int callers, double seconds)
    {
        if (call.Export is { } export)
        {
            var began = Stopwatch.GetTimestamp();
            return await export() / Stopwatch.GetElapsedTime(began).TotalSeconds;
        }

        await EachAsync(call.Before is null ? 0 : Prepared, number => call.Before!(grains, number));
        var most = call.Before is null ? int.MaxValue : Prepared;
        var count = 0;
        var clock = Stopwatch.StartNew();
        await Task.WhenAll(Enumerable.Range(0, callers).Select(CallAsync));
        return Math.Min(count, most) / clock.Elapsed.TotalSeconds;

        async Task CallAsync(int caller)
        {
            while (clock.Elapsed.TotalSeconds < seconds && Interlocked.Increment(ref count) is var next && next <= most)
            {
                await call.Make(grains, caller, next - 1);
            }
        }
    }

    private static Task EachAsync(int count, Func<int, Task> call) =>
        Parallel.ForAsync(0, count, new ParallelOptions { MaxDegreeOfParallelism = 128 }, async (number, _) =>
            await call(number)
        );

    private static IInvoiceGrain InvoiceOf(IGrainFactory grains, string kind, long number) =>
        grains.GetGrain<IInvoiceGrain>(GrainId.Create(InvoiceGrain.Type, $"{kind}/{number}"));

    private static async Task ExpectAsync<T>(T expected, Task<T> call)
    {
        if (await call is var answer && !expected!.Equals(answer))
        {
            throw new InvalidDataException($"A call has answered {answer} instead of {expected}.");
        }
    }

    private static async Task StoreAsync(IInvoiceGrain grain, int number)
    {
        await grain.WriteAsync(number);
        await grain.LeaveAsync();
    }

    private static Call Exporting(string title, Func<Task<int>> own, Func<Task<int>> other)
    {
        var call = new Call(title, PostgreSql, static (_, _, _) => Task.CompletedTask) { Export = other };
        return call with { Export = own, Instead = call };
    }

    private Task FillAsync(IGrainFactory grains) =>
        EachAsync(_states, number =>
            Task.WhenAll(
                StoreAsync(InvoiceOf(grains, "plain/stored", number), number),
                StoreAsync(InvoiceOf(grains, "indexed/stored", number), number)
            )
        );

    private (Call Call, int Callers) RowOf(string text) =>
        text.Split(':') is [var name, var count] ? (CallOf(name), int.Parse(count)) : (CallOf(text), 32);

    private Call CallOf(string name) =>
        name switch
        {
            "write" => Writes("Write", Redis, "plain"),
            "indexed" => Writes("Write with two indexes", PostgreSql, "indexed"),
            "unique" => Writes("Write that changes a unique value", "Raft without uniqueness", "unique") with
            {
                Instead = CallOf("indexed"),
            },
            "clear" => new("Clear", Redis, static (grains, _, n) => InvoiceOf(grains, "plain/cleared", n).ClearAsync())
            {
                Before = static (grains, n) => InvoiceOf(grains, "plain/cleared", n).WriteAsync(n),
            },
            "remind" => new("Register a reminder", Redis, static (grains, _, n) =>
                InvoiceOf(grains, "plain/reminded", n % Prepared).RemindAsync()
            ),
            "forget" => new("Find and remove a reminder", Redis, static (grains, _, n) =>
                InvoiceOf(grains, "plain/reminded", n).ForgetAsync()
            )
            {
                Before = static (grains, n) => InvoiceOf(grains, "plain/reminded", n).RemindAsync(),
            },
            "cold" => new("Activation with a state", Redis, (grains, _, n) =>
                ExpectAsync(true, InvoiceOf(grains, "plain/stored", n % _states).IsStoredAsync())
            )
            {
                Before = (grains, n) => InvoiceOf(grains, "plain/stored", n % _states).LeaveAsync(),
            },
            "new" => new("Activation without one", Redis, (grains, _, _) =>
                ExpectAsync(false, InvoiceOf(grains, "plain/new", Unused).IsStoredAsync())
            ),
            "transfer" => new("Transaction on two grains", Redis, static (grains, caller, _) =>
                grains.GetGrain<IPaymentGrain>(caller + 1).PayAsync(-caller - 1)
            ),
            "hot" => new("The same, with one shared grain", Redis, static (grains, caller, _) =>
                grains.GetGrain<IPaymentGrain>(caller + 1).PayAsync(0)
            ),
            "four" => new("Transaction on four grains", Redis, static (grains, caller, _) =>
                grains
                    .GetGrain<IPaymentGrain>(caller + 1)
                    .ShareAsync([(-3 * caller) - 1, (-3 * caller) - 2, (-3 * caller) - 3])
            ),
            "view" => new("Transaction that reads one grain", Redis, static (grains, caller, _) =>
                grains.GetGrain<IPurseGrain>(caller + 1).GetCentsAsync()
            ),
            "point" => new("Query for one state", PostgreSql, (grains, caller, _) =>
                ExpectAsync(
                    1,
                    grains
                        .GetGrain<IInvoiceSearchGrain>(caller)
                        .FindAsync(Invoice.NumberOf(Random.Shared.Next(_states)))
                )
            ),
            "page" => new("Query for a page of 50", PostgreSql, static (grains, caller, _) =>
                ExpectAsync(
                    50,
                    grains.GetGrain<IInvoiceSearchGrain>(caller).ListAsync(Random.Shared.Next(5_000_000), 50)
                )
            ),
            "api" => Exporting(
                "State exported by the HTTP API",
                () => _exports!.FromApiAsync(),
                () => _exports!.FromNpgsqlAsync()
            ),
            "tool" => Exporting(
                "State exported by the tool",
                () => _exports!.FromToolAsync(),
                () => _exports!.FromPsqlAsync()
            ),
            _ => throw new ArgumentException($"'{name}' is no call. These are: {DefaultCalls}."),
        };

    private Call Writes(string title, string peer, string storage) =>
        new(title, peer, (grains, _, n) => InvoiceOf(grains, $"{storage}/active", n % Active).WriteAsync(Unused));

    /// <summary>A kind of call.</summary>
    /// <param name="Title">Its name in the table.</param>
    /// <param name="Peer">What it is compared with.</param>
    /// <param name="Make">Gets the number of the caller, and that of the call in its round.</param>
    private sealed record Call(string Title, string Peer, Func<IGrainFactory, int, int, Task> Make)
    {
        /// <summary>Prepares each call of a round, before the round is timed.</summary>
        public Func<IGrainFactory, int, Task>? Before { get; init; }

        /// <summary>Is run once in place of the calls, and returns how many states it has read.</summary>
        public Func<Task<int>>? Export { get; init; }

        /// <summary>The call that it is compared with, in place of the other cluster.</summary>
        public Call? Instead { get; init; }
    }
}
