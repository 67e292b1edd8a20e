using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster.Tests.Page;
using Orleans.Raft.Hosting;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <content>What the console says before, during and after a drain.</content>
public sealed partial class ConsoleTests
{
    [SkippableFact]
    public async Task A_stuck_drain_is_cancelled_and_each_dialog_says_which_copies_remain()
    {
        await using var browser = await Browser.StartAsync();
        await using var scene = new AdminScene(silos: 3, founders: 3, groups: 1);
        await scene.StartAsync(0, 1, 2);
        await browser.OpenAsync(new Uri($"{scene.Url(0)}/#token={AdminScene.Token}"));
        await WaitAsync(browser, "#verdict", "is healthy");

        // A second request for the stored drain watches it.
        await scene.Silos.StopAsync(1);
        await UntilLeadersMissAsync(scene, "s2");
        await StoreDrainAsync(scene, "s3");
        await OpenAsync(browser, "silos?name=s3", "Add s3 as a holder…");
        await DrainAsync(browser, "s3", "It is already giving up 3 replicas.", phrase: "s3");
        await WaitAsync(browser, "main", "can't give all of them up while s2 is down");
        await scene.ExpectAsync("status", 1, "only on s1, s2 once it has left s3");
        await PressAsync(browser, "Add s3 as a holder…");
        await WaitAsync(browser, "dialog[open]", "It keeps 3 replicas");
        await WaitAsync(browser, "dialog[open]", "3 groups will have 3 copies, on s1, s2 (down), s3.");
        await KeepAsync(browser, "console-take-back.png");
        await browser.PressAsync("dialog[open] button[type=button]", Enter);
        await UntilDialogClosedAsync(browser);

        await browser.PressAsync("main tbody button.plain", Enter);
        await PressAsync(browser, "Cancel the job");
        await WaitAsync(browser, "main", "s3 is a holder again");
        await WaitAsync(browser, "main", "Give s3 its share…");
        await UntilDialogClosedAsync(browser);
        await PressAsync(browser, "Drain s3…");
        await WaitAsync(browser, "dialog[open]", "can't leave while s2 is down");
        Assert.Equal(0, await CountAsync(browser, "dialog input, dialog button.danger"));
        await KeepAsync(browser, "console-drain-refused.png");
        await scene.ExpectAsync("silo drain s3 --accept-loss 3", 1, "can't leave while s2 is down");

        await scene.StartAsync(1);
        await scene.ExpectAsync("status --wait 60", 0, "HEALTHY");
        await scene.ExpectAsync("silo drain s3", 1, "on s1, s2. Nothing was changed.");
        await scene.ExpectAsync("silo drain s3 --accept-loss 3 --yes", 0, "3 groups will have 2 copies, on s1, s2.");
        await OpenAsync(browser, "", "only on s1, s2, because s3 was drained");
        await OpenAsync(browser, "silos?name=s2", "Safety");
        await DrainAsync(browser, "s2", "3 groups will have a single copy, on s1.", phrase: "lose 3 copies");
        await OpenAsync(browser, "", "3 groups have a single copy");
        await scene.ExpectAsync("status", 1, "3 with a single copy");
        await KeepAsync(browser, "console-single-copy.png");

        await scene.Silos.StopAsync(2);
        await OpenAsync(browser, "silos?name=s3", "Down since");
        await OpenAsync(browser, "autopilot", "by an election, because no leader was heard");
    }

    // Until then, a leader still counts on the silo, and lets another replica go.
    private static Task UntilLeadersMissAsync(AdminScene scene, string silo) =>
        Until.TrueAsync(() =>
            scene.Silos.Running.All(one =>
                !scene.Silos[one].GetRequiredService<LocalRaft>().Opened.Channels.IsAlive(silo)
            )
        );

    // As a drain is stored that begins just before another silo goes down.
    private static async Task StoreDrainAsync(AdminScene scene, string silo)
    {
        var raft = scene.Silos[0].GetRequiredService<LocalRaft>().Opened;
        var moves = CatalogGroups
            .All(raft.Catalog.Current!)
            .Select(group => new CatalogStep.Move(new PlacementChange(group, [], [silo])));
        CatalogStep[] steps = [.. moves, new CatalogStep.Retire(silo), new CatalogStep.AwaitRemoval(silo)];
        Assert.True(await raft.Control.ProposeAsync(new CatalogChange(null, [.. steps]), CancellationToken.None));
    }

    private static async Task DrainAsync(Browser browser, string silo, string effect, string phrase)
    {
        await PressAsync(browser, $"Drain {silo}…");
        await WaitAsync(browser, "dialog[open]", effect);
        await KeepAsync(browser, $"console-drain-{silo}.png");
        await browser.TypeAsync("dialog[open] input", phrase + Enter);
        await UntilDialogClosedAsync(browser);
    }
}
