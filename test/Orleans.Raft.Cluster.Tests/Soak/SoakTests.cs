using System.Diagnostics;
using Orleans.Raft.Cluster.Tests.History;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Soak;

/// <summary>
/// Silo processes join, die, lose their disks and are cut off while clients write, and nobody operates the cluster. It
/// must return to full strength after each fault, and the clients' histories must be linearizable. By default there is
/// one fault of each main kind. <c>test/soak</c> runs it for longer.
/// </summary>
[Trait("Suite", "Nightly")]
public sealed class SoakTests(ITestOutputHelper output)
{
    // Receives the progress while the test runs, and the silos' logs at its end.
    private readonly string? _folder = Environment.GetEnvironmentVariable("ORLEANS_RAFT_SOAK_FOLDER");
    private readonly Stopwatch _watch = Stopwatch.StartNew();

    [Fact]
    public async Task A_cluster_without_an_operator_returns_to_full_strength_after_each_fault_and_loses_no_write()
    {
        var seed = HistoryScene.Setting("ORLEANS_RAFT_CHAOS_SEED", Random.Shared.Next());
        Say($"seed {seed}");
        await using var cluster = new SoakScene(Say);
        try
        {
            await RunAsync(cluster, seed);
        }
        catch when (_folder is null)
        {
            output.WriteLine(string.Join('\n', cluster.All.Select(static silo => silo.Process.Output)));
            throw;
        }
        finally
        {
            foreach (var silo in _folder is null ? [] : cluster.All)
            {
                await File.WriteAllTextAsync(Path.Combine(_folder!, $"{silo.Name}.log"), silo.Process.Output);
            }
        }
    }

    // Every key is read once more, so that the loss of its last acknowledged write shows.
    private static async Task ReadAllAsync(
        SoakScene cluster,
        HistoryLog log,
        IHistoryClient states,
        IHistoryClient reminders
    )
    {
        foreach (var key in log.Keys.ToList())
        {
            var client = ReminderClient.Owns(key) ? reminders : states;
            await cluster.UntilAsync(async () => await client.ReadAsync(key, cluster) ? null : $"{key} can't be read");
        }
    }

    private async Task RunAsync(SoakScene cluster, int seed)
    {
        Array.ForEach(SoakScene.Candidates, _ => cluster.Add());
        await cluster.UntilStrongAsync();
        Say("the cluster has started");
        var log = new HistoryLog();
        IHistoryClient[] clients =
        [
            new ProviderClient("c0", seed, [cluster], log),
            new ProviderClient("c1", seed + 1, [cluster], log),
            new ProviderClient("c2", seed + 2, [cluster], log),
            new ReminderClient(3, seed + 3, [cluster], log),
        ];
        using var stop = new CancellationTokenSource();
        var running = clients.Select(client => client.RunAsync(stop.Token)).ToArray();
        try
        {
            await HarmAsync(cluster, new SoakFaults(cluster, new Random(seed), Say), log);
        }
        finally
        {
            await stop.CancelAsync();
        }

        await Task.WhenAll(running);
        await ReadAllAsync(cluster, log, states: clients[0], reminders: clients[^1]);
        await cluster.UntilAsync(() => cluster.WhyNotAsync("equal"));
        await cluster.UntilStrongAsync();
        Say($"{log}");
        log.AssertLinearizable(output, seed);
        Say("every group is at full strength, its replicas agree, and all histories are linearizable");
    }

    private async Task HarmAsync(SoakScene cluster, SoakFaults faults, HistoryLog log)
    {
        var length = TimeSpan.FromMinutes(HistoryScene.Setting("ORLEANS_RAFT_SOAK_MINUTES", 0));
        var isSlice = length == TimeSpan.Zero;
        var all = isSlice
            ? faults.Slice
            : Enumerable
                .InfiniteSequence(0, 1)
                .SelectMany(_ => faults.NextRound())
                .TakeWhile(_ => log.Now < length.TotalMicroseconds);
        foreach (var fault in all)
        {
            var (began, failed) = (_watch.Elapsed, cluster.FailedCalls);
            await fault();
            if (!isSlice)
            {
                await faults.DisturbAsync();
            }

            await cluster.UntilStrongAsync();
            Say(
                $"  full strength after {(_watch.Elapsed - began).TotalSeconds:f0} s; {cluster.FailedCalls - failed} calls failed"
            );
        }
    }

    private void Say(string text)
    {
        var line = $"{TimeProvider.System.GetLocalNow():HH:mm:ss} {text}";
        output.WriteLine(line);
        if (_folder is not null)
        {
            File.AppendAllLines(Path.Combine(_folder, "progress.log"), [line]);
        }
    }
}
