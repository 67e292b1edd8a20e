using System.Diagnostics;
using System.Globalization;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;
using Orleans.Raft.Benchmarks.Provider;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Raft.Benchmarks.Silos;
using Orleans.Streams;

namespace Orleans.Raft.Benchmarks.Streams;

/// <summary>Raft streams beside Orleans' memory streams and its ADO.NET streams on PostgreSQL, on the same silos.</summary>
internal sealed class StreamsBenchmark : IBenchmark
{
    private const int Producers = 64;

    // These only fill the providers, which is faster with many.
    private const int Fillers = 512;

    private static readonly Range Few = 64..128;
    private static readonly Range Lagging = ..64;

    private readonly Arrivals _arrivals = new();
    private readonly StringBuilder _rates = new();
    private readonly StringBuilder _latencies = new();
    private StreamLoad[] _loads = [];
    private (int Count, TimeSpan Time) _rounds;

    public string Name => "streams";

    public string Description => "Streams beside memory streams and PostgreSQL (--streams N, --backlog N, --warm-up S)";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        if (!PostgreSqlServer.CanStart)
        {
            throw new InvalidOperationException($"This benchmark needs: {PostgreSqlServer.Needs}");
        }

        _rounds = (arguments.Rounds ?? 3, TimeSpan.FromSeconds(arguments.Seconds ?? 5));
        var (many, backlog) = ((int)arguments.Number("--streams", 100_000), (int)arguments.Number("--backlog", 1e6));
        await using var server = await PostgreSqlServer.StartAsync(Path.Combine(arguments.DataDirectory, "postgresql"));
        await server.ExecuteAsync(await File.ReadAllTextAsync(Path.Combine(AppContext.BaseDirectory, "streams.sql")));
        await using var cluster = await BenchmarkCluster.StartAsync(arguments.DataDirectory, (_, silo) =>
            AddProviders(silo, server.Connection)
        );
        _loads = Array.ConvertAll(["raft", "memory", "postgresql"], name => new StreamLoad(
            name,
            cluster.Hosts,
            _arrivals
        ));

        // Raft has the most code to optimize. Its rate would look flat while the compiler is busy with the shared code.
        foreach (var load in Enumerable.Reverse(_loads))
        {
            await WarmUp.UntilFlatAsync(load.Name, WarmUp.LeastOf(arguments), time =>
                load.MeasureRateAsync(Producers, Few, long.MaxValue, time)
            );
        }

        await CompareAsync("64 streams", Few);
        var drained = await LagAsync(backlog);
        foreach (var load in _loads)
        {
            await load.MeasureRateAsync(Fillers, 1000..(1000 + many), many, TimeSpan.MaxValue);
        }

        await CompareAsync(string.Create(CultureInfo.InvariantCulture, $"{many:N0} streams"), 1000..(1000 + many));
        return $"""
            ## Streams

            Each provider has 8 queues and otherwise its default options. Events have {StreamLoad.Bytes} random bytes,
            and each stream has one implicit subscriber (`ImplicitOnly`). PostgreSQL is one server without a standby,
            and its queries do less than those of Orleans' script. Memory streams write nothing to disk.

            {Producers} producers publish to the streams in turn, and await each event. The time runs until the last
            event is delivered.

            | Events delivered per second | raft | memory | postgresql | raft / memory | raft / postgresql |
            | --- | ---: | ---: | ---: | ---: | ---: |
            {_rates}
            Single events are published at random moments, and timed until their subscriber has them. The other two
            providers poll every 100 ms.

            | Median latency in milliseconds | raft | memory | postgresql | raft / memory | raft / postgresql |
            | --- | ---: | ---: | ---: | ---: | ---: |
            {_latencies}
            {drained}

            {Report.Machine()}
            """;
    }

    private static double HeapMiB() => GC.GetTotalMemory(forceFullCollection: true) / (double)(1 << 20);

    private void AddProviders(ISiloBuilder silo, string connection)
    {
        silo.Services.AddSingleton(_arrivals);

        // The subscribers that are meant to fail would be reported once a minute.
        silo.ConfigureLogging(static logging => logging.AddFilter("Orleans.Streams.raft", LogLevel.Critical));
        silo.AddMemoryGrainStorage("PubSubStore");
        silo.AddRaftStreams("raft", configureStream: Implicit);
        silo.AddMemoryStreams("memory", Implicit);
        silo.AddAdoNetStreams("postgresql", (SiloAdoNetStreamConfigurator stream) =>
        {
            stream.ConfigurePartitioning(8);
            stream.ConfigureAdoNet(options =>
                options.Configure(adoNet => (adoNet.Invariant, adoNet.ConnectionString) = ("Npgsql", connection))
            );
            Implicit(stream);
        });

        static void Implicit(ISiloPersistentStreamConfigurator stream) =>
            stream.ConfigureStreamPubSub(StreamPubSubType.ImplicitOnly);
    }

    private async Task CompareAsync(string title, Range streams)
    {
        await AddRowAsync(_rates, title, "N0", load =>
            load.MeasureRateAsync(Producers, streams, long.MaxValue, _rounds.Time)
        );
        await AddRowAsync(_latencies, title, "0.0", load => load.MeasureLatencyAsync(streams, events: 15));
    }

    private async Task AddRowAsync(
        StringBuilder table,
        string title,
        string format,
        Func<StreamLoad, Task<double>> measure
    )
    {
        var rounds = new double[_rounds.Count][];
        for (var round = 0; round < rounds.Length; round++)
        {
            rounds[round] = [await measure(_loads[0]), await measure(_loads[1]), await measure(_loads[2])];
        }

        string[] cells =
        [
            title,
            .. Enumerable.Range(0, 3).Select(load => Median(round => round[load], format)),
            .. Enumerable.Range(1, 2).Select(load => Median(round => round[0] / round[load], "0.00")),
        ];
        table.Append("| ").AppendJoin(" | ", cells).AppendLine(" |");

        string Median(Func<double[], double> figure, string shown) =>
            Statistics.Median(rounds.Select(figure)).ToString(shown, CultureInfo.InvariantCulture);
    }

    private async Task<string> LagAsync(int backlog)
    {
        var (raft, heap) = (_loads[0], HeapMiB());
        _arrivals.FailingBelow = Lagging.End.Value;
        await raft.PublishAsync(Fillers, Lagging, backlog, TimeSpan.MaxValue);
        heap = HeapMiB() - heap;
        await CompareAsync("64 streams, beside Raft's backlog", Few);

        var (start, before) = (Stopwatch.GetTimestamp(), _arrivals.Count);
        _arrivals.FailingBelow = 0;
        await raft.AwaitAsync(before + backlog);
        var rate = backlog / Stopwatch.GetElapsedTime(start).TotalSeconds;
        return string.Create(
            CultureInfo.InvariantCulture,
            $"""
            The backlog is {backlog:N0} events of 64 further streams, whose subscribers throw. With it, the managed
            heap of the three silos changes by {heap:+0;-0} MiB. Once the subscribers work again,
            they get {rate:N0} events per second.
            """
        );
    }
}
