using System.Text.Json.Nodes;
using Orleans.Raft.Cluster.Tests.Page;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

public sealed partial class ConsoleTests
{
    [SkippableFact]
    [Trait("Pace", "Alone")]
    [Trait("Suite", "Nightly")]
    public async Task The_console_and_a_watching_tool_follow_a_thousand_groups_while_their_silos_stop()
    {
        // With the groups of the catalog and of the reminders.
        const int All = 1002;
        await using var browser = await Browser.StartAsync();
        await using var scene = new AdminScene(silos: 3, founders: 3, groups: 1000);
        await scene.StartAsync(0, 1, 2);
        await using var watch = new Child(
            Programs.Command(
                Programs.Tool,
                $"status --watch --json --url {scene.Url(0)} --token {AdminScene.ViewToken}"
            )
        );
        var healthy = JsonNode.Parse(await watch.NextLineAsync("\"verdict\":\"healthy\""))!;
        Assert.Equal(All, healthy["groups"].Number("healthy"));

        await browser.OpenAsync(new Uri(scene.Url(0)));
        await WaitAsync(browser, "main", "requires a token");
        await browser.TypeAsync("#token", AdminScene.ViewToken + Enter);
        await WaitAsync(browser, "#verdict", "is healthy");
        await OpenAsync(browser, "groups", "1 to 50 of 1,002");
        Assert.Equal((All, 50), (await CountAsync(browser, ".tiles a"), await CountAsync(browser, "tbody tr")));
        await KeepAsync(browser, "console-1000-groups.png");
        await browser.ClickAsync(".pager button:last-child");
        await WaitAsync(browser, ".pager", "51 to 100 of 1,002");
        await browser.TypeAsync("input[type=search]", "shop/999");
        await Until.AsyncTrue(() => CountAsync(browser, "tbody tr"), rows => rows == 1);

        // Neither is asked again: both notice by themselves.
        await scene.Silos.StopAsync(2);
        await watch.NextLineAsync($"\"underReplicated\":{All},");
        await Until.AsyncTrue(() => CountAsync(browser, ".tiles a.warn"), tiles => tiles == All);
        await browser.ResizeAsync(390, 844);
        var overflow = await browser.EvaluateAsync(
            "return document.documentElement.scrollWidth - document.documentElement.clientWidth"
        );
        Assert.Equal(0, (int)overflow!);
        await KeepAsync(browser, "console-1000-groups-phone.png");
        Assert.All(await browser.ConsoleErrorsAsync(), error =>
            Assert.Contains("401", error, StringComparison.Ordinal)
        );
        await scene.ExpectAsync("status", 1, "and 997 more");

        await scene.Silos.StopTogetherAsync(0, 1);
        await watch.NextLineAsync("Any other silo can answer instead");
        Assert.Equal(ExitCode.Interrupted, await watch.TerminateAsync());
    }
}
