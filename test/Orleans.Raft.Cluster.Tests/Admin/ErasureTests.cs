using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Tool;
using Orleans.Runtime;
using Orleans.Streams;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>Erases grains of silos on disk, and searches every byte of their files.</summary>
[Trait("Verdict", "Safety")]
[Trait("Pace", "Light")]
public sealed class ErasureTests : IDisposable
{
    private static readonly RaftIndexBuilder<Basket> Baskets = RaftIndex.For<Basket>(
        GrainType.Create("basket"),
        "contents"
    );
    private static readonly RaftIndex<Basket> ByItem = Baskets
        .OnEach("by-item", static basket => basket.Items)
        .Unique();

    private readonly TemporaryDirectory _directory = new();
    private readonly string _secret = NewMarker();
    private readonly string _other = NewMarker();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_tenant_leaves_all_files_once_the_last_silo_is_back_and_stays_out()
    {
        await using var scene = new AdminScene(silos: 3, founders: 3, groups: 2, (orleans, silo) =>
        {
            orleans.ConfigureRaftBackups(options => options.Directory = Path.Combine(_directory.Path, $"s{silo}"));
            orleans.AddRaftStreams("events", static streams => streams.Groups = 1);
            orleans.Services.Configure<RaftGrainStorageOptions>("shop", static storage =>
            {
                storage.ChangeFeedProvider = "events";
                storage.Indexes.Add(ByItem);
            });
        });
        await scene.StartAsync(0, 1, 2);
        await scene.Silos.BecomeWholeAsync("orleans-streams-events");
        var basket = scene.Grains.GetGrain<IBasketGrain>("tenant-7/alice");
        await basket.AddAsync(_secret);
        await scene.Grains.GetGrain<IBasketGrain>("tenant-7/bob").AddAsync($"{_secret}!");
        await scene.Grains.GetGrain<IBasketGrain>("tenant-70/eve").AddAsync(_other);
        await scene
            .Silos[0]
            .GetRequiredService<IReminderTable>()
            .UpsertRow(
                new()
                {
                    GrainId = basket.GetGrainId(),
                    ReminderName = _secret,
                    StartAt = new DateTime(2100, 1, 1, 0, 0, 0, DateTimeKind.Utc),
                    Period = TimeSpan.FromHours(2),
                }
            );
        var streams = scene.Silos[0].GetRequiredKeyedService<IStreamProvider>("events");
        await streams.GetStream<string>("mail", "alice").OnNextAsync(_secret);
        var exported = (await scene.ExpectAsync("state export basket")).Output;
        var cursor = LinesOf(await scene.ExpectAsync("state changes", 0, _secret))[^1].Text("cursor");
        await scene.ExpectAsync("backup create --name before");
        Assert.All([0, 1, 2], silo => Assert.NotEmpty(FilesWith(_secret, scene.DirectoryOf(silo))));

        // As RocksDB's log of an earlier release, which has keys.
        var manifest = Directory.GetFiles(scene.DirectoryOf(0), "MANIFEST-*", SearchOption.AllDirectories)[0];
        await File.WriteAllTextAsync(Path.Combine(Path.GetDirectoryName(manifest)!, "LOG.old.1"), _secret);
        const string Erase = "erase --prefix tenant-7/ --stream events/mail/alice";
        await scene.ExpectAsync($"{Erase} --dry-run", 0, "1 reminder of basket, 2 states of basket");
        await scene.ExpectAsync($"{Erase} --stream events/mail/none --dry-run", 0, "events/mail/none has no events");
        await scene.ExpectAsync(Erase, 1, "Not confirmed", input: "no\n");
        await scene.Silos.StopAsync(2);
        var reports = new Reports();
        var erasing = scene
            .Silos[1]
            .GetRequiredService<IRaftErasures>()
            .EraseAsync(
                RaftErasure.OfKeyPrefix("tenant-7/").WithStream("events", StreamId.Create("mail", "alice")),
                reports,
                CancellationToken.None
            );
        await Until.AsyncTrue(
            () => Task.FromResult(string.Join('\n', reports)),
            static all => all.Contains("The silo s3 does not answer", StringComparison.Ordinal)
        );
        var joining = scene.ExpectAsync($"{Erase} --yes", 0, "Earlier backups have it until you delete them");
        await scene.ExpectAsync("erase list", 0, "running");
        var job = await Until.AsyncTrue(
            async () => (await scene.ExpectAsync("job list --json")).Json.Items("jobs")[0],
            static newest => newest.Text("kind") == "erase" && newest["result"] is not null
        );
        await scene.ExpectAsync($"job cancel {job["id"]}", 1, "An erasure can't be canceled");
        await scene.Silos.StartAsync(2);
        var receipt = await erasing.WaitAsync(TimeSpan.FromSeconds(90));
        await joining;

        Assert.Equal(
            ["reminders 1", "states 2", "events 3"],
            receipt.Deleted.Select(static one => $"{one.Kind} {one.Count}")
        );
        Assert.Contains(receipt.Backups, static one => one.Place.StartsWith("before", StringComparison.Ordinal));
        Assert.All([0, 1, 2], silo => Assert.Empty(FilesWith(_secret, scene.DirectoryOf(silo))));
        Assert.All([0, 1, 2], silo => Assert.NotEmpty(FilesWith(_other, scene.DirectoryOf(silo))));
        Assert.All([0, 1, 2], silo => Assert.Single(Directory.GetDirectories(PlaceOf($"s{silo}"), "erasure-*")));
        Assert.Equal(0, await basket.CountAsync());
        var changes = LinesOf(await scene.ExpectAsync($"state changes --cursor {cursor} --url {scene.Url(2)}"));
        Assert.Equal(
            ["tenant-7/alice", "tenant-7/bob"],
            changes.Where(static one => one.Is("cleared")).Select(static one => one.Text("key")).Order()
        );
        await scene.ExpectAsync("state import - --mode replace --yes", 0, "2 erased", input: exported);
        await scene.ExpectAsync("backup create --name after");
        await scene.ExpectAsync("state get basket tenant-7/alice --from after", 1);
        await scene.ExpectAsync("state get basket tenant-70/eve --from after", 0, _other);
    }

    [Fact]
    public async Task The_receipt_outlasts_its_cluster_and_no_restore_brings_back_what_was_not_kept()
    {
        string id;
        await using (var scene = await StartAsync(place: "shared"))
        {
            await scene.Grains.GetGrain<ITillGrain>(0x42).SetAsync(5);
            foreach (var key in (string[])["4", "4/alice", "eve"])
            {
                await scene.Grains.GetGrain<IBasketGrain>(key).AddAsync(_secret);
            }

            await scene.ExpectAsync("backup create --name before");
            await scene.ExpectAsync($"backup download before --to {PlaceOf("copy")}");
            await scene.ExpectAsync(
                "erase --prefix 4/ --dry-run",
                0,
                "are basket/4/alice. It does not erase basket/4,"
            );
            await scene.ExpectAsync("erase --prefix 4 --only-type till --dry-run", 0, "It finds 1 state of till.");
            await scene.ExpectAsync(
                "erase --prefix 4 --keep-type TillGrain --yes",
                1,
                "Did you mean the grain type 'till'"
            );
            var none = await scene.ExpectAsync("erase basket nobody --yes", 5, "It finds nothing");
            Assert.StartsWith("Nothing was found", none.Output, StringComparison.Ordinal);
            var done = await scene.ExpectAsync("erase --prefix 4 --keep-type till --note T-1 --yes --json");
            id = done.Json["result"]!.Text("id");

            await scene.Silos.StopAsync(0);
            await scene.StartAsync(0);
            await scene.ExpectAsync("erase list", 0, "has deleted 2 states of basket.");
            await scene.ExpectAsync($"erase list --id {id}", 0, $"before in {PlaceOf("shared")}");
            await scene.ExpectAsync("state history basket 4/alice", 0, "erased");
            await scene.ExpectAsync("state get basket 4/alice --from before", 1, "was erased at");
            await scene.ExpectAsync(
                $"state restore basket 4/alice --from {PlaceOf("copy")}/before --yes",
                1,
                "was erased"
            );
            await scene.ExpectAsync("state get basket 4/alice --from before --include-erased", 0, _secret);
            await scene.ExpectAsync("state restore till --program-key 66 --from before --yes");
        }

        await using (var scene = await StartAsync(place: null))
        {
            var file = Directory.GetFiles(PlaceOf("shared"), "erasure.json", SearchOption.AllDirectories)[0];
            var intact = await File.ReadAllTextAsync(file);
            await File.WriteAllTextAsync(file, intact.Replace("salt", "sale", StringComparison.Ordinal));
            var restore = $"restore before --from {PlaceOf("shared")} --yes";
            await scene.ExpectAsync(restore, 1, "is damaged, so it is not known which grains were erased");
            await File.WriteAllTextAsync(file, intact);

            await scene.ExpectAsync(restore, 0, "It has repeated 2 erasures");
            Assert.Equal(["42", "eve"], await KeysAsync(scene));
            await scene.ExpectAsync($"erase list --id {id}", 0, "T-1");
        }

        foreach (
            var (source, text) in new[] { ("copy", "It could not be checked"), ("shared --include-erased", "too") }
        )
        {
            await using var scene = await StartAsync(place: null);
            await scene.ExpectAsync($"restore before --yes --from {PlaceOf(source)}", 0, text);
            Assert.Equal(["4", "4/alice", "42", "eve"], await KeysAsync(scene));
        }

        static async Task<IEnumerable<string>> KeysAsync(AdminScene scene) =>
            LinesOf(await scene.ExpectAsync("state export"))
                .Select(static one => one.Text("key"))
                .Order(StringComparer.Ordinal);

        async Task<AdminScene> StartAsync(string? place)
        {
            var scene = new AdminScene(silos: 1, founders: 1, groups: 2, (orleans, _) =>
                orleans.ConfigureRaftBackups(options => options.Directory = place is null ? null : PlaceOf(place))
            );
            await scene.StartAsync(0);
            return scene;
        }
    }

    [Fact]
    public async Task Cleared_content_leaves_the_files_of_an_idle_silo()
    {
        await using var scene = new AdminScene(silos: 1, founders: 1, groups: 2, (orleans, _) =>
            orleans.Services.Configure<RaftEngineOptions>(static engine =>
                engine.DeletedDataRetention = TimeSpan.FromSeconds(10)
            )
        );
        await scene.StartAsync(0);
        await scene.Grains.GetGrain<IBasketGrain>("alice").AddAsync(_secret);
        await scene.Grains.GetGrain<IBasketGrain>("eve").AddAsync(_other);
        Assert.NotEmpty(FilesWith(_secret, scene.DirectoryOf(0)));
        await scene.ExpectAsync("state clear basket alice --yes");

        await Until.AsyncTrue(
            () => Task.FromResult(string.Join(' ', FilesWith(_secret, scene.DirectoryOf(0)))),
            static files => files is ""
        );
        await scene.Silos.StopAsync(0);
        Assert.Empty(FilesWith(_secret, scene.DirectoryOf(0)));
        Assert.NotEmpty(FilesWith(_other, scene.DirectoryOf(0)));
    }

    private static string NewMarker() => RandomNumberGenerator.GetString("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789", 48);

    private static JsonNode[] LinesOf(ToolRun run) =>
        [.. run.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(static line => JsonNode.Parse(line)!)];

    // Compression leaves the first occurrence of a random text in each block as it is, or at least parts of it.
    private static List<string> FilesWith(string marker, string directory)
    {
        var parts = Encoding.UTF8.GetBytes(marker).Chunk(12).ToList();
        while (true)
        {
            try
            {
                return [.. Directory.GetFiles(directory, "*", SearchOption.AllDirectories).Where(HasPart)];
            }
            catch (FileNotFoundException)
            {
                // Its content may be in a newer file.
                Thread.Yield();
            }
        }

        bool HasPart(string path)
        {
            if (Path.GetFileName(path).Contains("lock", StringComparison.OrdinalIgnoreCase))
            {
                return false;
            }

            using var file = new FileStream(
                path,
                FileMode.Open,
                FileAccess.Read,
                FileShare.ReadWrite | FileShare.Delete
            );
            using var bytes = new MemoryStream();
            file.CopyTo(bytes);
            return parts.Exists(part => bytes.GetBuffer().AsSpan().IndexOf(part) >= 0);
        }
    }

    private string PlaceOf(string name) => Path.Combine(_directory.Path, name);

    private sealed class Reports : ConcurrentQueue<string>, IProgress<string>
    {
        public void Report(string value) => Enqueue(value);
    }
}
