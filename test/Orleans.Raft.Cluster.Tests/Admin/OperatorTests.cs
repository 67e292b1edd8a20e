using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Admin;
using Orleans.Raft.Tool;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>The tool against running silos.</summary>
[Trait("Pace", "Waiting")]
public sealed class OperatorTests
{
    [Fact]
    public async Task An_operator_sees_grows_loses_a_silo_and_raises_the_copies_with_the_tool_alone()
    {
        await using var scene = new AdminScene(silos: 4, founders: 3);
        await scene.StartAsync(0, 1, 2);
        await scene.Grains.GetGrain<IBasketGrain>("alice").AddAsync("tea");
        await Until.AsyncTrue(
            async () => (await scene.ExpectAsync("status --wait 60 --json")).Json.Items("silos"),
            silos => silos.All(silo => silo.Text("version") != "" && silo["disk"].Number("dataBytes") > 0)
        );
        await scene.ExpectAsync("silo can-stop s2", 0, "s2");
        await scene.ExpectAsync("silo can-remove s2", 1, "replicas");
        await scene.ExpectAsync("silo drain s2", 1, "6 groups will have 2 copies, on s1, s3.", input: "no\n");
        await scene.ExpectAsync("group transfer shop/1 --to s3", 0, "s3 now leads shop/1");
        await scene.ExpectAsync("group show shop/9", 1, "shop/0 to shop/3");
        await scene.ExpectAsync("silo add s4", 1, "must be started first");

        // A job that one silo runs is followed through another.
        await scene.StartAsync(3);
        var job = (await scene.ExpectAsync("silo add s4 --no-wait")).Output.Trim();
        await scene.ExpectAsync($"job watch {job} --url {scene.Url(1)}", 0, "s4 is a holder");
        Assert.NotEmpty((await scene.ExpectAsync("group list --silo s4 --json")).Json.Items("groups"));
        await scene.ExpectAsync("status --wait 60");

        await scene.Silos.StopAsync(2);
        await scene.ExpectAsync($"status --url {scene.Url(2)}", 3, "does not answer");
        await scene.ExpectAsync($"status --url {scene.Url(2)},{scene.Url(1)}", 1, "silo remove s3");
        await scene.ExpectAsync("silo can-stop s2", 1, "majority");
        await scene.ExpectAsync("group list --problems", 0, "s3(down)");
        await scene.ExpectAsync("group verify shop", 1, "on s3 gave no checksum");
        await scene.ExpectAsync("silo remove s3", 0, "can be shut down for good", input: "yes\n");
        await scene.ExpectAsync("status --wait 60", 0, "HEALTHY");

        await scene.StartAsync(2);
        await scene.ExpectAsync("group add-replica shop s3", 1, "s3 is not a holder");
        await scene.ExpectAsync("silo add s3");
        foreach (var silo in SiloSet.Names(4))
        {
            await scene.ExpectAsync($"group add-replica shop {silo}", 0, "has a replica of each group of shop");
        }

        var groups = (await scene.ExpectAsync("group list --family shop --json")).Json.Items("groups");
        Assert.All(groups, group =>
            Assert.True(group.Items("replicas").Count(one => one.Is("isWorking")) == 4, group.ToJsonString())
        );
        await scene.ExpectAsync("group remove-replica shop/0 s1 --yes", 0, "s1 no longer has");
        await scene.ExpectAsync("group move shop/0 --from s2 --to s1", 0, "has moved");
        await scene.ExpectAsync("group show shop/0", 0, "pinned");
        await scene.ExpectAsync("autopilot events", 0, "s4");
        await scene.ExpectAsync("autopilot plan", 0, "Autopilot: on");
        await scene.ExpectAsync("group verify", 0, "identical");
        await scene.ExpectAsync("group recover shop/0 --yes", 1, "needs no recovery");
        await scene.ExpectAsync("state get basket alice", 0, "tea");
        await scene.ExpectAsync("group unpin shop/0", 0, "places shop/0 again");

        await LoseAMajorityAsync(scene);
    }

    private static async Task LoseAMajorityAsync(AdminScene scene)
    {
        await scene.ExpectAsync("group remove-replica shop/2 s1 --yes");
        await scene.ExpectAsync("group remove-replica shop/2 s2 --yes");
        await scene.Silos.StopAsync(3);
        await Until.AsyncTrue(
            () => scene.RunAsync(["status"]),
            run => run.Code == 2 && run.Output.Contains("1 group: shop/2", StringComparison.Ordinal)
        );
        await Until.AsyncTrue(
            () => scene.RunAsync(["group", "recover", "shop/2"]),
            run => run.Errors.Contains("Not confirmed", StringComparison.Ordinal)
        );
        await Until.AsyncTrue(() => scene.RunAsync(["group", "recover", "shop/2", "--yes"]), run => run.Code == 0);
        await Until.AsyncTrue(() => scene.RunAsync(["status"]), run => run.Code == 1);

        using var dump = new StringWriter();
        Assert.Equal(0, Inspection.DumpDirectory(scene.DirectoryOf(3), dump));
        Assert.Matches(@"Voters:\[[^\]]*s\d", dump.ToString());
    }

    [Fact]
    [Trait("Suite", "Quick")]
    public async Task States_and_reminders_are_found_shown_and_cleared_whatever_their_keys()
    {
        const string Odd = "@a/b?c=%2F&\u001b[2J\n<b>ü";
        await using var scene = new AdminScene(silos: 1, founders: 1);
        await scene.StartAsync(0);
        string[] keys = [.. Enumerable.Range(0, 1100).Select(i => $"user-{i:0000}"), Odd, "user-", "user,"];

        // A silo may reject calls while more than 1,024 wait.
        foreach (var some in keys.Chunk(600))
        {
            await Task.WhenAll(some.Select(key => scene.Grains.GetGrain<IBasketGrain>(key).AddAsync("tea")));
        }

        await scene.Grains.GetGrain<ITillGrain>(42).SetAsync(long.MaxValue);
        await scene.ExpectAsync("group split $meta/0", 1, "only groups of grain states");
        await scene.ExpectAsync("group split shop/0", 0, "serves half of its slots");

        var types = (await scene.ExpectAsync("state types --json")).Json.Items("types");
        Assert.Equal(["till state", "basket contents"], types.Select(kind => $"{kind["type"]} {kind["name"]}"));
        Assert.Equal(keys.Order(StringComparer.Ordinal), await KeysAsync(scene, "state list basket --limit 0"));
        Assert.Equal(keys[1000..1100], await KeysAsync(scene, "state list --prefix user-10 --limit 0"));
        Assert.Equal(["user-", "user-0000"], await KeysAsync(scene, "state list basket --prefix user- --limit 2"));
        var listing = await scene.ExpectAsync("state list basket --limit 1", 0, @"\u001b[2J\u000a<b>ü");
        Assert.Contains("--limit 0", listing.Errors, StringComparison.Ordinal);

        var basket = (await scene.RunAsync(["state", "get", "basket", Odd])).Json;
        Assert.Equal(("tea", "till/2A", 1), ($"{basket["Items"]![0]}", basket.Text("Till"), basket.Number("_changes")));
        await scene.ExpectAsync("state get till 43", 1, "nor has till/67 (stored as 43)");
        await scene.ExpectAsync("state get till 2A", 0, $"{long.MaxValue}");
        await scene.ExpectAsync($"state get till 2A --token {AdminScene.ViewToken}", 3, "right to read states");
        await scene.ExpectAsync("status --token a-token-that-is-wrong", 3, "needs a valid token");

        await scene.ExpectAsync("state clear till 2A", 1, "Not confirmed");
        var stale = (await scene.ExpectAsync("state get till 2A --json")).Json["state"]!;
        await scene.Grains.GetGrain<ITillGrain>(42).SetAsync(7);
        using var client = new AdminClient(scene.Url(0), AdminScene.Token, CancellationToken.None);
        var conflict = await Assert.ThrowsAsync<CommandException>(() =>
            client.PostAsync("state/clear", ("id", stale.Text("id")), ("etag", stale.Text("etag")))
        );
        Assert.Equal(409, conflict.Status);
        await scene.ExpectAsync("state clear till 2A --yes", 0, "was cleared");
        await scene.ExpectAsync("state get till 2A --name state", 1, "has no such state");

        var reminder = new ReminderEntry
        {
            GrainId = GrainId.Create("basket", "bob"),
            ReminderName = "expire",
            StartAt = new DateTime(2100, 1, 1, 0, 0, 0, DateTimeKind.Utc),
            Period = TimeSpan.FromHours(2),
        };
        await scene.Silos[0].GetRequiredService<IReminderTable>().UpsertRow(reminder);
        await scene.ExpectAsync("reminder list basket --prefix b", 0, "bob  expire    02:00:00  2100-01-01T00:00:00Z");
        await scene.ExpectAsync("reminder list --prefix c", 0, "No reminder matches");

        // A sample replaces the timer's if both round to the same time, and the writes may have been in that one.
        await Until.AsyncTrue(
            async () =>
            {
                await scene.Grains.GetGrain<IBasketGrain>(Odd).AddAsync("tea");
                AdminSilo.Of(scene.Silos[0]).History.Sample();
                return (await client.GetAsync("history")).Items("points");
            },
            static points =>
                points.Any(point => (double)point["writesPerSecond"]! > 0 && (double)point["writeP99"]! > 0)
        );
    }

    private static async Task<string[]> KeysAsync(AdminScene scene, string line) =>
        [.. (await scene.ExpectAsync($"{line} --json")).Json.Items("states").Select(state => state.Text("key"))];
}
