using Orleans.Raft.Benchmarks.Providers;
using Orleans.Raft.Benchmarks.Silos;

namespace Orleans.Raft.Benchmarks.Hosting;

/// <summary>
/// What a start costs, and how soon new silos reach their full rate. The silos inherit the environment, so the runtime's
/// settings can be tried with it.
/// </summary>
internal sealed class StartBenchmark : IBenchmark
{
    private const int Callers = 64;
    private const int Compared = 3;

    private static readonly TimeSpan Step = TimeSpan.FromSeconds(5);

    public string Name => "start";

    public string Description => "The first write and the first minute of new silos [--seconds 60] [--processes]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var hasProcesses = arguments.Rest.Contains("--processes");
        var steps = Math.Max(Compared, (int)((arguments.Seconds ?? 60) / Step.TotalSeconds));
        var (plain, _) = await MeasureAsync(new StorageSettings(StorageKind.Memory, "memory"), 0);
        var (own, rates) = await MeasureAsync(new StorageSettings(StorageKind.Raft, "raft", "16"), steps);
        var all = string.Join("; ", rates.Select(static rate => $"{rate:N0}"));
        var ratio = rates[..Compared].Average() / rates[^Compared..].Average();
        return $"""
            Three new silos use {own / 1000:0.0} s of processor time until their first write, and {plain / 1000:0.0} s
            with memory storage, a ratio of {own / plain:0.00}. {SiloCluster.Describe(hasProcesses)}
            Then {Callers} callers write, and steps of {Step.TotalSeconds} s reach {all} writes per second.
            The first {Compared} steps have {ratio:0.00} times the rate of the last {Compared}.

            {Report.Machine()}
            """;

        async Task<(double Milliseconds, List<double> Rates)> MeasureAsync(StorageSettings storage, int count)
        {
            var directory = Path.Combine(arguments.DataDirectory, storage.Name);
            await using var silos = new SiloCluster(directory, hasProcesses, [storage])
            {
                IsPlain = storage.Kind is StorageKind.Memory,
            };
            await silos.StartAsync(SiloCluster.First);
            var store = new ProcessStore(storage.Name, "", $"{storage.Name}-state", silos);
            await store.WriteAsync(keys: SiloCluster.First.Length, Callers);
            var (used, measured) = (await silos.GetUsageAsync(), new List<double>());
            while (measured.Count < count)
            {
                var sample = await store.MeasureAsync(isRead: false, Callers, Step);
                Console.Error.WriteLine($"step {measured.Count + 1}: {sample}");
                measured.Add(sample.PerSecond);
            }

            return (used.ProcessorMilliseconds, measured);
        }
    }
}
