using System.Diagnostics;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Cluster.Tests.History;
using Orleans.Raft.Storage.Backup;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Backups;

/// <summary>The tool moves a chain to its machine and back. <c>ORLEANS_RAFT_INCREMENTS</c> sets the chain's length.</summary>
[Trait("Pace", "Light")]
[Trait("Verdict", "Safety")]
public sealed class ChainTransferTests(ITestOutputHelper output) : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task An_interrupted_download_continues_and_its_chain_can_be_restored()
    {
        var (silos, laptop) = (Path.Combine(_directory.Path, "silos"), Path.Combine(_directory.Path, "laptop"));
        var (sink, settings) = (new RaftBackupDirectory(silos), RestorePoints.Schedule());
        await using (
            var old = new AdminScene(silos: 1, founders: 1, groups: 1, (orleans, _) =>
                orleans.With(settings).ConfigureRaftBackups(options => options.Directory = silos)
            )
        )
        {
            await old.StartAsync(0);
            await RestorePoints.NextAsync(sink);
            await old.Grains.GetGrain<IBasketGrain>("alice").AddAsync("tea");
            await RestorePoints.NextAsync(sink);
            await old.Silos.StopAsync(0);
            settings.Clear();
            await old.StartAsync(0);
            await DownloadAsync(old, await ExtendAsync(sink), silos, laptop);
        }

        await using var fresh = new AdminScene(silos: 1, founders: 1, groups: 2);
        await fresh.StartAsync(0);
        await TimeAsync(
            "restore",
            fresh.ExpectAsync($"restore --at now --from {laptop} --yes", 0, "restored: 0 reminders and 1 state")
        );
        Assert.Equal(1, await fresh.Grains.GetGrain<IBasketGrain>("alice").CountAsync());
    }

    // Repeats the increment with the state, which is quicker than waiting for more. Returns all links, the oldest first.
    private static async Task<List<RaftBackup>> ExtendAsync(RaftBackupDirectory sink)
    {
        var newest = await sink.FindBackupAtAsync(DateTimeOffset.MaxValue);
        var links = (await BackupChain.ReadAsync(sink, newest!.Name, null, null, default)).Links.Reverse().ToList();
        var model = links.Last(link => link.Parts.Any(part => part.Records > 0));
        while (links.Count <= HistoryScene.Setting("ORLEANS_RAFT_INCREMENTS", 20))
        {
            var time = links[^1].Time.AddTicks(1);
            var link = model with
            {
                Name = IncrementName.New(links[0].Name, links.Count, time),
                Id = Guid.NewGuid(),
                Time = time,
                Increment = ChainLink.Of(links[^1], 0, null!).Successor,
            };
            await BackupManifest.WriteAsync(sink, link, BackupManifest.Complete, default);
            foreach (var part in link.Parts)
            {
                File.Copy(
                    Path.Combine($"{sink}", model.Name, part.File),
                    Path.Combine($"{sink}", link.Name, part.File)
                );
            }

            links.Add(link);
        }

        return links;
    }

    private async Task DownloadAsync(AdminScene scene, List<RaftBackup> links, string silos, string laptop)
    {
        var download = $"backup download {links[0].Name} --to {laptop}";
        await scene.ExpectAsync($"backup download {RestorePoints.At(links[1])} --to {laptop}", 0, "New folders: 2.");

        // The source fails in the middle.
        File.Move(FileOf(silos, 10), FileOf(silos, 10, "away"));
        await scene.ExpectAsync(download, 1, "Run the command again");
        Assert.Equal(10, Directory.GetDirectories(laptop).Length);
        File.Move(FileOf(silos, 10, "away"), FileOf(silos, 10));

        // What a killed command leaves: a part that was cut, or a first file that was.
        File.Move(FileOf(laptop, 9, BackupManifest.Complete), FileOf(laptop, 9, BackupManifest.Incomplete));
        await File.WriteAllTextAsync(FileOf(laptop, 9), "");
        Directory.CreateDirectory(Path.Combine(laptop, links[10].Name));
        await File.WriteAllTextAsync(FileOf(laptop, 10, BackupManifest.Incomplete), "{\"format\"");
        await TimeAsync(
            "download",
            scene.ExpectAsync(download, 0, $"New folders: {Tool.NumericText.Of(links.Count - 9)}.")
        );
        await TimeAsync("repetition", scene.ExpectAsync(download, 0, "is copied and intact"));

        // A file that no download has written is never replaced.
        await File.AppendAllTextAsync(FileOf(laptop, 5), "?");
        await scene.ExpectAsync(download, 1, "Delete that folder");
        File.Delete(FileOf(laptop, 5, BackupManifest.Complete));
        await scene.ExpectAsync(download, 1, "exists already");
        Assert.EndsWith("?", await File.ReadAllTextAsync(FileOf(laptop, 5)), StringComparison.Ordinal);
        Directory.Delete(Path.Combine(laptop, links[5].Name), recursive: true);
        await scene.ExpectAsync(download, 0, "New folders: 1.");
        await TimeAsync(
            "verification",
            scene.ExpectAsync($"backup verify {laptop}/{links[0].Name}", 0, "increments until")
        );

        string FileOf(string place, int link, string? file = null) =>
            Path.Combine(place, links[link].Name, file ?? links[link].Parts[^1].File);
    }

    private async Task TimeAsync(string what, Task<ToolRun> running)
    {
        var watch = Stopwatch.StartNew();
        var run = await running;
        output.WriteLine($"{what}: {watch.Elapsed.TotalSeconds:f1} s; {run.Output}");
    }
}
