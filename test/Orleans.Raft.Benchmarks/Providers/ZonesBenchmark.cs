using System.Text;
using Orleans.Raft.Benchmarks.Network;

namespace Orleans.Raft.Benchmarks.Providers;

/// <summary>The replicated stores of <see cref="ProvidersBenchmark"/>, while the links' round trip changes.</summary>
internal sealed class ZonesBenchmark : IBenchmark
{
    private const string Peer = "etcd";

    public string Name => "zones";

    public int MostRoundTrips => int.MaxValue;

    public string Description =>
        "Raft, etcd and PostgreSQL with a standby at several round trips: --rtt 0,1,2 [the options of providers]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        if (Links.RoundTrips.Length == 0)
        {
            throw new ArgumentException("Which round trips? For instance: zones --rtt 0,1,2");
        }

        // The first mention of an option counts.
        string[] options =
        [
            .. arguments.Rest,
            "--only",
            "raft,raft-placed,postgresql-standby,etcd",
            "--callers",
            "1,256",
        ];
        var results = await ProvidersBenchmark.MeasureAsync(arguments with { Rest = options });
        var text = new StringBuilder(
            $"""
            ## Three zones

            A proxy gives every link the same round trip: between the silos, from the silos to the other stores, and between
            those stores' members.
            {results.Method}

            A single caller's cells show the mean latency in milliseconds, and the others show the calls per second.
            The ratio to `{Peer}` is in parentheses.


            """
        );
        foreach (var table in results.Loads.GroupBy(static load => load.IsRead))
        {
            var rows = table.OrderBy(static load => load.Callers).GroupBy(static load => load.Store).ToArray();
            var heads = rows[0]
                .Select(static load =>
                    $"{Comparison.Describe(load.Callers)}, {load.RoundTrip ?? Links.RoundTrips[0]} ms"
                );
            text.AppendLine($"| {(table.Key ? "Reads" : "Writes")} | {string.Join(" | ", heads)} |");
            text.AppendLine($"| --- |{string.Concat(heads.Select(static _ => " ---: |"))}");
            foreach (var row in rows)
            {
                text.AppendLine($"| {row.Key.Name} | {string.Join(" | ", row.Select(Cell))} |");
            }

            text.AppendLine();
        }

        return $"{text}{results.Footer}";

        string Cell(Load load) =>
            load.Callers == 1
                ? results.Cell(load, static sample => 1000 / sample.PerSecond, "0.00", Peer)
                : results.Cell(load, static sample => sample.PerSecond, "N0", Peer);
    }
}
