using BackingStorage;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Storage;
using Samples;
using StackExchange.Redis;

// Three silos apply their committed writes to another grain storage: to files, or with --redis to Orleans' Redis provider.
//   dotnet run --project samples/BackingStorage [-- --redis 127.0.0.1:6379 --data backing-data --port 12811]
var flags = new ConfigurationBuilder().AddCommandLine(args).Build();
await using var redis = flags["redis"] is { } address ? await ConnectionMultiplexer.ConnectAsync(address) : null;

// The silos' data and the rows belong together, so each kind of store gets a cluster of its own.
var data = Path.GetFullPath(Path.Combine(flags["data"] ?? "backing-data", redis is null ? "files" : "redis"));
var folder = Path.Combine(data, "rows");
var files = redis is null ? new FileStorage(Directory.CreateDirectory(folder).FullName) : null;

await using var silos = new ThreeSilos(data, flags.GetValue("port", 12811), silo =>
{
    if (files is not null)
    {
        silo.Services.AddKeyedSingleton<IGrainStorage>("rows", files);
    }
    else
    {
        silo.AddRedisGrainStorage("rows", rows =>
            rows.ConfigurationOptions = ConfigurationOptions.Parse(flags["redis"]!)
        );
    }

    silo.AddRaftGrainStorageAsDefault(raft =>
    {
        raft.BackingStorageName = "rows";
        raft.Groups = 1;
    });
});
Console.WriteLine($"Starting {string.Join(", ", ThreeSilos.Names)}; rows in {flags["redis"] ?? folder}.");
await silos.StartAsync();

var grains = silos[0].GetRequiredService<IGrainFactory>();
var alice = await WriteAsync("alice", "Buy tea.");
await WriteAsync("bob", "Call Alice.");

await Task.WhenAll(alice[0].DeleteAsync(), alice[1].DeleteAsync());
Console.WriteLine("Two of the three rows of alice are deleted.");
Console.WriteLine($"alice still reads: {await grains.GetGrain<INote>("alice").ReadAsync()}");

async Task<Row[]> WriteAsync(string name, string text)
{
    var note = grains.GetGrain<INote>(name);
    var version = await note.WriteAsync(text);

    // The write is on a majority's disks now. Each replica applies it to the other store at its own pace.
    using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
    Row[] rows;
    do
    {
        await Task.Delay(TimeSpan.FromMilliseconds(50), limit.Token);
        var all = await (redis is null ? Rows.InFilesAsync(folder) : Rows.InRedisAsync(redis));
        rows = [.. all.Where(row => row.Grain == note.GetGrainId().ToString() && row.Version == version)];
    } while (rows.Length < ThreeSilos.Names.Length);

    Console.WriteLine($"{name} wrote \"{text}\" with the ETag {version}. Each replica has a row for it:");
    Array.ForEach(rows, row => Console.WriteLine($"  {row.Key}"));
    return rows;
}
