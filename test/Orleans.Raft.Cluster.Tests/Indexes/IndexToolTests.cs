using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>An operator works with indexes through the tool, and so through the HTTP API.</summary>
[Trait("Pace", "Light")]
[Trait("Suite", "Quick")]
public sealed class IndexToolTests
{
    private const string Viewer = $"--token {AdminScene.ViewToken}";

    [Fact]
    public async Task Indexes_are_listed_queried_with_typed_values_verified_rebuilt_and_dropped()
    {
        await using var indexes = new IndexScene();
        await indexes.StartAsync();
        var scene = indexes.Admin;
        await scene.ExpectAsync($"index list {Viewer}", 0, "Customer (text), Issued (instant, descending)");
        await QueryAsync(scene);
        await RefuseAsync(scene);

        await scene.ExpectAsync("index verify by-amount", 0, "right for 64 states");
        indexes.Surcharge = 100;
        var wrong = await scene.ExpectAsync("index verify by-amount --version 1", 1, "wrong for 64 of 64 states");
        Assert.Contains("invoice/", wrong.Output, StringComparison.Ordinal);
        Assert.DoesNotContain(
            "invoice/",
            (await scene.ExpectAsync($"job list --json {Viewer}")).Output,
            StringComparison.Ordinal
        );
        await scene.ExpectAsync("index rebuild by-amount", 1, "Not confirmed", input: "no\n");
        await scene.ExpectAsync("index rebuild by-amount --yes", 0, "is ready");
        await scene.ExpectAsync("index verify by-amount", 0, "right for 64 states");

        await scene.ExpectAsync("index drop by-amount --yes", 1, "Remove the declaration");
        await indexes.RestartWithoutByAmountAsync();
        await scene.ExpectAsync("index list", 0, "does not declare it");
        Assert.Equal(["1"], await KeysAsync(scene, "by-amount --equal friday --equal 100.5"));
        await scene.ExpectAsync("index verify by-amount", 1, "lacks its selectors");
        await scene.ExpectAsync("index drop by-amount --yes", 0, "was dropped");
        var left = Assert.Single((await scene.ExpectAsync("index list --json")).Json.Items("indexes"));
        Assert.Equal(("by-customer", "ready"), (left.Text("name"), left.Text("state")));
    }

    private static async Task QueryAsync(AdminScene scene)
    {
        Assert.Equal(["6", "5"], await KeysAsync(scene, "by-customer --equal alice --from 2027-01-05 --to 2027-01-07"));
        Assert.Equal(["5"], await KeysAsync(scene, "by-customer --equal alice --equal 2027-01-05T13:00+01:00"));
        Assert.Equal(["4", "11"], await KeysAsync(scene, "by-amount --equal monday --from -1 --to 17.5"));
        Assert.Equal(["62"], await KeysAsync(scene, "by-customer --equal null"));
        Assert.Equal(["63"], await KeysAsync(scene, "by-customer --equal "));
        Assert.Equal(["64"], await KeysAsync(scene, "by-customer --null 1"));
        Assert.Equal("60", (await scene.ExpectAsync("index query by-customer --prefix al --count")).Output.Trim());
        Assert.Equal("2048", (await scene.ExpectAsync("index query by-amount --sum amount")).Output.Trim());
        await scene.ExpectAsync("index query by-customer --equal alice --limit 2", 0, "2027-03-01T12:00:00Z");
        await scene.ExpectAsync("index query by-customer --equal bob", 0, "No state matches");
        var odd = await scene.ExpectAsync("index query by-customer --prefix <img", 0, "\\u001b[2J");
        Assert.DoesNotContain('\u001b', odd.Output);
    }

    private static async Task RefuseAsync(AdminScene scene)
    {
        (string Arguments, string Reason)[] mistakes =
        [
            ("by-customer --equal alice --from 01/05/2027", "is no value for column Issued. Type a time such as"),
            ("by-amount --equal someday", "one of Sunday, Monday"),
            ("by-amount --equal monday --equal 1,5", "a number such as 19.95"),
            ("by-amount --equal monday --equal 1 --equal 2", "more conditions"),
            ("by-amount --prefix Mon", "a prefix needs a column of text"),
            ("by-amount --null 2", "only if those before it have values"),
            ("by-amount --sum cents", "no single column or included value named 'cents'"),
            ("by-amount --null 3", "from 1 to 2"),
            ("by-amount --version 2", "There is no index 'by-amount' of version 2"),
            ("by-nothing", "There are: 'by-amount'"),
        ];
        foreach (var (arguments, reason) in mistakes)
        {
            var run = await scene.RunAsync($"index query {arguments}".Split(' '));
            Assert.True(run.Code != 0 && run.Errors.Contains(reason, StringComparison.Ordinal), $"{arguments}: {run}");
        }

        foreach (var command in (string[])["query by-amount", "query by-amount --count", "drop by-amount --yes"])
        {
            await scene.ExpectAsync($"index {command} {Viewer}", ExitCode.Unreachable);
        }
    }

    private static async Task<IEnumerable<string>> KeysAsync(AdminScene scene, string arguments) =>
        (await scene.ExpectAsync($"index query {arguments} --json"))
            .Json.Items("entries")
            .Select(entry => entry["state"]!.Text("programKey"));
}
