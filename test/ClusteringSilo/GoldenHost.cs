using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft;

namespace ClusteringSilo;

/// <summary>
/// The silos that open golden data: three voters with two providers, small segments and early compaction.
/// <see cref="GoldenCluster"/> writes such data.
/// </summary>
public static class GoldenHost
{
    /// <summary>Provider, key, text and ETag of each state; a dash is nothing.</summary>
    public const string List = "expected.tsv";

    /// <summary>A provider that keeps a record of what was cleared, and one that doesn't.</summary>
    public static readonly string[] Providers = ["keeping", "deleting"];

    public static readonly string[] Names = ["s1", "s2", "s3"];

    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(3);

    /// <summary>A silo over its directory in this one.</summary>
    public static IHost Build(
        string name,
        string directory,
        IReadOnlyDictionary<string, string> voters,
        Action<ISiloBuilder>? also = null
    )
    {
        var ports = LoopbackPorts.Take(2);
        var silo = new SiloArguments(name, ports[0], ports[1], Path.Combine(directory, name), voters);
        return SiloHost.Build(
            silo,
            static logging => logging.SetMinimumLevel(LogLevel.None),
            also: orleans =>
            {
                orleans.Configure<RaftEngineOptions>(static engine => engine.SegmentBytes = 64 << 10);
                orleans.AddRaft(raft =>
                {
                    (raft.InitialSilos, raft.DataDirectory) = (Names, Path.Combine(silo.Data, "raft"));
                    (raft.CompactionEntries, raft.CompactionTailEntries) = (50, 5);
                });
                orleans.AddRaftGrainStorage(Providers[0], static options => options.Groups = 3);
                orleans.AddRaftGrainStorage(Providers[1], static options =>
                    (options.Groups, options.DeleteStateOnClear) = (2, true)
                );
                also?.Invoke(orleans);
            }
        );
    }

    /// <summary>Addresses for voters.</summary>
    public static IReadOnlyDictionary<string, string> FreeVoters() =>
        Names
            .Zip(LoopbackPorts.Take(Names.Length))
            .ToDictionary(pair => pair.First, pair => $"127.0.0.1:{pair.Second}");

    /// <summary>Waits until each group has three replicas that work and have all there is.</summary>
    public static Task WaitUntilWholeAsync(IHost host) =>
        WaitAsync(async () =>
            (await Management(host).GetGroupsAsync()).All(static group =>
                group.IsWhole && group.Replicas.Length == 3 && group.Replicas.All(static replica => replica.Lag == 0)
            )
        );

    private static IRaftManagementGrain Management(IHost host) =>
        host.Services.GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);

    /// <summary>Waits for a condition. Errors of a cluster in change are answers, too.</summary>
    internal static async Task WaitAsync(Func<Task<bool>> condition)
    {
        using var limit = new CancellationTokenSource(Limit);
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        while (true)
        {
            try
            {
                if (await condition())
                {
                    return;
                }
            }
            catch (RaftException) when (!limit.IsCancellationRequested)
            {
                // Asked again.
            }

            await timer.WaitForNextTickAsync(limit.Token);
        }
    }
}
