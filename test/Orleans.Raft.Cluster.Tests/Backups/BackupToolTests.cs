using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Admin;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Backups;

/// <summary>An operator backs up and restores with the tool alone.</summary>
[Trait("Pace", "Light")]
public sealed class BackupToolTests
{
    [Fact]
    public async Task Backups_reach_a_new_cluster_by_way_of_the_operators_machine()
    {
        using var directory = new TemporaryDirectory();
        var laptop = Path.Combine(directory.Path, "laptop");
        await using (var old = new AdminScene(silos: 2, founders: 2, more: WithOwnDirectory))
        {
            await old.StartAsync(0, 1);
            await FillAsync(old);
            await UseTheSilosDirectoriesAsync(old, laptop);
            await using var balancer = await old.StartBalancerAsync();
            var create = $"backup create --name direct --to {laptop} --url {balancer.Urls.Single()}";
            await old.ExpectAsync(create, 0, "12 states");
            await old.ExpectAsync(create, 1, "exists already");
            var listing = await old.ExpectAsync("backup list", 0, "No running silo stores a backup");
            Assert.Contains("'direct' is not listed here", listing.Errors, StringComparison.Ordinal);
            await old.ExpectAsync($"backup list --from {laptop}", 0, "direct");
            AssertPrivate([laptop, .. Directory.GetFileSystemEntries(laptop, "*", SearchOption.AllDirectories)]);
            await old.ExpectAsync($"restore {laptop}/direct --yes", 1, "empty cluster");
            await old.ExpectAsync("status --wait 60");
            await ShowTheTimeLeftAsync(old);
        }

        await using var fresh = new AdminScene(silos: 2, founders: 2, groups: 3);
        await fresh.StartAsync(0, 1);
        await using var front = await fresh.StartBalancerAsync();
        var through = $"--url {front.Urls.Single()}";
        await fresh.ExpectAsync("backup create", 1, "--to DIRECTORY");
        await fresh.ExpectAsync("restore direct --yes", 1, "--from DIRECTORY");
        await fresh.ExpectAsync($"restore direct --from {laptop}", 1, "another service", input: "no\n");

        // A directory on this machine needs no cluster.
        using var listed = new StringWriter();
        Assert.Equal(
            0,
            await CommandLine.RunAsync(["backup", "list", "--from", laptop], TextReader.Null, listed, listed)
        );
        Assert.Contains("nightly", listed.ToString(), StringComparison.Ordinal);
        await fresh.ExpectAsync($"backup verify {laptop}/nightly", 0, "intact");
        await File.AppendAllTextAsync(Path.Combine(laptop, "nightly", "2-shop.bak"), "?");
        await fresh.ExpectAsync($"backup verify nightly --from {laptop}", 1, "damaged");
        await fresh.ExpectAsync($"restore nightly --from {laptop} --yes {through}", 1, "damaged");

        // This grain has read that it has no state, and must not remember that.
        Assert.Equal(0, await fresh.Grains.GetGrain<IBasketGrain>("0").CountAsync());
        var job = (await fresh.ExpectAsync($"restore direct --from {laptop} --yes --json {through}")).Json;
        Assert.Equal(("succeeded", "direct"), (job.Text("state"), job["result"]!.Text("name")));
        Assert.Equal(1, await fresh.Grains.GetGrain<IBasketGrain>("0").CountAsync());
        await fresh.ExpectAsync("status --wait 60");

        void WithOwnDirectory(ISiloBuilder orleans, int silo) =>
            orleans.ConfigureRaftBackups(options => options.Directory = Path.Combine(directory.Path, $"s{silo + 1}"));
    }

    internal static void AssertPrivate(params string[] paths) =>
        Assert.All(paths, path =>
            Assert.True(OperatingSystem.IsWindows() || ((int)File.GetUnixFileMode(path) & 0b111_111) == 0, path)
        );

    // Backups and restores report to their job in this way. Real ones of this size may end before they have a rate.
    private static async Task ShowTheTimeLeftAsync(AdminScene scene)
    {
        var seen = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var job = AdminSilo.Of(scene.Silos[0]).Jobs.Start("backup", "Back up", "test", _ => seen.Task);
        job.Report(new RaftBackupProgress(1, 4, "Saving.") { TimeLeft = TimeSpan.FromSeconds(90) });

        using var output = new WatchedOutput("[1/4]", seen);
        string[] watch = ["job", "watch", job.View.Id, "--url", scene.Url(0), "--token", AdminScene.Token];
        Assert.Equal(0, await CommandLine.RunAsync(watch, TextReader.Null, output, output).WaitAsync(Until.Limit));
        Assert.Contains("[1/4] Saving. About 1 min 30 s left.", output.ToString(), StringComparison.Ordinal);
    }

    // More than a web server accepts in one request by default.
    private static async Task FillAsync(AdminScene scene)
    {
        for (var basket = 0; basket < 12; basket++)
        {
            await scene.Grains.GetGrain<IBasketGrain>($"{basket}").AddAsync(new string('x', 2_600_000));
        }
    }

    private static async Task UseTheSilosDirectoriesAsync(AdminScene scene, string laptop)
    {
        await scene.ExpectAsync("backup create --name ../outside", 1, "not a valid name");
        await scene.ExpectAsync($"backup create --token {AdminScene.ViewToken}", 3, "lack the right");
        await scene.ExpectAsync($"backup create --name nightly --url {scene.Url(1)}", 0, "on s2");

        // The silo that answers has to fetch the files from the other one.
        var listing = (await scene.ExpectAsync($"backup list --json --token {AdminScene.ViewToken}")).Json;
        Assert.Equal("s2", Assert.Single(Assert.Single(listing.Items("backups")).Items("storedOn")).ToString());
        await Until.AsyncTrue(
            () => scene.RunAsync(["backup", "list"]),
            run => run.Errors.Contains("The last good backup, 'nightly' by s2", StringComparison.Ordinal)
        );
        await Until.AsyncTrue(
            async () =>
            {
                await scene.ExpectAsync("backup verify nightly", 0, "intact");
                return await scene.RunAsync(["checklist", "--token", AdminScene.ViewToken]);
            },
            static run =>
                run.Output.Contains("ok       Keep an intact backup", StringComparison.Ordinal)
                && run.Output.Contains("ok       Store the data under an absolute path", StringComparison.Ordinal)
                && run.Output.Contains("advice   Close the ports", StringComparison.Ordinal)
        );
        await scene.ExpectAsync($"backup download nightly --to {laptop}", 0, "intact");
        await scene.ExpectAsync("backup create --name nightly", 1, "already a backup 'nightly' on s2");

        // A copy by hand can still give two backups one name.
        await scene.ExpectAsync($"backup create --name nightly --to {laptop}/../s1");
        await scene.ExpectAsync("restore nightly --yes", 1, "Choose one with --id");
        await scene.ExpectAsync("state get basket 0 --from nightly", 1, "--backup-id");
        await scene.ExpectAsync(
            $"state get basket 0 --from nightly --backup-id {listing.Items("backups")[0].Text("id")}"
        );
        await scene.ExpectAsync("backup delete nightly --yes", 1, "Choose one with --id");
        await scene.ExpectAsync($"backup delete nightly --yes --id {listing.Items("backups")[0].Text("id")}");
        var left = (await scene.ExpectAsync("backup list --json")).Json;
        Assert.Equal("s1", Assert.Single(Assert.Single(left.Items("backups")).Items("storedOn")).ToString());
        await scene.ExpectAsync("backup delete nightly --yes", 0, "deleted");
        await scene.ExpectAsync("backup list", 0, "The cluster has no backup");
    }

    private sealed class WatchedOutput(string text, TaskCompletionSource seen) : StringWriter
    {
        public override void WriteLine(string? value)
        {
            base.WriteLine(value);
            if (value?.Contains(text, StringComparison.Ordinal) is true)
            {
                seen.TrySetResult();
            }
        }
    }
}
