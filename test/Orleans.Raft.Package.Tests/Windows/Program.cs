using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft;
using Orleans.Storage;

// WindowsTests builds this program against the packages. Its arguments are six free ports.
const int States = 400;
const string Root = "données-数据";
Console.WriteLine($"Windows: {OperatingSystem.IsWindows()}");
var sink = new RaftBackupDirectory(Path.Combine(Root, "backups"));
using (var first = await StartAsync("s1", voter: "s1", port: 0, voterPort: 1))
{
    foreach (var key in Enumerable.Range(0, States))
    {
        await StorageOf(first).WriteStateAsync("blob", IdOf(key), new GrainState<byte[]>(ValueOf(key)));
    }

    var management = first.Services.GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);
    var added = await management.SplitGroupAsync("raft", 0);
    await UntilAsync(async () => (await management.GetGroupsAsync()).Any(one => one is { Index: 1, IsWhole: true }));
    Console.WriteLine($"Split into raft/{added}: {await CountIntactAsync(first)} intact");

    using var second = await StartAsync("s2", voter: "s1", port: 2, voterPort: 1);
    await UntilAsync(async () => (await management.GetSilosAsync()).Any(one => one is { Silo: "s2", IsHolder: true }));
    await management.AddReplicaAsync("raft", 0, "s2");
    await UntilAsync(async () => await management.GetGroupAsync("raft", 0) is { IsWhole: true, Replicas.Length: 2 });
    var sums = await management.GetChecksumsAsync("raft", 0);
    Console.WriteLine($"Equal replicas: {sums.Count(one => one.Sha256 is not null && one.Sha256 == sums[0].Sha256)}");

    // Only a snapshot that was loaded in bulk is in a table file this early.
    var tables = new DirectoryInfo(Path.Combine(Root, "s2", "state")).GetFiles("*.sst");
    Console.WriteLine($"Large table file: {tables.Any(one => one.Length > 1 << 20)}");

    await first.Services.GetRequiredService<IRaftBackups>().CreateAsync("b", sink);
    await Task.WhenAll(first.StopAsync(), second.StopAsync());
}

using (var restored = await StartAsync("s3", voter: "s3", port: 3, voterPort: 4))
{
    await restored.Services.GetRequiredService<IRaftBackups>().RestoreAsync("b", sink);
    await restored.StopAsync();
}

using var restarted = await StartAsync("s3", voter: "s3", port: 5, voterPort: 4);
Console.WriteLine($"Restored: {await CountIntactAsync(restarted)} intact");
await restarted.StopAsync();

async Task<IHost> StartAsync(string name, string voter, int port, int voterPort)
{
    // A new silo refuses to start beside the unused directory of another one.
    var folder = voter == "s1" ? Root : Path.Combine(Root, "restored");
    var builder = Host.CreateEmptyApplicationBuilder(new());
    builder.Logging.AddSimpleConsole(console => console.SingleLine = true);
    builder.Logging.SetMinimumLevel(LogLevel.Warning).AddFilter("Orleans.Raft", LogLevel.Information);
    builder.UseOrleans(silo =>
        silo.Configure<SiloOptions>(options => options.SiloName = name)
            .ConfigureEndpoints(IPAddress.Loopback, int.Parse(args[port]), gatewayPort: 0)
            .UseRaftClustering(clustering => clustering.Voters[voter] = $"127.0.0.1:{args[voterPort]}")
            .AddRaft(raft =>
            {
                (raft.DataDirectory, raft.HoldsReplicas) = (Path.Combine(folder, name), true);
                (raft.CompactionEntries, raft.CompactionTailEntries) = (100, 0);
            })
            .AddRaftGrainStorage("raft", storage => storage.Groups = 1)
    );
    var host = builder.Build();
    await host.StartAsync();
    return host;
}

static IGrainStorage StorageOf(IHost host) => host.Services.GetRequiredKeyedService<IGrainStorage>("raft");

static GrainId IdOf(int key) => GrainId.Create("blob", $"{key}");

static byte[] ValueOf(int key)
{
    var value = new byte[32 << 10];
    new Random(key).NextBytes(value);
    return value;
}

static async Task<int> CountIntactAsync(IHost host)
{
    var intact = 0;
    foreach (var key in Enumerable.Range(0, States))
    {
        var stored = new GrainState<byte[]>([]);
        await StorageOf(host).ReadStateAsync("blob", IdOf(key), stored);
        intact += stored.State.AsSpan().SequenceEqual(ValueOf(key)) ? 1 : 0;
    }

    return intact;
}

static async Task UntilAsync(Func<Task<bool>> isSo)
{
    using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
    using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
    while (!await isSo())
    {
        await pace.WaitForNextTickAsync(limit.Token);
    }
}
