using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Benchmarks.Provider;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Raft.Hosting;
using Orleans.Runtime;
using Orleans.Storage;

namespace Orleans.Raft.Benchmarks.Volume;

/// <summary>A large group gets a new replica while grains write.</summary>
internal sealed class SnapshotBenchmark : IBenchmark
{
    private const string Bulk = "bulk";
    private const int StateBytes = 16 << 10;
    private const int States = (1 << 30) / StateBytes;
    private const int Writers = 64;

    public string Name => "snapshot";

    public string Description => "1 GiB of state to an empty replica, and the latency of writes meanwhile";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        await using var cluster = await BenchmarkCluster.StartAsync(
            arguments.DataDirectory,
            16,
            inMemory: false,
            // The autopilot would split a lone group of this size.
            silo =>
                silo.AddRaft(raft => raft.Autopilot = RaftAutopilotMode.Advise)
                    .AddRaftGrainStorage(Bulk, options => (options.Groups, options.ReplicationFactor) = (1, 2))
        );
        var services = cluster.Hosts[0].Services;
        Console.Error.WriteLine("Writing 1 GiB.");
        await FillAsync(services.GetRequiredKeyedService<IGrainStorage>(Bulk));

        Console.Error.WriteLine("Measuring writes without a snapshot.");
        var load = new Load(new GrainStore("raft", "", "raft-state", cluster.Grains), IsRead: false, Writers);
        await load.MeasureAsync(TimeSpan.FromSeconds(arguments.Number("--warm-up", 20)));
        var before = await load.MeasureAsync(TimeSpan.FromSeconds(arguments.Seconds ?? 10));

        Console.Error.WriteLine("Adding a replica.");
        var group = services.GetRequiredService<IRaftGroupFactory>().GetGroup(Bulk, 0);
        var empty = FindEmptySilo(cluster, group.Id);
        var added = AddAsync(group, empty);
        var during = await load.MeasureAsync(() => added.IsCompleted);
        var rate = await added;

        Console.Error.WriteLine("Adding it again, without callers.");
        await group.RemoveReplicaAsync(empty, null, CancellationToken.None);
        var idleRate = await AddAsync(group, empty);
        return string.Create(
            CultureInfo.InvariantCulture,
            $"""
            ## A snapshot under load

            A group with 1 GiB of random states of {StateBytes
                >> 10} KiB gets a new replica at {rate:N0} MB/s, from the request until
            it votes, while {Writers} callers write to other groups of the same silos.
            Without them, it is {idleRate:N0} MB/s.

            | | writes/s | p50 ms | p99 ms |
            | --- | ---: | ---: | ---: |
            | before | {before.PerSecond:N0} | {before.P50:0.0} | {before.P99:0.0} |
            | meanwhile | {during.PerSecond:N0} | {during.P50:0.0} | {during.P99:0.0} |

            {Report.Machine()}
            """
        );
    }

    // Returns the megabytes per second.
    private static async Task<double> AddAsync(IRaftGroup group, string silo)
    {
        var began = Stopwatch.GetTimestamp();
        var (used, paused) = (Environment.CpuUsage.TotalTime, GC.GetTotalPauseDuration());
        await group.AddReplicaAsync(silo, null, CancellationToken.None);
        var took = Stopwatch.GetElapsedTime(began).TotalSeconds;
        Console.Error.WriteLine(
            $"    {took:N1} s, processor {(Environment.CpuUsage.TotalTime - used).TotalSeconds:N1} s, "
                + $"collections {(GC.GetTotalPauseDuration() - paused).TotalSeconds:N1} s"
        );
        return (double)States * StateBytes / 1e6 / took;
    }

    private static Task FillAsync(IGrainStorage storage) =>
        Parallel.ForAsync(0, States, new ParallelOptions { MaxDegreeOfParallelism = Writers }, async (key, _) =>
            await storage.WriteStateAsync(
                "state",
                GrainId.Create(Bulk, $"{key}"),
                new GrainState<BenchmarkState>(new() { Payload = RandomNumberGenerator.GetBytes(StateBytes) })
            )
        );

    private static string FindEmptySilo(BenchmarkCluster cluster, RaftGroupId id)
    {
        var hosts = cluster.Hosts.Select(host => host.Services.GetRequiredService<LocalRaft>()).ToArray();
        return hosts.Any(host => host.Opened.Groups.TryFind(id, out var group) && group.Log?.Reader.FirstIndex <= 2)
            ? throw new InvalidOperationException($"A log of {id} is not cut yet: the replica would need no snapshot.")
            : hosts.Single(host => host.Opened.Groups.ReplicaOf(id) is null).Silo;
    }
}
