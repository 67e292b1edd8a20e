using System.Text.Json.Nodes;
using Orleans.Hosting;
using Orleans.Raft.Admin;
using Orleans.Raft.Cluster.Tests.Page;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <content>What the console shows of a hot group, a split and a silo that is down.</content>
public sealed partial class ConsoleTests
{
    [SkippableFact]
    public async Task An_operator_finds_a_hot_group_splits_it_watches_a_silo_leave_and_return_and_removes_it_by_the_remedy()
    {
        await using var browser = await Browser.StartAsync();
        await using var scene = new AdminScene(silos: 4, founders: 4, groups: 2);
        await scene.StartAsync(0, 1, 2, 3);
        await Task.WhenAll(
            Enumerable
                .Range(0, 200)
                .Select(key => scene.Grains.GetGrain<IBasketGrain>($"b{key}").AddAsync(new string('x', 1000)))
        );

        // The first listing of the groups has their states counted, so the till must exist by then.
        await scene.Grains.GetGrain<ITillGrain>(1).SetAsync(1);
        await browser.OpenAsync(new Uri(scene.Url(0)));
        await WaitAsync(browser, "main", "requires a token");
        await browser.TypeAsync("#token", AdminScene.Token + Enter);
        await WaitAsync(browser, "#verdict", "is healthy");

        var hot = await FindHotGroupAsync(browser, scene);
        var before = await CountedAsync(scene, groups: 2);
        await scene.ExpectAsync($"group split {hot}");
        var after = await CountedAsync(scene, groups: 3);
        Assert.InRange(
            after.Sum(static one => (long)one["bytes"]!),
            0,
            1.01 * before.Sum(static one => (long)one["bytes"]!)
        );
        Assert.All(after, static one => Assert.InRange((long)one["bytes"]! / (long)one["states"]!, 1000, 1400));

        await OpenAsync(browser, "silos?name=s2", "Processor");
        await Until.AsyncTrue(
            () => browser.TextAsync(".chart:nth-child(2) .legend b"),
            static text => text.EndsWith("iB", StringComparison.Ordinal)
        );
        await KeepAsync(browser, "console-silo.png");

        await scene.Silos.StopAsync(3);
        await OpenAsync(browser, "", "its replicas are replaced in about 10 minutes");
        await WaitAsync(browser, "main", "down for");
        await scene.ExpectAsync("status", 1, "s4 is down since");
        await KeepAsync(browser, "console-silo-down.png");
        await scene.Silos.StartAsync(3);
        await OpenAsync(browser, "autopilot", "s4 is running again");
        var events = (await scene.ExpectAsync("autopilot events --json")).Json["events"]!.AsArray();
        Assert.Equal(
            ["rejoin", "leave"],
            events
                .Where(static one => (string?)one!["silo"] == "s4")
                .Select(static one => (string?)one!["kind"])
                .Take(2)
        );

        await scene.Silos.BecomeWholeAsync("shop");
        await scene.Silos.StopAsync(3);
        await OpenAsync(browser, "", "Remove s4…");
        await WaitAsync(browser, "#verdict p b", "Reads and writes succeed without s4.");
        await browser.PressAsync("#verdict summary", Enter);
        await browser.PressAsync("#verdict button.risky", Enter);
        await WaitAsync(browser, "dialog[open]", "When the job has succeeded");
        await browser.TypeAsync("dialog input", "s4" + Enter);
        await WaitAsync(browser, "#verdict", "is healthy");
    }

    private static async Task<string> FindHotGroupAsync(Browser browser, AdminScene scene)
    {
        using var stop = new CancellationTokenSource();
        var writing = Task.Run(async () =>
        {
            while (!stop.IsCancellationRequested)
            {
                await scene.Grains.GetGrain<ITillGrain>(1).SetAsync(1);
            }
        });
        var rates = await Until.AsyncTrue(
            async () =>
            {
                scene.Silos.Running.ToList().ForEach(silo => AdminSilo.Of(scene.Silos[silo]).History.Sample());
                return (await ShopAsync(scene)).ToDictionary(
                    static one => (string)one["id"]!,
                    static one => (double)one["writesPerSecond"]!
                );
            },
            static found => found.Values.Min() == 0 && found.Values.Max() > 0
        );
        var hot = rates.MaxBy(static group => group.Value).Key;
        await OpenAsync(browser, "groups?sort=writes", "Writes/s");
        await WaitAsync(browser, "tbody tr a", hot);
        await KeepAsync(browser, "console-groups.png");
        await stop.CancelAsync();
        await writing;
        return hot;
    }

    // The baskets and the till.
    private static Task<JsonNode[]> CountedAsync(AdminScene scene, int groups) =>
        Until.AsyncTrue(
            () => ShopAsync(scene),
            found =>
                found.Length == groups
                && found.All(static one => one["states"] is not null)
                && found.Sum(static one => (long)one["states"]!) == 201
        );

    private static async Task<JsonNode[]> ShopAsync(AdminScene scene) =>
        [.. (await scene.ExpectAsync("group list --family shop --json")).Json["groups"]!.AsArray().OfType<JsonNode>()];
}
