using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Orleans.Raft.Cluster.Tests.Page;
using Orleans.Raft.Cluster.Tests.Samples;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <content>Every page of the console, and the demo's own, while silo processes are killed and return.</content>
public sealed partial class ConsoleTests
{
    private const string Unknown = "not known";

    // What each page shows of a cluster that works, and what it shows without a majority.
    private static readonly (string Page, string Working, string Stopped)[] DemoPages =
    [
        ("silos", "Round trips", "The voters are not known"),
        ("silos?name=s3", "short maintenance needs no drain", "No answer from"),
        ("groups", "raft/0", "Unavailable"),
        ("usage", "visit", "The states are not known"),
        ("usage?orphans=all", "Nothing is orphaned", "The search is incomplete"),
        ("autopilot", "Events", "No answer from"),
        ("jobs", "know of no job", "The jobs of s2, s3 are not known"),
        ("jobs", "No backlog", "The background work of s2, s3 is not known"),
        ("backups", "Last good backup", "No answer from"),
        ("states?type=visit", "Key in the program", Unknown),
        ("indexes", "by-number", Unknown),
        ("moves", "No provider declares a move", "No answer from"),
        ("reminders", "count-minutes", Unknown),
        ("journals", "keeps no journals", "keeps no journals"),
        ("streams?list=events", "visits/all", Unknown),
        ("streams?provider=events&namespace=visits&key=all", "latestvisit/all", Unknown),
        ("streams", "Queues", "may be missing"),
    ];

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public async Task No_page_says_what_it_does_not_know_while_one_and_two_silos_are_down_or_after_their_return()
    {
        await using var browser = await Browser.StartAsync();
        using var data = new TemporaryDirectory();
        var url = $"http://127.0.0.1:{LoopbackPorts.TakeAt([0])}";
        var arguments = $"--urls {url} --silo-port {SampleRun.FreePorts()}";
        KeyValuePair<string, string>[] variables = [new("Orleans__Raft__RequestTimeout", "00:00:03")];
        await using var demo = new Child(Programs.Command(Programs.Sample("Demo"), arguments, variables, data.Path))
        {
            Limit = TimeSpan.FromMinutes(3),
        };
        await demo.WaitForLineAsync($"Open {url}");
        await browser.OpenAsync(new Uri(url));
        await WaitAsync(browser, "#check", "that were looked up, 0 are missing");

        await browser.OpenAsync(new Uri($"{url}/admin/#/groups?id=raft/0"));
        await WaitAsync(browser, "main", "Split…");
        await OpenAsync(browser, "groups?id=orleans-streams-events/0", "Verify…");
        Assert.DoesNotContain("Split…", await browser.TextAsync("main"), StringComparison.Ordinal);

        await OpenAsync(browser, "silos?name=s3", "Safety");
        await PressAsync(browser, "Remove s3…");
        await WaitAsync(browser, "dialog[open]", "no spare runs that could take its vote");
        Assert.Equal(0, await CountAsync(browser, "dialog input, dialog button.danger"));

        await browser.OpenAsync(new Uri(url));
        await PressAsync(browser, "Crash s3");
        await WaitAsync(browser, "#meaning", "are a majority");
        await VisitPagesAsync(static page => page.Working);
        await WaitAsync(browser, "#caveats", "No answer from s3.");

        await browser.OpenAsync(new Uri(url));
        await PressAsync(browser, "Crash s2");
        await WaitAsync(browser, "#meaning", "is no majority");
        var acknowledged = await CountAcknowledgedAsync();
        await browser.OpenAsync(new Uri(url));
        await WaitAsync(browser, "#check", "None was looked up");
        Assert.InRange(await CountAcknowledgedAsync(), Math.Max(1, acknowledged), int.MaxValue);
        await VisitPagesAsync(static page => page.Stopped);

        await OpenAsync(browser, "reminders", "The error of this page");
        await WaitAsync(browser, "[role=alert] b", "Reads and writes fail in");
        await KeepAsync(browser, "console-outage.png");
        await OpenAsync(browser, "streams", "may be missing");

        // The page Streams stays open, and must lose its error by itself.
        using var http = new HttpClient { BaseAddress = new Uri(url) };
        var starting = http.PutAsync(new Uri("/stopped", UriKind.Relative), null);
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(300));
        var wasStarting = false;
        while (await pace.WaitForNextTickAsync() && !starting.IsCompleted)
        {
            wasStarting |= await http.GetStringAsync(new Uri("/starting", UriKind.Relative)) == "s2,s3";
            var status = await http.GetStringAsync(new Uri("/admin/api/v1/status", UriKind.Relative));
            Assert.DoesNotMatch("Exception|   at ", status);
            var now = JsonNode.Parse(status)!;
            Assert.All(
                now.Items("silos")
                    .Where(one => status.Contains($"The silo {one["name"]} is starting.", StringComparison.Ordinal)),
                one =>
                {
                    Assert.Matches("joining|live", one.Text("state"));
                    Assert.DoesNotContain(one.Text("name"), $"{now["headline"]?["step"]}", StringComparison.Ordinal);
                }
            );
        }

        (await starting).EnsureSuccessStatusCode();
        Assert.True(wasStarting, "The demo has never said that s2 and s3 are starting.");
        await WaitAsync(browser, "#side", "Healthy");
        await Until.AsyncTrue(() => CountAsync(browser, "main .notice.bad"), static errors => errors == 0);
        await VisitPagesAsync(static page => page.Working);
        await browser.ResizeAsync(375, 800);
        await OpenAsync(browser, "autopilot", "s2 is running again");
        var events = (await browser.EvaluateAsync("return document.querySelector('main').innerText"))!.ToString();
        Assert.Matches(@"\d\d:\d\d:\d\dZ\s+s2 is running again", events);
        Assert.DoesNotMatch("(?s)s2 went down.*s2 is running again", events);

        await browser.OpenAsync(new Uri(url));
        await WaitAsync(browser, "#check", "that were looked up, 0 are missing");

        async Task VisitPagesAsync(Func<(string Page, string Working, string Stopped), string> expected)
        {
            await browser.OpenAsync(new Uri($"{url}/admin/"));
            await WaitAsync(browser, "#verdict", "The cluster is");
            foreach (var page in DemoPages)
            {
                await OpenAsync(browser, page.Page, expected(page));
                var text = await Until.AsyncTrue(
                    () => browser.TextAsync("main"),
                    static found => !found.Contains("Loading…", StringComparison.Ordinal)
                );
                Assert.DoesNotMatch("There are no states|No state matches|No stream has|No index is|Exception", text);
            }
        }

        async Task<int> CountAcknowledgedAsync() =>
            int.Parse(Regex.Match(await browser.TextAsync("#check"), @"\d+").Value, provider: null);
    }

    // Waits for the button or link with a label, and clicks it.
    private static Task PressAsync(Browser browser, string label) =>
        Until.AsyncTrue(
            async () =>
                (bool)
                    (
                        await browser.EvaluateAsync(
                            "const found = [...document.querySelectorAll('button:enabled, a')]"
                                + $".find(one => one.textContent === '{label}'); found?.focus(); "
                                + "found?.click(); return !!found"
                        )
                    )!,
            static isPressed => isPressed
        );
}
