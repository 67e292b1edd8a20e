using System.Diagnostics;
using System.Globalization;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Benchmarks.Provider;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Raft.Storage.Indexes;
using static Orleans.Raft.Benchmarks.Queries.RaftPurchases;

namespace Orleans.Raft.Benchmarks.Queries;

/// <summary>
/// Indexed writes, queries and expiry, beside PostgreSQL. Options: <c>--states N</c>, <c>--warm-up SECONDS</c> for each
/// load, <c>--silos N</c>, <c>--only NAME,…</c>, and <c>--keep DIR</c>, where Raft's states stay for the next run.
/// </summary>
internal sealed class QueriesBenchmark : IBenchmark
{
    private const int Groups = 16;
    private const int Writers = 256;
    private const int Readers = 16;
    private const int Page = 50;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(5);

    public string Name => "queries";

    public string Description => "Writes with indexes, pages of a query and expiry, beside PostgreSQL with jsonb";

    public static async Task UntilAsync(Func<Task<bool>> condition)
    {
        using var limit = new CancellationTokenSource(WaitLimit);
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
        while (!await condition())
        {
            await pace.WaitForNextTickAsync(limit.Token);
        }
    }

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        if (!PostgreSqlServer.CanStart)
        {
            throw new InvalidOperationException($"This benchmark needs PostgreSQL: {PostgreSqlServer.Needs}.");
        }

        var states = Math.Max(1, (int)arguments.Number("--states", 1e6) / 10_000) * 10_000;
        var few = Math.Max(1000, states / 100);
        RaftPurchases plain = new("plain", states, Groups),
            indexed = new("indexed", states, Groups, ByCustomer, ByCents),
            small = new("small", few, Groups, ByCustomer, ByCents),
            narrow = new("narrow", few, Groups / 4, ByCustomer, ByCents),
            wide = new("wide", few, Groups * 4, ByCustomer, ByCents),
            expiring = new("expiring", states / 5, Groups, Declare.ExpireAfter(TimeSpan.Zero, _ => DateTime.UnixEpoch));
        RaftPurchases[] filled = [plain, indexed, small, narrow, wide];

        await using var server = await PostgreSqlServer.StartAsync(Path.Combine(arguments.DataDirectory, "primary"));
        await using var database = new PostgreSqlPurchases(server, states);
        await database.FillAsync();
        await using var standby = await server.StartStandbyAsync(Path.Combine(arguments.DataDirectory, "standby"));
        await using var cluster = await BenchmarkCluster.StartAsync(
            arguments.Option("--keep") ?? arguments.DataDirectory,
            (_, silo) => Array.ForEach([.. filled, expiring], store => store.AddTo(silo)),
            (int)arguments.Number("--silos", 3)
        );
        var silos = cluster.Hosts.Select(host => host.Services).ToArray();
        var only = arguments.Option("--only")?.Split(',');
        var all = LoadsOf(database, plain, indexed, small, narrow, wide);
        var loads = Array.FindAll(all, load => only?.Contains(load.Name) ?? true);
        foreach (var store in filled.Where(store => loads.Any(load => load.Store == store)))
        {
            await store.FillAsync(silos);
        }

        var text = await MeasureAsync(loads, arguments, states);
        var expiry = only?.Contains("expiry") ?? true ? await MeasureExpiryAsync(expiring, silos) : "";
        return $"{text}\n{expiry}{Report.Machine()}";
    }

    private static QueryLoad[] LoadsOf(
        IPurchases database,
        IPurchases plain,
        IPurchases indexed,
        IPurchases small,
        IPurchases narrow,
        IPurchases wide
    )
    {
        QueryLoad[] Pair(string name, string title, int callers, int size, int writers = 0)
        {
            QueryLoad Of(string prefix, string suffix, IPurchases store) =>
                new(prefix + name, title + suffix, store, callers, size)
                {
                    Beside = writers > 0 ? new QueryLoad("", "", store, writers) : null,
                };

            var theirs = Of("postgresql-", ", PostgreSQL", database);
            return [Of("", "", indexed) with { Baselines = [("PostgreSQL", theirs)] }, theirs];
        }

        var without = new QueryLoad("plain", "Writes without an index", plain, Writers);
        var writes = Pair("writes", "Writes with two indexes", Writers, 0);
        var pages = Pair("pages", $"Pages of {Page}", Readers, Page);
        return
        [
            without,
            writes[0] with
            {
                Baselines = [.. writes[0].Baselines, ("no index", without)],
            },
            writes[1],
            .. pages,
            new("small", $"Pages of {Page}, from {small.Count:N0} states", small, Readers, Page)
            {
                Baselines = [("all states", pages[0])],
            },
            new("narrow", $"The same with {Groups / 4} groups", narrow, Readers, Page)
            {
                Baselines = [("all states", pages[0])],
            },
            new("wide", $"The same with {Groups * 4} groups", wide, Readers, Page)
            {
                Baselines = [("all states", pages[0])],
            },
            .. Pair("mixed", $"Pages of {Page} beside 64 writers", Readers, Page, writers: 64),
            .. Pair("lookups", "Pages of 1", Readers, 1),
        ];
    }

    private static async Task<string> MeasureAsync(QueryLoad[] loads, BenchmarkArguments arguments, int states)
    {
        var (rounds, seconds) = (arguments.Rounds ?? 5, arguments.Seconds ?? 2);
        for (var round = 0; round <= rounds; round++)
        {
            foreach (var load in loads)
            {
                var length = TimeSpan.FromSeconds(round == 0 ? arguments.Number("--warm-up", 5) : seconds);
                var result = await load.MeasureAsync(length);
                Console.Error.WriteLine(
                    $"round {round}, {load.Name}: {result.PerSecond:N0}/s, p99 {result.P99:0.0} ms"
                );
                load.Rounds.AddRange(round == 0 ? [] : [result]);
            }
        }

        var text = new StringBuilder(
            $"""
            ## Queries and expiry

            Each store has {states:N0} orders of about 60 bytes, {Purchase.PerCustomer} for each customer,
            with one index on customer and time and one on the amount. A write replaces a random state with a known
            ETag, and changes both of its entries. A page has the newest orders of a random customer.
            There are {Writers} writers or {Readers} readers, which use `IGrainStorage` and `IRaftStorageCatalog`
            directly, and {rounds} rounds of {seconds} s. Each Raft provider has {Groups} groups, and all share
            the silos' stores. PostgreSQL has a synchronous standby, default settings and indexes on `jsonb`, and is
            called with prepared statements.

            | Load | Per second | p50 (ms) | p99 (ms) | Compared with |
            | --- | ---: | ---: | ---: | --- |

            """
        );
        foreach (var load in loads)
        {
            var ratios =
                from other in load.Baselines
                where other.Load.Rounds.Count > 0
                let each = load.Rounds.Zip(other.Load.Rounds, (own, theirs) => own.PerSecond / theirs.PerSecond)
                select $"{Statistics.Median(each):0.00} × {other.Label}";
            var ratio = string.Join(", ", ratios);
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"| {load.Title} | {Statistics.Median(load.Rounds.Select(one => one.PerSecond)):N0} "
                    + $"| {Statistics.Median(load.Rounds.Select(one => one.P50)):0.0} "
                    + $"| {Statistics.Median(load.Rounds.Select(one => one.P99)):0.0} | {ratio} |"
            );
        }

        return text.ToString();
    }

    // All states are long overdue when they are written, and wait only for the end of the pause.
    private static async Task<string> MeasureExpiryAsync(RaftPurchases store, IServiceProvider[] silos)
    {
        var expiry = silos[0].GetRequiredService<IRaftExpiryManagement>();
        await expiry.PauseAsync();
        var written = await store.FillAsync(silos);
        var index = (await silos[0].GetRequiredKeyedService<IRaftIndexManagement>(store.Provider).ListAsync())[0];
        var reader = silos[0].GetRequiredKeyedService<IIndexReader>(store.Provider);
        var all = new IndexQuery(index.Name, index.Version, IndexKeyRange.All, SkipsFailed: false);
        var count = await reader.CountAsync(all, default);
        var clock = Stopwatch.StartNew();
        await expiry.ResumeAsync();
        await UntilAsync(async () => (await reader.ReadAsync(all, 1, null, default)).Hits.Count == 0);
        var deleted = count / clock.Elapsed.TotalSeconds;
        return $"While expiry was paused, {count:N0} overdue states were written, at {written:N0} per second. From the call that\n"
            + $"resumed it, they were deleted at {deleted:N0} per second, which is {deleted / written:0.00} times that rate.\n\n";
    }
}
