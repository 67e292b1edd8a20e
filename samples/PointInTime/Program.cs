using System.Security.Cryptography;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft;
using PointInTime;
using Samples;

// Three silos take encrypted backups with increments. A bug ruins a price, and then the cluster is lost. A new cluster is
// restored to the time before the bug.
//   dotnet run --project samples/PointInTime [-- DATA [FIRST-PORT]]
var data = Path.Combine(args.Length > 0 ? args[0] : "point-in-time-data", $"run-{Guid.NewGuid():N}");
var port = args.Length > 1 ? int.Parse(args[1]) : 13911;

// In production, the backups are in an object store, and the key comes from a store of secrets.
var backups = new RaftBackupDirectory(Path.Combine(data, "backups"));
var key = Convert.ToBase64String(RandomNumberGenerator.GetBytes(32));
using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(2));

DateTimeOffset beforeBug;
await using (var silos = Cluster("old", waitsForRestore: false))
{
    Console.WriteLine($"Starting {string.Join(", ", ThreeSilos.Names)}; backups in {backups}.");
    await silos.StartAsync();
    await SetPriceAsync(silos, 100);
    await SetPriceAsync(silos, 120);
    beforeBug = TimeProvider.System.GetUtcNow();
    await SetPriceAsync(silos, 0);
}

Directory.Delete(Path.Combine(data, "old"), recursive: true);
Console.WriteLine("The silos and their data directories are gone.");

await using (var silos = Cluster("new", waitsForRestore: true))
{
    await silos.StartAsync();
    var restorePoint = await backups.FindBackupAtAsync(beforeBug, cancellationToken: limit.Token);
    Console.WriteLine(
        $"The newest restore point up to {beforeBug:O} is {restorePoint!.Name}, as of {restorePoint.Time:O}."
    );
    await silos[0].GetRequiredService<IRaftBackups>().RestoreAsync(restorePoint.Name, cancellationToken: limit.Token);
    Console.WriteLine($"After the restore, the price is {await PriceOfTea(silos).GetAsync()}.");
}

ThreeSilos Cluster(string folder, bool waitsForRestore) =>
    new(Path.Combine(data, folder), port, silo => silo.AddRaftGrainStorageAsDefault()
            .ConfigureRaftBackups(options =>
            {
                options.Directory = $"{backups}";
                options.Interval = TimeSpan.FromDays(1);
                options.IncrementInterval = TimeSpan.FromSeconds(1); // Usually a minute or more.
                options.Keys["first"] = key;
                options.EncryptWith = "first";
                options.WaitForRestore = waitsForRestore;
            }));

// Waits for the next restore point, because the moments between two restore points cannot be restored.
async Task SetPriceAsync(ThreeSilos silos, int cents)
{
    await PriceOfTea(silos).SetAsync(cents);
    var written = TimeProvider.System.GetUtcNow();
    using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(250));
    while (await timer.WaitForNextTickAsync(limit.Token))
    {
        var newest = await backups.FindBackupAtAsync(TimeProvider.System.GetUtcNow(), cancellationToken: limit.Token);
        if (newest?.Time > written)
        {
            Console.WriteLine($"The price is {cents} in {newest.Name}.");
            return;
        }
    }
}

static IPrice PriceOfTea(ThreeSilos silos) => silos[0].GetRequiredService<IGrainFactory>().GetGrain<IPrice>("tea");
