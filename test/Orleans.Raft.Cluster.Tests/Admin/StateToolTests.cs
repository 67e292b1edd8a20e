using System.IO.Compression;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Backups;
using Orleans.Raft.Tool;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>An operator finds, restores, edits and exports single states, and then reports a bug.</summary>
[Trait("Pace", "Light")]
public sealed class StateToolTests : IDisposable
{
    private const string Customer = "customer-4711";
    private const string Item = "earl-grey";

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task One_state_is_found_by_the_programs_key_restored_edited_and_exported_through_any_silo()
    {
        await using var scene = new AdminScene(silos: 2, founders: 2, groups: 2, (orleans, silo) =>
            orleans.ConfigureRaftBackups(options => options.Directory = PathOf($"s{silo + 1}"))
        );
        await scene.StartAsync(0, 1);
        await using var balancer = await scene.StartBalancerAsync();
        await scene.Grains.GetGrain<IBasketGrain>(Customer).AddAsync(Item);
        foreach (var key in (long[])[42, 66, 672, -1])
        {
            await scene.Grains.GetGrain<ITillGrain>(key).SetAsync(1000 + key);
        }

        await FindByEitherKeyAsync(scene);
        await RestoreAsync(scene, $"--url {balancer.Urls.Single()}");
        await PutAsync(scene);
        await ExportAsync(scene);
        await ImportAsync(scene);
        await ImportWhatJsonCannotHoldAsync(scene);
        await ReportWithoutAMajorityAsync(scene);
    }

    private static async Task FindByEitherKeyAsync(AdminScene scene)
    {
        var typed = await scene.ExpectAsync("state get till 42", 0, "This is till/42 (stored as 2A)");
        Assert.Equal("1042", typed.Output.Trim());
        Assert.Contains("write --stored-key 42", typed.Errors, StringComparison.Ordinal);
        Assert.Equal("1066", (await scene.ExpectAsync("state get till --stored-key 42")).Output.Trim());
        Assert.Equal("1672", (await scene.ExpectAsync("state get till 2A0")).Output.Trim());
        Assert.Equal("1042", (await scene.ExpectAsync("state get till --program-key 42")).Output.Trim());
        Assert.Equal("999", (await scene.ExpectAsync("state get till --program-key -1")).Output.Trim());
        await scene.ExpectAsync("state get till --program-key 2A", 1, "have integer keys");
        await RefuseMistakenNamesAsync(scene);
        var listed = Assert.Single(
            (await scene.ExpectAsync("state list --program-key 42 --json")).Json.Items("states")
        );
        Assert.Equal(("2A", "42", "integer"), (listed.Text("key"), listed.Text("programKey"), listed.Text("keyKind")));
        await scene.ExpectAsync("state list till", 0, "672");

        var reminder = new ReminderEntry
        {
            GrainId = scene.Grains.GetGrain<ITillGrain>(42).GetGrainId(),
            ReminderName = "close",
            StartAt = new DateTime(2100, 1, 1, 0, 0, 0, DateTimeKind.Utc),
            Period = TimeSpan.FromHours(2),
        };
        await scene.Silos[0].GetRequiredService<IReminderTable>().UpsertRow(reminder);
        await scene.ExpectAsync("reminder list --program-key 42", 0, "2100-01-01T00:00:00Z  2A");
        await scene.ExpectAsync("reminder list --program-key 66", 0, "No reminder matches");
    }

    private static async Task RefuseMistakenNamesAsync(AdminScene scene)
    {
        var before = (await scene.ExpectAsync("state export")).Output;
        (string Command, string Options)[] changes =
        [
            ("state clear", ""),
            ("state put", "--etag none"),
            ("state restore", "--from any"),
            ("erase", ""),
        ];
        foreach (var (command, options) in changes)
        {
            var refused = await scene.ExpectAsync($"{command} till 42 --yes {options}".Trim(), 1, "two readings", "7");
            Assert.Contains(
                $"For till/42 (stored as 2A), run 'orleans-raft {command} till --program-key 42'",
                refused.Errors,
                StringComparison.Ordinal
            );
            Assert.Contains(
                $"For till/66 (stored as 42), run 'orleans-raft {command} till --stored-key 42'",
                refused.Errors,
                StringComparison.Ordinal
            );
        }

        await scene.ExpectAsync("erase till --program-key 42 --dry-run", 0, "till/42 (stored as 2A). It finds 1 state");
        await scene.ExpectAsync("erase till --stored-key 42 --dry-run", 0, "till/66 (stored as 42). It finds 1 state");
        await scene.ExpectAsync("erase till 42+eu --yes", 1, "have integer keys, such as 42,");
        await scene.ExpectAsync("erase till alice --yes", 1, "have integer keys");
        foreach (var command in (string[])["erase BasketGrain kim --yes", "state get Shop.IBasketGrain kim"])
        {
            await scene.ExpectAsync(command, 1, "Did you mean the grain type 'basket'?");
        }

        foreach (var command in (string[])["erase --dry-run", "state list", "state export"])
        {
            await scene.ExpectAsync($"{command} --prefix 4", 0, "integer keys by their hexadecimal digits");
        }

        const string Lines = """
            {"type":"till","key":"50","value":8}
            {"type":"till","key":"1F4","programKey":"501","value":8}
            {"type":"basket","key":{"id":1},"value":{}}
            {"type":"BasketGrain","key":"kim","value":{}}
            """;
        var import = await scene.ExpectAsync("state import -", 1, "4 read, 0 written, 4 refused", Lines);
        Assert.All(
            ["\"programKey\":\"50\"", "\"storedKey\":\"50\"", "different grains", "text or a number", "type 'basket'?"],
            (string reason) => Assert.Contains(reason, import.Errors, StringComparison.Ordinal)
        );
        Assert.Equal(before, (await scene.ExpectAsync("state export")).Output);
    }

    private async Task RestoreAsync(AdminScene scene, string through)
    {
        await scene.ExpectAsync($"backup create --name before --url {scene.Url(1)}");
        await scene.ExpectAsync($"backup download before --to {PathOf("laptop")} {through}");
        BackupToolTests.AssertPrivate(Directory.GetFiles(PathOf("s2/before")));
        await scene.Grains.GetGrain<ITillGrain>(66).SetAsync(5);
        var others = (await scene.ExpectAsync("state export till")).Output;

        var basket = scene.Grains.GetGrain<IBasketGrain>(Customer);
        var original = (await scene.ExpectAsync($"state get basket {Customer} --json")).Json.Text("payload");
        await scene.ExpectAsync($"state clear basket {Customer} --yes", 0, "'orleans-raft state restore'");
        await scene.ExpectAsync($"state get basket {Customer} --from before {through}", 0, Item);
        await scene.ExpectAsync($"state restore basket {Customer} --from before", 1, "will be created", input: "no\n");
        await scene.ExpectAsync($"state get basket {Customer} --name contents", 1, "has no such state");
        await scene.ExpectAsync($"state restore basket {Customer} --from before --yes {through}", 0, "was restored");
        Assert.Equal(original, (await scene.ExpectAsync($"state get basket {Customer} --json")).Json.Text("payload"));
        await basket.AddAsync("milk");
        Assert.Equal(2, await basket.CountAsync());

        var local = $"--from {PathOf("laptop/before")} {through}";
        await scene.ExpectAsync($"state restore basket {Customer} {local} --yes", 0, "will be overwritten");
        Assert.Equal(1, await basket.CountAsync());
        Assert.Equal(others, (await scene.ExpectAsync("state export till")).Output);
        var old = (await scene.ExpectAsync($"state get till 42 {local} --json")).Json;
        Assert.Equal((1042, true), (old.Number("value"), old["ambiguity"] is not null));
        await RefuseOtherTypeAsync(scene, old);
        await scene.ExpectAsync($"state get till --stored-key 672 {local}", 1, "till/1650 (stored as 672)");
        await scene.ExpectAsync($"state get till --program-key 672 {local}", 0, "1672");
        await scene.ExpectAsync("state get till 42 --from nothing", 1, "No running silo has a backup");
        await File.AppendAllTextAsync(PathOf("laptop/before/2-shop.bak"), "?");
        await scene.ExpectAsync($"state restore till 2A {local} --yes", 1, "damaged");
    }

    // As if the basket's state had been a number when the backup was taken.
    private static async Task RefuseOtherTypeAsync(AdminScene scene, JsonNode number)
    {
        var state = (await scene.ExpectAsync($"state get basket {Customer} --json")).Json["state"]!;
        using var client = new AdminClient(scene.Url(0), AdminScene.Token, CancellationToken.None);
        var refusal = await Assert.ThrowsAsync<CommandException>(() =>
            client.PostAsync(
                "state/restore",
                Convert.FromBase64String(number.Text("payload")),
                ("id", state.Text("id")),
                ("etag", state.Text("etag")),
                ("serializerId", number.Text("serializerId"))
            )
        );
        Assert.Contains("could not read this state", refusal.Message, StringComparison.Ordinal);
    }

    private async Task PutAsync(AdminScene scene)
    {
        var found = (await scene.ExpectAsync($"state get basket {Customer} --json")).Json;
        found["value"]!["Items"]!.AsArray().Add("Grüntee");
        await File.WriteAllTextAsync(
            PathOf("edited.json"),
            found["value"]!.Print().ReplaceLineEndings("\r\n"),
            Encoding.Unicode
        );
        var put = $"state put basket {Customer} --file {PathOf("edited.json")} --yes --etag";
        await scene.ExpectAsync($"{put} none", 1, "Read it again");
        await scene.ExpectAsync($"{put} {found["state"]!["etag"]}", 0, "was written");
        await scene.ExpectAsync($"{put} {found["state"]!["etag"]}", 1, "Read it again");
        Assert.True(
            JsonNode.DeepEquals(found["value"], (await scene.ExpectAsync($"state get basket {Customer}")).Json)
        );
        Assert.Equal(2, await scene.Grains.GetGrain<IBasketGrain>(Customer).CountAsync());

        await scene.ExpectAsync("state put till --program-key 10 --etag 1 --yes", 1, "the ETag 'none'", input: "7");
        await scene.ExpectAsync("state put till --program-key 10 --etag none --yes", 0, "till/10 (stored", input: "7");
        await scene.ExpectAsync("state put till 0a --etag none --yes", 1, "have integer keys", input: "7");
        await scene.ExpectAsync("state put nothing 1 --etag none --yes", 1, "cannot be checked", input: "7");
        await scene.ExpectAsync($"state put till B --etag none --yes --token {AdminScene.ViewToken}", 3, input: "7");
    }

    private async Task ExportAsync(AdminScene scene)
    {
        await Task.WhenAll(
            Enumerable.Range(1000, 1000).Select(key => scene.Grains.GetGrain<ITillGrain>(key).SetAsync(key))
        );
        await scene.ExpectAsync($"state export --to {PathOf("all.jsonl")}", 0, "1,006");
        await scene.ExpectAsync($"state export --to {PathOf("all.jsonl")}", 1, "exists already");
        BackupToolTests.AssertPrivate(PathOf("all.jsonl"));
        var lines = (await File.ReadAllLinesAsync(PathOf("all.jsonl"))).ToDictionary(
            line => JsonNode.Parse(line)!.Text("programKey"),
            line => JsonNode.Parse(line)!["value"]!
        );
        Assert.Equal((1006, 1999, "Grüntee"), (lines.Count, (int)lines["1999"], $"{lines[Customer]["Items"]![1]}"));
    }

    private async Task ImportAsync(AdminScene scene)
    {
        await scene.ExpectAsync($"state import {PathOf("all.jsonl")} --from-line 1001", 0, "6 read, 0 written, 6 kept");

        // The same states under new keys, as different programs save them.
        var exported = (await scene.ExpectAsync("state export basket")).Output.Split('\n')[0];
        (string End, Encoding Encoding)[] forms =
        [
            ("\n", new UTF8Encoding()),
            ("\r\n", Encoding.UTF8),
            ("\r\n\r\n \n", Encoding.Unicode),
        ];
        foreach (var (form, (end, encoding)) in forms.Index())
        {
            var copy = JsonNode.Parse(exported)!;
            copy["key"] = $"copy-{form}";
            copy.AsObject().Remove("programKey");
            string[] lines = [copy.PrintLine(), $$"""{"type":"till","programKey":{{5000 + form}},"value":7}"""];
            await File.WriteAllTextAsync(PathOf("new.jsonl"), string.Join(end, lines), encoding);
            await scene.ExpectAsync(
                $"state import {PathOf("new.jsonl")} --dry-run",
                0,
                "would end with: 2 read, 2 written"
            );
            await scene.ExpectAsync($"state import {PathOf("new.jsonl")}", 0, "States: 2 read, 2 written, 0 refused.");
            Assert.True(
                JsonNode.DeepEquals(copy["value"], (await scene.ExpectAsync($"state get basket copy-{form}")).Json)
            );
        }

        await scene.ExpectAsync("state clear till --program-key 5000 --yes");
        const string Mixed = """
            {"type":"till","programKey":5000,"value":8}

            {"type":"till","programKey":6000,"value":"many"}
            {"type":"till","key":6001,"value":8}
            {"type":"basket","key":"b","value":{"Itemz":["tea"]}}
            {"type":"basket","key":"c","serializerId":1,"payload":"////"}
            {"type":"basket",
            {"type":"basket","key":"d","value":{"Items":["tea"]}}
            """;
        var run = await scene.ExpectAsync("state import -", 1, "7 read, 1 written, 1 cleared, 5 refused", Mixed);
        Assert.Equal(
            [
                "Line 1, till/5000 (stored as 1388)",
                "Line 3, till/6000 (stored as 1770)",
                "Line 4",
                "Line 5, basket/b",
                "Line 6, basket/c",
                "Line 7",
            ],
            run.Errors.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => line.Split(':')[0])
        );
        Assert.Equal(1, await scene.Grains.GetGrain<IBasketGrain>("d").CountAsync());
    }

    // A binder's value differs at each reading.
    private static string WithoutValue(string line)
    {
        var fields = line.Length == 0 ? [] : JsonNode.Parse(line)!.AsObject();
        fields["value"] = null;
        return fields.PrintLine();
    }

    private static async Task ImportWhatJsonCannotHoldAsync(AdminScene scene)
    {
        var binders = BinderGrain.Kinds.ToDictionary(kind => kind, kind => scene.Grains.GetGrain<IBinderGrain>(kind));
        await Task.WhenAll(binders.Values.Select(binder => binder.FillAsync()));
        var exported = (await scene.ExpectAsync("state export binder")).Output;
        var lines = exported.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => JsonNode.Parse(line)!);
        Assert.Equal(["null", "plain"], lines.Where(line => line["payload"] is null).Select(line => line.Text("key")));

        var feed = (await scene.ExpectAsync("state changes --provider shop")).Output.Split('\n');
        Assert.Subset(feed.Select(WithoutValue).ToHashSet(), exported.Split('\n').Select(WithoutValue).ToHashSet());
        var ofBinders = feed.Where(line =>
            line.Contains("\"binder\"", StringComparison.Ordinal)
            || !line.Contains("\"type\"", StringComparison.Ordinal)
        );
        foreach (var text in (string[])[exported, string.Join('\n', ofBinders)])
        {
            await scene.ExpectAsync(
                "state import - --mode replace --yes",
                0,
                $"{binders.Count} written, 0 refused",
                text
            );
            foreach (var (kind, binder) in binders)
            {
                Assert.True(await binder.IsAsFilledAsync(), kind);
            }
        }

        const string Beside = """{"type":"binder","key":"x","Name":"a","value":{}}""";
        await scene.ExpectAsync("state import -", 1, "unknown field 'Name'", Beside);
        var huge = $$$"""{"type":"binder","key":"x","value":{"Name":"{{{new string('x', 14 << 20)}}}"}}""";
        await scene.ExpectAsync("state import -", 1, "With the provider's MaxStateSize, it may have", huge);
        await scene.ExpectAsync("state import -", 1, "The text is a JSON array", $"[\n{exported}]");
    }

    private async Task ReportWithoutAMajorityAsync(AdminScene scene)
    {
        await scene.Silos.StopAsync(1);
        await Until.AsyncTrue(() => scene.RunAsync(["status"]), run => run.Code == 2);
        var both = $"--url {scene.Url(1)},{scene.Url(0)} --directory {scene.DirectoryOf(1)}";
        await scene.ExpectAsync($"debug zip {PathOf("report.zip")} {both}", 0, "parts are missing");
        BackupToolTests.AssertPrivate(PathOf("report.zip"));
        await ZipFile.ExtractToDirectoryAsync(PathOf("report.zip"), PathOf("report"));
        var texts = Directory
            .GetFiles(PathOf("report"), "*", SearchOption.AllDirectories)
            .ToDictionary(path => Path.GetRelativePath(PathOf("report"), path).Replace('\\', '/'), File.ReadAllText);
        Assert.Equal("unavailable", JsonNode.Parse(texts["console-2/status.json"])!.Text("verdict"));
        var options = JsonNode.Parse(texts["console-2/diagnostics.json"])!["silos"]!["s1"]!["options"]!;
        Assert.Equal(
            ("2", "(set)"),
            (options["RaftGrainStorageOptions shop"]!.Text("Groups"), options["RaftAdminOptions"]!.Text("ViewToken"))
        );
        Assert.Contains("Read a state", texts["console-2/jobs.json"], StringComparison.Ordinal);
        Assert.Contains("shop/1", texts["directory-1/inspect.txt"], StringComparison.Ordinal);
        Assert.Contains("does not answer", texts["console-1/status.failed.txt"], StringComparison.Ordinal);
        Assert.All([Customer, Item, AdminScene.Token, AdminScene.ViewToken], (string secret) =>
            Assert.DoesNotContain(secret, string.Concat(texts.Values), StringComparison.Ordinal)
        );
    }

    private string PathOf(string name) => Path.Combine(_directory.Path, name);
}
