using Orleans.Raft.Cluster.Tests.Page;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

public sealed partial class ConsoleTests
{
    [SkippableFact]
    public async Task An_operator_queries_verifies_and_drops_indexes()
    {
        await using var browser = await Browser.StartAsync();
        await using var indexes = new IndexScene();
        await indexes.StartAsync();
        await browser.OpenAsync(new Uri(indexes.Admin.Url(0)));
        await WaitAsync(browser, "main", "requires a token");
        await browser.TypeAsync("#token", AdminScene.Token + Enter);
        await WaitAsync(browser, "nav", "Indexes");

        await OpenAsync(browser, "indexes", "by-customer");
        await browser.PressAsync("tbody button.plain", Enter);
        await browser.PressAsync("dialog button.primary", Enter);
        await WaitAsync(browser, "main", "right for 64 states");
        await KeepAsync(browser, "console-indexes.png");

        await browser.PressAsync("a.key[href*=by-customer]", Enter);
        await WaitAsync(browser, "main", "<img src=x");
        Assert.Equal(0, await CountAsync(browser, "main img"));
        await browser.PressAsync(".pager button:last-child", Enter);
        await WaitAsync(browser, "main", "14 shown");
        await browser.TypeAsync("input[name=equal1]", "alice");
        await browser.TypeAsync("input[name=from]", "yesterday" + Enter);
        await WaitAsync(browser, "main", "'yesterday' is no value for column Issued");
        await browser.ClickAsync("input[name=count]");
        await browser.TypeAsync("input[name=from]", "2027-02-25" + Enter);
        await WaitAsync(browser, "main", "5 in all");
        Assert.Equal(5, await CountAsync(browser, "tbody tr"));
        await KeepAsync(browser, "console-query.png");
        await browser.ResizeAsync(390, 844);
        const string Overflow = "return document.documentElement.scrollWidth - document.documentElement.clientWidth";
        Assert.Equal(0, (int)(await browser.EvaluateAsync(Overflow))!);
        await browser.PressAsync("tbody a.key", Enter);
        await WaitAsync(browser, "pre", "2027-03-01");

        await OpenAsync(browser, "indexes", "by-amount");
        await browser.PressAsync("a.key[href*=by-amount]", Enter);
        await WaitAsync(browser, "main", "Sum of");
        await browser.EvaluateAsync("document.querySelector('select[name=sum]').value = 'amount'");
        await browser.PressAsync("form.query button.primary", Enter);
        await WaitAsync(browser, "main", "64 in all. The sum of amount is 2048");

        await indexes.RestartWithoutByAmountAsync();
        await OpenAsync(browser, "indexes", "does not declare it");
        await browser.PressAsync("tbody button.risky", Enter);
        await browser.TypeAsync("dialog input", "drop" + Enter);
        await WaitAsync(browser, "main", "was dropped");
    }
}
