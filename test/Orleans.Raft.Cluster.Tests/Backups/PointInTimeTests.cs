using System.IO.Compression;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Tool;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Backups;

/// <summary>Increments and keys, as an operator uses them with the tool.</summary>
[Trait("Pace", "Light")]
[Trait("Verdict", "Safety")]
public sealed class PointInTimeTests(ITestOutputHelper output) : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly string _first = RestorePoints.NewKey();
    private readonly string _second = RestorePoints.NewKey();

    // What the next silo starts with. The last key encrypts.
    private (string Name, string Key)[] _keys = [];
    private bool _acceptsUnencrypted;

    private RaftBackupDirectory Sink => new(PathOf("backups"));

    public void Dispose() => _directory.Dispose();

    [Fact]
    [Trait("Suite", "Quick")]
    public async Task States_and_clusters_are_restored_at_a_time_with_all_keys_of_their_chain()
    {
        RaftBackup early,
            rotated;
        await using (
            var old = new AdminScene(silos: 1, founders: 1, groups: 2, (orleans, _) =>
                WithKeys(orleans)
                    .With(RestorePoints.Schedule())
                    .ConfigureRaftBackups(options => options.Directory = $"{Sink}")
            )
        )
        {
            await old.StartAsync(0);
            await AddAsync(old, "alice", "tea");
            await old.ExpectAsync($"backup create --name plain --to {PathOf("plain")}");
            await RestartAsync(old, ("first", _first));
            await AddAsync(old, "bob", "jam");
            await Until.AsyncTrue(
                () => RestorePoints.NextAsync(Sink),
                restorePoint => restorePoint.Encryption is not null
            );
            await AddAsync(old, "alice", "milk");
            early = await RestorePoints.NextAsync(Sink);

            // A silo that stops before the catalog has recorded an increment continues the chain beside that one.
            await RestorePoints.NextAsync(Sink);
            await RestartAsync(old, ("first", _first), ("second", _second));
            await AddAsync(old, "alice", "poison");
            await old.ExpectAsync("state clear basket bob --yes");
            rotated = await RestorePoints.NextAsync(Sink);
            Assert.Equal((early.Increment!.Base, "second"), (rotated.Increment!.Base, rotated.Encryption!.Key));

            await RestoreStatesAsync(old, early, rotated);
            await ListAndVerifyAsync(old, early, rotated);
            await AssertKeysAreHiddenAsync(old);
        }

        _keys = [];
        await using var fresh = new AdminScene(silos: 1, founders: 1, groups: 3, (orleans, _) => WithKeys(orleans));
        await fresh.StartAsync(0);
        await ChooseAmongClustersAsync(fresh, rotated);
        await PassUnreadableIncrementsAsync(fresh, early, rotated);
        var restore = $"restore {RestorePoints.At(rotated)} --from {Sink}";
        await RefusesAsync(fresh, restore, "the key 'second', which is not known here");
        await RestartAsync(fresh, ("first", RestorePoints.NewKey()), ("second", _second));
        await RefusesAsync(fresh, restore, "another key than the one that is named 'first'");
        await RefusesAsync(fresh, $"restore {PathOf("plain")}/plain", "AcceptUnencrypted");

        _acceptsUnencrypted = true;
        await RestartAsync(fresh, ("renamed", _first), ("second", _second));
        await fresh.ExpectAsync($"state get basket alice --from {PathOf("plain")}/plain", 0, "tea");
        output.WriteLine($"{await fresh.ExpectAsync(restore, 1, "Its chain has later restore points", input: "no\n")}");
        await fresh.ExpectAsync(
            $"{restore} --yes",
            0,
            $"The increment {rotated.Name} is restored: 0 reminders and 1 state"
        );
        Assert.Equal((3, 0), (await CountAsync(fresh, "alice"), await CountAsync(fresh, "bob")));
    }

    [Fact]
    public async Task Increments_of_a_provider_with_a_backing_storage_have_its_payloads_and_deletions()
    {
        const string Backed = "backed";
        var large = new string('x', 600_000);
        RaftBackup first,
            second;
        await using (
            var old = new BackupScene(silos: 1, groups: 1, isOnDisk: true, more: (orleans, _) =>
                orleans
                    .With(RestorePoints.Schedule())
                    .ConfigureRaftBackups(options => options.Directory = $"{Sink}")
                    .AddMemoryGrainStorage("memory")
                    .AddRaftGrainStorage(Backed, options =>
                        (options.Groups, options.BackingStorageName, options.DeleteStateOnClear) = (2, "memory", true)
                    )
            )
        )
        {
            await old.StartAsync();
            await RestorePoints.NextAsync(Sink);
            await old.WriteAsync(0, 300, "small", Backed);
            first = await RestorePoints.NextAsync(Sink);
            await old.WriteAsync(0, 12, large, Backed);
            await Parallel.ForAsync(12, 300, async (number, _) =>
                await old.Storage(0, Backed)
                    .ClearStateAsync(
                        "cart",
                        GrainId.Create("cart", $"{number}"),
                        await old.ReadAsync(0, number, Backed)
                    )
            );
            second = await RestorePoints.NextAsync(Sink);
            Assert.Equal(first.Increment!.Base, second.Increment!.Base);
        }

        foreach (
            var (restorePoint, count, text, backing) in new[]
            {
                (first, 300, "small", null),
                (second, 12, large, "memory"),
            }
        )
        {
            await using var fresh = new BackupScene(silos: 1, groups: 1, (orleans, _) =>
                orleans
                    .AddMemoryGrainStorage("memory")
                    .AddRaftGrainStorage(Backed, options => (options.Groups, options.BackingStorageName) = (3, backing))
            );
            await fresh.StartAsync();
            await fresh.Backups(0).RestoreAsync(restorePoint.Name, Sink);
            await fresh.AssertHasAsync(0, count, text, Backed);
        }
    }

    private static Task AddAsync(AdminScene scene, string basket, string item) =>
        scene.Grains.GetGrain<IBasketGrain>(basket).AddAsync(item);

    private static Task<int> CountAsync(AdminScene scene, string basket) =>
        scene.Grains.GetGrain<IBasketGrain>(basket).CountAsync();

    private static async Task RefusesAsync(AdminScene scene, string restore, string reason)
    {
        await scene.ExpectAsync($"{restore} --yes", 1, reason);
        Assert.Null(scene.Silos[0].GetRequiredService<BackupMetadataStore>().Known.Restore);
        await scene.ExpectAsync("state types", 0, "No grain has a state");
    }

    private string PathOf(string name) => Path.Combine(_directory.Path, name);

    private ISiloBuilder WithKeys(ISiloBuilder orleans) =>
        orleans
            .With(
                _keys.Select(one => KeyValuePair.Create($"{RestorePoints.Section}:Keys:{one.Name}", (string?)one.Key))
            )
            .ConfigureRaftBackups(options =>
                (options.EncryptWith, options.AcceptUnencrypted) = (_keys.LastOrDefault().Name, _acceptsUnencrypted)
            );

    private async Task RestartAsync(AdminScene scene, params (string Name, string Key)[] keys)
    {
        await scene.Silos.StopAsync(0);
        _keys = keys;
        await scene.StartAsync(0);
    }

    private async Task RestoreStatesAsync(AdminScene scene, RaftBackup early, RaftBackup late)
    {
        // Bob's basket was cleared, and Alice's has had three contents.
        output.WriteLine($"{await scene.ExpectAsync("state history basket bob", 0, "deleted")}");
        await scene.ExpectAsync("state history basket carol", 1, "has no such state in the");
        var versions = (await scene.ExpectAsync("state history basket alice --json")).Json.Items("versions");
        Assert.Equal(3, versions.Length);
        await scene.ExpectAsync($"state get basket alice --from {versions[0].Text("mark")}", 0, "poison");
        await Sink.WriteAsync("spoiled", BackupManifest.Complete, new MemoryStream("{"u8.ToArray()), default);
        await scene.ExpectAsync("state history basket carol", 1, "The backup 'spoiled' is damaged");
        await Sink.DeleteAsync("spoiled", BackupManifest.Complete, default);

        var asked = await scene.ExpectAsync($"state restore basket alice {RestorePoints.At(early)}", 1, input: "no\n");
        output.WriteLine($"{asked}");
        Assert.Matches($"(?s)is {early.Name}, as of {RestorePointTime.Show(early.Time)}.*Type 'yes'", asked.Errors);
        Assert.Equal(3, await CountAsync(scene, "alice"));
        await scene.ExpectAsync($"state restore basket alice {RestorePoints.At(early)} --yes", 0, "was restored");
        await Until.AsyncTrue(() => CountAsync(scene, "alice"), count => count == 2);
        await scene.ExpectAsync(
            $"state restore basket bob {RestorePoints.At(late)} --yes",
            1,
            $"in the backup '{late.Name}'"
        );
        await scene.ExpectAsync($"state get basket bob {RestorePoints.At(early)} --from {Sink}", 0, "jam");
        await scene.ExpectAsync(
            "state get basket alice --at 1d",
            1,
            "The restore points on the running silos reach from"
        );
        await scene.ExpectAsync(
            $"state get basket alice --at now --from {Sink}/{late.Name}",
            1,
            "not the folder of one"
        );
        await RestorePoints.NextAsync(Sink);
    }

    private async Task ListAndVerifyAsync(AdminScene scene, RaftBackup early, RaftBackup late)
    {
        var (full, keys) = (late.Increment!.Base, PathOf("keys.txt"));
        var listing = await scene.ExpectAsync("backup list", 0, "Restorable with --at");
        output.WriteLine($"{listing}");
        Assert.Matches($@"(?m)^{full} .* \d+ +\S+\.\d{{3}}Z +first(,second)?\s*$", listing.Output);
        var row = listing
            .Output.Split('\n')
            .Single(line => line.StartsWith(full, StringComparison.Ordinal))
            .Split(' ', StringSplitOptions.RemoveEmptyEntries);
        await scene.ExpectAsync($"backup verify --at {row[1]}", 0, $"The backup {full} is intact");
        await scene.ExpectAsync($"backup verify {full}", 0, "increments until");
        await scene.ExpectAsync("backup verify --at now", 0, "counting changes and deletions");
        await scene.ExpectAsync($"backup delete {late.Name} --yes", 1, "together with their full backup");
        await scene.ExpectAsync($"backup delete {full}", 1, "increments until", input: "no\n");

        var verify = $"backup verify {RestorePoints.At(late)} --from {Sink}";
        output.WriteLine($"{await scene.ExpectAsync(verify, 0, "only its checksums were compared")}");
        await File.WriteAllTextAsync(keys, $"{_second}\r\n", Encoding.Unicode);
        await scene.ExpectAsync($"{verify} --key-file {keys}", 1, "'first', which is not known here");
        await File.AppendAllTextAsync(keys, $"first={_first}\r\n", Encoding.Unicode);
        await scene.ExpectAsync($"{verify} --key-file {keys}", 0, "is intact");

        // Damage in a link costs the restore points from there on, and no earlier one.
        var file = Path.Combine($"{Sink}", late.Name, late.Parts[^1].File);
        var whole = await File.ReadAllBytesAsync(file);
        await File.WriteAllBytesAsync(file, [.. whole[..^1], (byte)~whole[^1]]);
        await scene.ExpectAsync($"backup verify {full}", 1, $"'{late.Name}' is damaged");
        await scene.ExpectAsync("backup list", 0, $"{late.Name} has failed a verification");
        await scene.ExpectAsync($"restore {RestorePoints.At(late)}", 1, $"It needs {late.Name}", input: "no\n");
        await scene.ExpectAsync($"backup verify {RestorePoints.At(early)}", 0, "is intact");
        await File.WriteAllBytesAsync(file, whole);
    }

    private async Task ChooseAmongClustersAsync(AdminScene fresh, RaftBackup late)
    {
        var other = late with
        {
            Name = "other",
            Id = Guid.NewGuid(),
            Cluster = Guid.NewGuid(),
            ServiceId = "other",
            Increment = null,
        };
        await BackupManifest.WriteAsync(Sink, other, BackupManifest.Complete, default);
        var (restore, cluster) = ($"restore --at now --from {Sink}", Lineage.Show(late.Cluster));
        await RefusesAsync(fresh, restore, "Choose a cluster with --cluster");
        await fresh.ExpectAsync($"{restore} --cluster {cluster}", 1, $"and the cluster {cluster}", input: "no\n");
        await Sink.DeleteBackupAsync(other.Name);

        // That is not always its predecessor: the restart may have left a complete increment of the same number.
        var older = await Sink.FindBackupAtAsync(late.Time.AddTicks(-1));
        var (file, away) = (Path.Combine($"{Sink}", late.Name, late.Parts[^1].File), PathOf("away"));
        File.Move(file, away);
        restore = $"restore {RestorePoints.At(late)} --from {Sink}";
        await RefusesAsync(fresh, restore, "add --accept-older");
        await fresh.ExpectAsync($"{restore} --accept-older", 1, $"is {older!.Name}, as of", input: "no\n");
        File.Move(away, file);
    }

    // A listing reads the newest increment, and only the check of the files reads one in the middle.
    private async Task PassUnreadableIncrementsAsync(AdminScene fresh, RaftBackup early, RaftBackup late)
    {
        var full = (await Sink.ListBackupsAsync()).Single(one => one.Name == late.Increment!.Base);
        foreach (var name in new[] { full.Chain!.Newest, late.Name })
        {
            var path = Path.Combine($"{Sink}", name, BackupManifest.Complete);
            await using var locked = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.None);
            await fresh.ExpectAsync(
                $"backup list --from {Sink}",
                0,
                $"'{full.Name}' or of its increments cannot be read"
            );
            await fresh.ExpectAsync($"restore {early.Name} --from {Sink}", 1, "Type 'yes'", input: "no\n");
        }
    }

    private async Task AssertKeysAreHiddenAsync(AdminScene scene)
    {
        await scene.ExpectAsync($"debug zip {PathOf("report.zip")}");
        await ZipFile.ExtractToDirectoryAsync(PathOf("report.zip"), PathOf("report"));
        var texts = string.Concat(
            Directory
                .GetFiles(PathOf("report"), "*", SearchOption.AllDirectories)
                .Concat(Directory.GetFiles($"{Sink}", BackupManifest.Complete, SearchOption.AllDirectories))
                .Select(File.ReadAllText)
        );
        Assert.Contains("first, second", texts, StringComparison.Ordinal);

        // The longest run of letters, because JSON may escape the other characters of Base64.
        Assert.All([_first, _second], key =>
            Assert.DoesNotContain(key.Split('+', '/', '=').MaxBy(run => run.Length)!, texts, StringComparison.Ordinal)
        );
    }
}
