using System.Reflection;
using Orleans.Hosting;
using Orleans.Raft.Admin;
using Orleans.Raft.Cluster.Tests.Page;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>The console in Chromium. The screenshots are kept in the folder <c>artifacts</c>.</summary>
public sealed partial class ConsoleTests
{
    private const string Enter = "\uE007";
    private const string Markup = "<img src=x onerror=\"document.title='run'\">";

    private static readonly string Artifacts = Path.Combine(Programs.Repository, "artifacts");

    [SkippableFact]
    public async Task An_operator_signs_in_finds_and_clears_a_state_moves_a_leader_and_sees_a_silo_go()
    {
        await using var browser = await Browser.StartAsync();
        using var backups = new TemporaryDirectory();
        await using var scene = new AdminScene(silos: 3, founders: 3, groups: 60, (orleans, _) =>
            orleans.ConfigureRaftBackups(options => options.Directory = backups.Path)
        );
        await scene.StartAsync(0, 1, 2);
        await scene.Grains.GetGrain<IBasketGrain>(Markup).AddAsync(Markup);
        await scene.Grains.GetGrain<ITillGrain>(42).SetAsync(long.MaxValue);
        AdminSilo.Of(scene.Silos[0]).History.Sample();

        await browser.OpenAsync(new Uri(scene.Url(0)));
        await WaitAsync(browser, "main", "requires a token");
        await browser.TypeAsync("#token", AdminScene.Token + Enter);
        await WaitAsync(browser, "#verdict", "is healthy");
        await Until.AsyncTrue(() => CountAsync(browser, ".plot path.line"), lines => lines > 0);
        Assert.All(await browser.ConsoleErrorsAsync(), error =>
            Assert.Contains("401", error, StringComparison.Ordinal)
        );
        await KeepAsync(browser, "console.png");

        await browser.EvaluateAsync("sessionStorage.clear()");
        await browser.OpenAsync(
            new Uri(
                (await scene.ExpectAsync("console")).Output.Trim().Replace("/#", "/?new#", StringComparison.Ordinal)
            )
        );
        await WaitAsync(browser, "#verdict", "is healthy");
        Assert.Equal("#/", $"{await browser.EvaluateAsync("return location.hash")}");

        await BrowseStatesAsync(browser, scene);
        await EraseAsync(browser, scene);
        await MoveLeaderAsync(browser, scene);
        await BackUpAsync(browser);

        await scene.Silos.StopAsync(2);
        await OpenAsync(browser, "", "The silo s3");
        await browser.ClickAsync("#theme");
        await KeepAsync(browser, "console-degraded-dark.png");

        await browser.ResizeAsync(390, 844);
        foreach (
            var (page, text) in new[]
            {
                ("silos?name=s3", "Safety"),
                ("groups", "shop/0"),
                ("groups?id=shop/1", "Down"),
                ("jobs", "Back up the cluster"),
                ("backups", "before-upgrade"),
                ("autopilot", "Events"),
                ("reminders", "No reminder"),
                ("journals", "keeps no journals"),
                ("streams", "keeps no streams"),
                ("states", "till"),
                ("", "degraded"),
            }
        )
        {
            await OpenAsync(browser, page, text);
            Assert.Equal(
                (page, 0),
                (
                    page,
                    (int)
                        (
                            await browser.EvaluateAsync(
                                "return document.documentElement.scrollWidth - document.documentElement.clientWidth"
                            )
                        )!
                )
            );
        }

        await KeepAsync(browser, "console-phone.png");
        Assert.Empty(await browser.ConsoleErrorsAsync());
    }

    private static async Task BrowseStatesAsync(Browser browser, AdminScene scene)
    {
        await OpenAsync(browser, "states?programKey=42", "2A");
        await browser.PressAsync("a.key", Enter);
        await WaitAsync(browser, "main", "till/42 (stored as 2A)");
        await WaitAsync(browser, "pre", $"{long.MaxValue}");

        await OpenAsync(browser, "states", Markup);
        await browser.TypeAsync("input[type=search]", "<img");
        await Until.AsyncTrue(() => CountAsync(browser, "tbody tr"), rows => rows == 1);
        await browser.PressAsync("a.key", Enter);
        await WaitAsync(browser, "pre", "<img src=x");
        await browser.PressAsync("button.risky", Enter);
        await WaitAsync(browser, "dialog", Markup);
        Assert.Equal(0, await CountAsync(browser, "main img, dialog img, dialog button.danger:enabled"));
        await browser.TypeAsync("dialog input", "clear" + Enter);
        await WaitAsync(browser, "main", "No state matches");
        await scene.ExpectAsync("state list basket", 0, "No state matches");
    }

    private static async Task EraseAsync(Browser browser, AdminScene scene)
    {
        string[] keys = ["tenant-7/alice", "tenant-7/bob", "tenant-70/eve"];
        await Task.WhenAll(keys.Select(key => scene.Grains.GetGrain<IBasketGrain>(key).AddAsync("tea")));

        // The page of states is read again only after another one.
        await OpenAsync(browser, "reminders", "No reminder");
        await OpenAsync(browser, "states?type=basket", "tenant-70/eve");
        await browser.PressAsync("main button.risky", Enter);
        await browser.TypeAsync("dialog input", "tenant-7/" + Enter);
        await ConfirmAsync("2 states of basket");
        Assert.DoesNotContain(
            "tenant-7/",
            (await scene.ExpectAsync("state list basket", 0, "tenant-70/eve")).Output,
            StringComparison.Ordinal
        );

        await OpenAsync(browser, "states?type=basket", "tenant-70/eve");
        await browser.PressAsync("a.key", Enter);
        await WaitAsync(browser, "pre", "tea");
        await browser.PressAsync("main button.risky ~ button.risky", Enter);
        await browser.PressAsync("dialog input", Enter);
        await ConfirmAsync("1 state of basket");
        await scene.ExpectAsync("state list basket", 0, "No state matches");

        // A grain without a state has no page to begin from.
        await OpenAsync(browser, "erasures", "has deleted 2 states of basket");
        await browser.PressAsync("main button.risky", Enter);
        await browser.TypeAsync("dialog input[name=type]", "basket");
        await browser.TypeAsync("dialog input[name=programKey]", "tenant-7/alice" + Enter);
        await WaitAsync(browser, "dialog[open]", "It finds nothing of the grain basket/tenant-7/alice");
        await browser.PressAsync("dialog[open] button[type=button]", Enter);
        await UntilDialogClosedAsync(browser);

        async Task ConfirmAsync(string found)
        {
            await WaitAsync(browser, "dialog[open]", $"It finds {found}");
            Assert.Equal(0, await CountAsync(browser, "dialog button.danger:enabled"));
            await browser.TypeAsync("dialog[open] input", "erase" + Enter);
            await UntilDialogClosedAsync(browser);
            await WaitAsync(browser, "main", $"has deleted {found}");
            await WaitAsync(browser, "h1", "Receipt");
        }
    }

    private static async Task MoveLeaderAsync(Browser browser, AdminScene scene)
    {
        await OpenAsync(browser, "groups", "1 to 50 of 62");
        await browser.TypeAsync("input[type=search]", "shop/17");
        await Until.AsyncTrue(() => CountAsync(browser, "tbody tr"), rows => rows == 1);
        await browser.PressAsync("tbody a", Enter);
        await WaitAsync(browser, "main", " leader…");
        var before = (await scene.Silos.Management(0).GetGroupAsync("shop", 17)).Leader;
        await browser.PressAsync("tbody button.plain", Enter);
        await browser.PressAsync("dialog button.primary", Enter);
        await WaitAsync(browser, "#toast", "Done");
        await Until.AsyncTrue(
            () => scene.Silos.Management(0).GetGroupAsync("shop", 17),
            group => group.Leader is not null && group.Leader != before
        );
    }

    private static async Task BackUpAsync(Browser browser)
    {
        await OpenAsync(browser, "backups", "No running silo has a backup");
        await browser.PressAsync("main button.primary", Enter);
        await browser.TypeAsync("dialog input", "before-upgrade" + Enter);
        await WaitAsync(browser, "main", "The backup before-upgrade has");
        await WaitAsync(browser, "main", "Restore…");
        await UntilDialogClosedAsync(browser);
        await KeepAsync(browser, "console-backups.png");
        await browser.PressAsync("tbody button.risky", Enter);
        await browser.TypeAsync("dialog input", "restore" + Enter);
        await WaitAsync(browser, "body", "only be restored into an empty cluster");
    }

    private static async Task OpenAsync(Browser browser, string page, string text)
    {
        // Empties the page first, so that the wait cannot end on the previous one.
        await browser.EvaluateAsync($"document.querySelector('main').replaceChildren(); location.hash = '#/{page}'");
        await WaitAsync(browser, "main", text);
    }

    private static Task WaitAsync(Browser browser, string selector, string text) =>
        Until.AsyncTrue(() => browser.TextAsync(selector), found => found.Contains(text, StringComparison.Ordinal));

    private static async Task<int> CountAsync(Browser browser, string selector) =>
        (int)(await browser.EvaluateAsync($"return document.querySelectorAll('{selector}').length"))!;

    internal static async Task KeepAsync(Browser browser, string name)
    {
        Directory.CreateDirectory(Artifacts);
        await File.WriteAllBytesAsync(Path.Combine(Artifacts, name), await browser.ScreenshotAsync());
    }
}
