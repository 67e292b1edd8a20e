using System.Diagnostics;
using Orleans.Raft.Benchmarks.Hosting;
using Orleans.Raft.Benchmarks.Silos;

namespace Orleans.Raft.Benchmarks.Scale;

/// <summary>The phases of <c>scale</c> on Raft, at one size.</summary>
/// <param name="cluster">The silos, not yet started.</param>
/// <param name="results">Where each phase reports.</param>
/// <param name="limit">How long a phase waits for replicas to catch up or to move.</param>
internal sealed class RaftPhases(FilledCluster cluster, SizeResults results, TimeSpan limit)
{
    private const int FirstReads = 2000;

    // Of processor time in one second.
    private const int IdleMilliseconds = 200;

    private SiloCluster Silos => cluster.Silos;

    public async Task StartAndFillAsync()
    {
        await cluster.StartAsync();
        await cluster.FillAsync((tenth, load) => AddSteady(SizeResults.Tenth(tenth), load));
    }

    public async Task MeasureAsync(string phase, Operation operation, TimeSpan length, bool isSkewed = false)
    {
        await cluster.WarmUpAsync();
        var order = cluster.OrderOf(operation, stream: (int)operation) with { IsSkewed = isSkewed };
        if (operation is Operation.Read)
        {
            // The warm-up has written, and reads would pay for its compactions. It has also not run the code of reads.
            await Silos.MeasureAsync(order with { Seed = -order.Seed }, length / 2);
            await WaitAsync(Stopwatch.StartNew(), IsIdleAsync);
        }

        AddSteady(phase, await Silos.MeasureAsync(order, length));

        async Task<bool> IsIdleAsync()
        {
            var before = await Silos.GetUsageAsync();
            await Pause.ForAsync(TimeSpan.FromSeconds(1));
            return (await Silos.GetUsageAsync()).ProcessorMilliseconds - before.ProcessorMilliseconds
                < IdleMilliseconds;
        }
    }

    /// <summary>Updates each state once, which takes the store through its compactions. Then writes the states on.</summary>
    public async Task OverwriteAsync(TimeSpan length)
    {
        await cluster.WarmUpAsync();
        var order = cluster.OrderOf(Operation.Rewrite, stream: 14);
        AddSteady(SizeResults.Steady, await Silos.MeasureAsync(order with { Calls = order.Keys }));
        AddSteady(SizeResults.Active, await Silos.MeasureAsync(order, length));
    }

    /// <summary>Stops the third silo under load, and starts it again after a time.</summary>
    public async Task AwayAsync(TimeSpan length)
    {
        await cluster.WarmUpAsync();
        var (silo, seconds) = (SiloCluster.First[^1], (double?)null);
        var load = await Silos.MeasureAsync(cluster.OrderOf(Operation.Update, 10), LeaveAsync, SiloCluster.First[..^1]);
        Add(SizeResults.Away, load, seconds, $"{silo} has caught up, with {load.Used.Snapshots} snapshots");

        async Task LeaveAsync()
        {
            await Silos.StopAsync(silo);
            Console.Error.WriteLine($"    {silo} has stopped");
            await Pause.ForAsync(length);
            var clock = Stopwatch.StartNew();
            await Silos.StartAsync(silo);
            Console.Error.WriteLine($"    {silo} has started");

            // Under load, some replica is often a little behind, so each group has to be whole only once.
            var whole = new HashSet<string>(StringComparer.Ordinal);
            seconds = await WaitAsync(clock, async () =>
            {
                var groups = await Silos.GetGroupsAsync();
                whole.UnionWith(groups.Where(static group => group.IsWhole).Select(static group => group.Name));
                return whole.Count == groups.Length;
            });
        }
    }

    /// <summary>Kills all silos under load, starts them, and waits for reads that reach all groups.</summary>
    public async Task RestartAsync()
    {
        var updates = Silos.RunAsync(cluster.OrderOf(Operation.Update, 11), SiloCluster.First);
        await Pause.ForAsync(TimeSpan.FromSeconds(3));
        await Silos.KillAsync();
        var clock = Stopwatch.StartNew();
        await updates.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await cluster.StartAsync();
        var started = clock.Elapsed.TotalSeconds;
        var load = await Silos.MeasureAsync(cluster.OrderOf(Operation.Read, 12) with { Calls = FirstReads });
        double? seconds = load.Tally.Done.Count == FirstReads ? clock.Elapsed.TotalSeconds : null;
        Add(
            SizeResults.Restart,
            load,
            seconds,
            $"the silos started in {started:0.0} s, {FirstReads:N0} reads are served"
        );
    }

    /// <summary>Adds two silos under load, and waits until they hold their share of the replicas.</summary>
    public async Task GrowAsync()
    {
        await cluster.WarmUpAsync();
        await Silos.StartAsync(SiloCluster.Spare);
        var (shares, seconds, shown) = (new List<int>(), (double?)null, "");
        var load = await Silos.MeasureAsync(cluster.OrderOf(Operation.Update, 13), async () =>
            seconds = await WaitAsync(Stopwatch.StartNew(), HasGrownAsync)
        );
        Add(SizeResults.Grow, load, seconds, $"the cluster has grown, with {load.Used.Snapshots} snapshots");

        async Task<bool> HasGrownAsync()
        {
            while (shares.Count < SiloCluster.Spare.Length)
            {
                shares.Add(await Silos.AddSiloAsync(SiloCluster.Spare[shares.Count]));
            }

            var groups = await Silos.GetGroupsAsync();
            var held = groups.SelectMany(static group => group.Silos).CountBy(static silo => silo).ToDictionary();
            var now = string.Join(", ", held.Select(static pair => $"{pair.Key} {pair.Value}").Order());
            if (now != shown)
            {
                Console.Error.WriteLine($"    replicas: {shown = now}");
            }

            // The second silo can take replicas that were first meant for the other one.
            return SiloCluster.Spare.All(silo => held.GetValueOrDefault(silo) >= shares.Min())
                && groups.All(static group => group.IsWhole && group.Silos.Length == SiloCluster.First.Length);
        }
    }

    private void AddSteady(string phase, Measurement load) =>
        results.Add(new PhaseResult(phase, load, cluster.GetDiskUse()));

    private void Add(string phase, Measurement load, double? seconds, string outcome)
    {
        results.Add(new PhaseResult(phase, load, cluster.GetDiskUse()) { Seconds = seconds });
        Console.Error.WriteLine(
            seconds is null ? $"    not reached: {outcome}" : $"    after {seconds:0.0} s, {outcome}"
        );
    }

    // Returns the clock's seconds when the condition holds, or null at the limit.
    private async Task<double?> WaitAsync(Stopwatch clock, Func<Task<bool>> condition)
    {
        while (clock.Elapsed < limit)
        {
            try
            {
                if (await condition())
                {
                    return clock.Elapsed.TotalSeconds;
                }
            }
            catch (InvalidOperationException exception)
            {
                Console.Error.WriteLine($"    {exception.Message}");
            }

            await Pause.ForAsync(TimeSpan.FromSeconds(1));
        }

        return null;
    }
}
