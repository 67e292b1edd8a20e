using System.Net;
using ClusteringSilo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Storage;
using static ReleaseSilo.GoldenSilos;

namespace ReleaseSilo;

/// <summary>
/// Writes golden data of two clusters, each with one silo and the provider <c>raft</c>.
/// <para>
/// In <c>states</c>, the large state of the grain <c>base</c> has only a base. That of <c>saved</c> has a patch from
/// before a restart, that of <c>logged</c> a later patch over an earlier base, and that of <c>rebased</c> a patch over
/// its second base. The states of <c>purged</c> are cleared and purged, and that of <c>cleared</c> waits for its purge.
/// The cluster in <c>restoring</c> is killed while it restores the backup <c>all</c> of the first.
/// </para>
/// <para>
/// A line of <c>expected.tsv</c> has a state's key, an ETag, a text and how often the text is repeated. The lines of a
/// cleared state are those of its last content and of its clear.
/// </para>
/// </summary>
internal sealed class GoldenPatches(string directory)
{
    // A restore has up to eight megabytes under way, so it needs more than that to leave some states unwritten.
    private const int BulkStates = 48;
    private const int BulkRepeats = 32 << 10;

    private static readonly string[] Purged = ["purged/s", "purged/large"];

    // Not the seed of the states' filling, which would make each text a copy of a part of its base.
    private readonly Random _random = new(2);
    private readonly SortedDictionary<string, string> _expected = new(StringComparer.Ordinal);

    public async Task WriteAsync()
    {
        using var counting = LargeStates.CountPatches();
        using (var first = await StartAsync("states", TimeSpan.FromSeconds(1)))
        {
            await WriteEarlierAsync(StorageOf(first));
            await first.StopAsync();
        }

        var states = await StartAsync("states", TimeSpan.FromDays(1));
        await WriteLaterAsync(StorageOf(states));
        var sink = new RaftBackupDirectory(Path.Combine(directory, "backups"));
        await states.Services.GetRequiredService<IRaftBackups>().CreateAsync("all", sink);

        var restoring = await StartAsync("restoring", TimeSpan.FromDays(1));
        var cut = new Cut();
        var restore = restoring.Services.GetRequiredService<IRaftBackups>().RestoreAsync("all", sink, null, cut);
        await await Task.WhenAny(restore, cut.Reached.Task);
        await EndAsync(directory, _expected.Values);
    }

    private static IGrainStorage StorageOf(IHost host) => host.Services.GetRequiredKeyedService<IGrainStorage>("raft");

    private static async Task<ProviderAnswer> CallAsync(
        IGrainStorage storage,
        string verb,
        string key,
        string? etag = null,
        string? text = null
    ) =>
        await StorageCaller.DoAsync(storage, verb, key, etag, text) is var answer && answer.Outcome == "done"
            ? answer
            : throw new InvalidOperationException($"{verb} {key}: {answer.Outcome}");

    private async Task WriteEarlierAsync(IGrainStorage storage)
    {
        foreach (var grain in "base saved logged rebased purged".Split(' '))
        {
            await EditAsync(storage, grain, isPatch: false);
        }

        await EditAsync(storage, "saved", isPatch: true);
        await EditAsync(storage, "logged", isPatch: true);
        await EditAsync(storage, "purged", isPatch: true);
        await PutAsync(storage, "purged/s", "content");
        foreach (var key in Purged)
        {
            await ClearAsync(storage, key);
            await UntilAsync(async () => (await CallAsync(storage, "read", key)).ETag is null);
        }

        for (var number = 0; number < BulkStates; number++)
        {
            await PutAsync(storage, $"bulk{number}/bulk", $"{number:D8}", BulkRepeats);
        }
    }

    private async Task WriteLaterAsync(IGrainStorage storage)
    {
        await EditAsync(storage, "logged", isPatch: true);
        await UntilAsync(async () => !await TryPatchAsync(storage, "rebased"));
        await EditAsync(storage, "rebased", isPatch: true);
        await PutAsync(storage, "cleared/s", "content");
        await ClearAsync(storage, "cleared/s");
    }

    private async Task EditAsync(IGrainStorage storage, string grain, bool isPatch)
    {
        if (await TryPatchAsync(storage, grain) != isPatch)
        {
            throw new InvalidOperationException($"The write of {grain} should be a {(isPatch ? "patch" : "base")}.");
        }
    }

    // Each text is new and can't be compressed below 500 bytes, so the size of a later patch shows what the base lacks.
    private async Task<bool> TryPatchAsync(IGrainStorage storage, string grain)
    {
        var before = LargeStates.Patches;
        await PutAsync(storage, $"{grain}/large", _random.GetHexString(1000));
        return LargeStates.Patches > before;
    }

    private async Task PutAsync(IGrainStorage storage, string key, string text, int repeats = 1)
    {
        var read = await CallAsync(storage, "read", key);
        var written = await CallAsync(
            storage,
            "write",
            key,
            read.ETag,
            string.Concat(Enumerable.Repeat(text, repeats))
        );
        _expected[key] = $"{key}\t{written.ETag}\t{text}\t{repeats}";
    }

    private async Task ClearAsync(IGrainStorage storage, string key)
    {
        var cleared = await CallAsync(storage, "clear", key, (await CallAsync(storage, "read", key)).ETag);
        _expected[key] += $"\n{key}\t{cleared.ETag}\t\t0";
    }

    private async Task<IHost> StartAsync(string cluster, TimeSpan retention)
    {
        var ports = LoopbackPorts.Take(2);
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.UseOrleans(orleans =>
            orleans
                .Configure<SiloOptions>(static options => options.SiloName = "s1")
                .Configure<ClusterOptions>(options => (options.ClusterId, options.ServiceId) = (cluster, "release"))
                .Configure<RaftEngineOptions>(static engine => engine.SegmentBytes = 256 << 10)
                .ConfigureEndpoints(IPAddress.Loopback, ports[0], gatewayPort: 0)
                .UseRaftClustering(clustering => clustering.Voters["s1"] = $"127.0.0.1:{ports[1]}")
                .AddRaft(raft =>
                {
                    raft.DataDirectory = Path.Combine(directory, cluster);
                    (raft.CompactionEntries, raft.CompactionTailEntries) = (20, 0);
                })
                .AddRaftGrainStorage("raft", (RaftGrainStorageOptions options) =>
                    (options.Groups, options.ClearedStateRetention) = (2, retention)
                )
        );
        var host = builder.Build();
        await host.StartAsync();
        await FoundedAsync(host.Services);
        return host;
    }

    // Blocks the restore for good at its first report of written states, which follows its first checkpoint.
    private sealed class Cut : IProgress<RaftBackupProgress>
    {
        public TaskCompletionSource Reached { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public void Report(RaftBackupProgress value)
        {
            if (value.Done > 0 && value.Message.StartsWith("Restoring the", StringComparison.Ordinal))
            {
                Reached.SetResult();
                using var never = new ManualResetEventSlim();
                never.Wait();
            }
        }
    }
}
