using System.Globalization;
using Orleans.Raft.Benchmarks;
using Orleans.Raft.Benchmarks.Charts;
using Orleans.Raft.Benchmarks.Network;
using Orleans.Raft.Benchmarks.Silos;

if (args is [SiloWorker.Command])
{
    SiloWorker.Run();
    return 0;
}

if (args is [HeadlineCharts.Command])
{
    HeadlineCharts.Write(Report.Page);
    return 0;
}

// dotnet run -c Release --project test/Orleans.Raft.Benchmarks -- NAME [--rounds N] [--seconds N] [--data DIR]
// [--rtt MS] [--write] --write puts the result into docs/benchmarks.md; without it the result is only printed.
var benchmarks = typeof(IBenchmark)
    .Assembly.GetTypes()
    .Where(type => type is { IsClass: true, IsAbstract: false } && type.IsAssignableTo(typeof(IBenchmark)))
    .Select(type => (IBenchmark)Activator.CreateInstance(type)!)
    .OrderBy(benchmark => benchmark.Name, StringComparer.Ordinal)
    .ToList();
var benchmark = benchmarks.FirstOrDefault(candidate => args.Length > 0 && candidate.Name == args[0]);
if (benchmark is null)
{
    Console.Error.WriteLine(args.Length == 0 ? "Which benchmark?" : $"There is no benchmark '{args[0]}'.");
    benchmarks.ForEach(candidate => Console.Error.WriteLine($"  {candidate.Name, -12} {candidate.Description}"));
    return 2;
}

if (args is [_, IBenchmark.ChildFlag])
{
    await benchmark.RunChildAsync();
    return 0;
}
#if DEBUG
Console.Error.WriteLine("This is a debug build: its figures mean nothing. Use -c Release.");
#endif

int? rounds = null;
double? seconds = null;

// Not the temporary folder: where that is memory, an fsync costs nothing.
var data = Path.Combine(Report.RepositoryRoot, "artifacts", $"bench-{Environment.ProcessId}");
var write = false;
double[]? roundTrips = [];
var rest = new List<string>();
for (var i = 1; i < args.Length; i++)
{
    switch (args[i])
    {
        case "--rounds":
            rounds = int.Parse(args[++i], CultureInfo.InvariantCulture);
            break;
        case "--seconds":
            seconds = double.Parse(args[++i], CultureInfo.InvariantCulture);
            break;
        case "--data":
            data = Path.Combine(args[++i], Path.GetFileName(data));
            break;
        case "--rtt":
            roundTrips = Links.Parse(args.ElementAtOrDefault(++i));
            break;
        case "--write":
            write = true;
            break;
        default:
            rest.Add(args[i]);
            break;
    }
}

if (roundTrips is null || roundTrips.Length > benchmark.MostRoundTrips)
{
    Console.Error.WriteLine(
        roundTrips is null ? "--rtt needs the milliseconds of a round trip, from 0 to 1000."
        : benchmark.MostRoundTrips == 0 ? $"The benchmark '{benchmark.Name}' has no links that --rtt could delay."
        : $"The benchmark '{benchmark.Name}' measures one round trip in a run. Give --rtt one number."
    );
    return 2;
}

var arguments = new BenchmarkArguments(rounds, seconds, data, rest);
var name = arguments.Option("--section") ?? benchmark.Name;
if (write && !Report.Has(name))
{
    Console.Error.WriteLine($"{Report.Page} has no section '{name}'. Add its two marks, or leave out --write.");
    return 2;
}

Directory.CreateDirectory(data);
try
{
    using var links = roundTrips.Length > 0 ? await Links.StartAsync(data, roundTrips) : null;
    var section = await benchmark.RunAsync(arguments);
    Console.WriteLine(section);
    if (write)
    {
        Report.Write(name, section);
    }
    return 0;
}
finally
{
    Directory.Delete(data, recursive: true);
}
