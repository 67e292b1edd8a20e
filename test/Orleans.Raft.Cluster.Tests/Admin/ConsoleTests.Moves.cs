using Orleans.Raft.Cluster.Tests.Page;
using Orleans.Raft.Cluster.Tests.Provider;
using Orleans.Raft.Cluster.Tests.Provider.Backing;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

public sealed partial class ConsoleTests
{
    [SkippableFact]
    public async Task An_operator_rehearses_starts_and_finishes_a_move()
    {
        const string First = "main section.card:first-of-type .actions";
        const string Empty = "main section.card:nth-of-type(2) .actions";
        await using var browser = await Browser.StartAsync();
        await using var redis = await DatabaseServer.StartAsync("redis");
        await using var scene = MoveToolTests.Scene(redis);
        await scene.StartAsync(0);
        await scene.Grains.GetGrain<ICounterGrain>("a").Increment();
        await browser.OpenAsync(new Uri(scene.Url(0)));
        await WaitAsync(browser, "main", "requires a token");
        await browser.TypeAsync("#token", AdminScene.Token + Enter);
        await WaitAsync(browser, "nav", "Moves");

        await OpenAsync(browser, "moves", "Default from old");
        await browser.PressAsync($"{First} button:first-child", Enter);
        await browser.PressAsync("dialog button.primary", Enter);
        await WaitAsync(browser, "main", "1 state can be moved");
        await browser.PressAsync($"{First} button:last-child", Enter);
        await browser.PressAsync("dialog button.primary", Enter);
        await WaitAsync(browser, First, "Finish");
        await browser.PressAsync($"{First} button.risky", Enter);
        await WaitAsync(browser, "dialog", "Raft has 1 listed state");
        await browser.TypeAsync("dialog input", "finish" + Enter);
        await WaitAsync(browser, "main", "The move is finished.");

        // The next provider's listing has no state, so the usual confirmation is not enough.
        await browser.PressAsync($"{Empty} button:last-child", Enter);
        await browser.PressAsync("dialog button.primary", Enter);
        await WaitAsync(browser, Empty, "Finish anyway");
        await browser.PressAsync($"{Empty} button.risky", Enter);
        await WaitAsync(browser, "dialog", "no state was found");
        await browser.TypeAsync("dialog input", "allow-unlisted" + Enter);
        await WaitAsync(browser, "main section.card:nth-of-type(2)", "The move is finished.");
    }
}
