using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft;
using Orleans.Storage;

namespace ClusteringSilo;

/// <summary>
/// Writes what a release leaves in the data directories of three silos: <c>golden DIRECTORY</c>. They are the voters of
/// the membership table and hold states, some changed and some cleared; groups have moved to a fourth silo and back,
/// and that silo was removed. <c>expected.tsv</c> says what is in them.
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

    internal static async Task RunAsync(string directory)
    {
        var voters = FreeVoters();
        var hosts = Names.Select(name => Build(name, directory, voters)).ToList();
        await Task.WhenAll(hosts.Select(static host => host.StartAsync()));
        var states = new SortedDictionary<string, ProviderAnswer>(StringComparer.Ordinal);
        await ChangeAsync(0, 24, "first");

        var guest = Build("s4", directory, voters);
        await guest.StartAsync();
        await WaitAsync(async () => await Management(hosts[0]).AddSiloAsync("s4") >= 0);
        await WaitUntilWholeAsync(hosts[0]);
        await ChangeAsync(12, 36, "second");
        await WaitAsync(async () => await Management(hosts[0]).RemoveSiloAsync("s4") >= 0);
        await WaitAsync(async () =>
            (await Management(hosts[0]).GetSilosAsync()).Any(static silo => silo is { Silo: "s4", Replicas: 0 })
        );
        await WaitUntilWholeAsync(hosts[0]);
        await guest.StopAsync();
        await ChangeAsync(30, 48, "third");

        await Task.WhenAll(hosts.Select(static host => host.StopAsync()));
        Directory.Delete(Path.Combine(directory, "s4"), recursive: true);
        await File.WriteAllLinesAsync(
            Path.Combine(directory, List),
            states.Select(static state => $"{state.Key}\t{state.Value.Text ?? "-"}\t{state.Value.ETag ?? "-"}")
        );

        async Task ChangeAsync(int first, int end, string text)
        {
            for (var number = first; number < end; number++)
            {
                foreach (var provider in Providers)
                {
                    var storage = hosts[number % 3].Services.GetRequiredKeyedService<IGrainStorage>(provider);
                    var name = $"{provider}\tk{number:00}";
                    var etag = states.GetValueOrDefault(name).ETag;
                    var done = await StorageCaller.DoAsync(storage, "write", $"k{number:00}", etag, $"{text} {number}");
                    states[name] =
                        number % 5 == 0
                            ? await StorageCaller.DoAsync(storage, "clear", $"k{number:00}", done.ETag, null)
                            : done;
                    if (states[name].Outcome != "done")
                    {
                        throw new InvalidOperationException($"{name}: {states[name]}");
                    }
                }
            }
        }
    }

    private static IRaftManagementGrain Management(IHost host) =>
        host.Services.GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);

    // Errors of a cluster in change are answers, too.
    private static async Task WaitAsync(Func<Task<bool>> condition)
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
