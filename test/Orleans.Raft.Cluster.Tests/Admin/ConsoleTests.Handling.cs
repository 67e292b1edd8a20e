using Amazon.Runtime;
using Amazon.S3;
using Azure.Storage.Blobs;
using Orleans.Hosting;
using Orleans.Raft.Admin;
using Orleans.Raft.Cluster.Tests.Backups;
using Orleans.Raft.Cluster.Tests.Page;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <content>Dialogs, the focus, filters and reloads, and the page of backups in object stores.</content>
public sealed partial class ConsoleTests
{
    // Holds back the answers to the requests whose address has a text, until release() is called.
    private const string Hold = """
        const send = window.fetch;
        const held = new Promise(resolve => { window.release = () => { window.fetch = send; resolve(); }; });
        window.fetch = async (url, options) => {
          const answer = await send(url, options);
          await (url.includes(text) && held);
          return answer;
        };
        """;

    // Shows each job as it was started for three seconds, as a slow store of backups would.
    private const string SlowJobs = """
        const send = window.fetch;
        let until;
        window.fetch = async (url, options) => {
          const answer = await send(url, options);
          const job = await answer.clone().json();
          return job.startedBy && Date.now() < (until ??= Date.now() + 3000)
            ? Response.json({ ...job, state: 'running', total: 0, message: '' }) : answer;
        };
        """;

    [SkippableFact]
    public async Task Back_and_Cancel_end_a_dialog_and_no_page_shows_the_answer_to_an_earlier_question()
    {
        await using var browser = await Browser.StartAsync();
        using var backups = new TemporaryDirectory();
        await using var scene = new AdminScene(silos: 1, founders: 1, groups: 1, (orleans, _) =>
            orleans.ConfigureRaftBackups(options => options.Directory = backups.Path)
        );
        await scene.StartAsync(0);
        await scene.Grains.GetGrain<IBasketGrain>("alice").AddAsync(new string('x', 2000));
        await scene.Grains.GetGrain<ITillGrain>(256).SetAsync(1);
        AdminSilo.Of(scene.Silos[0]).History.Sample();
        await scene.ExpectAsync("backup create --name first");
        await SignInAsync(browser, scene);

        await OpenAsync(browser, "usage", "Load by grain type");
        await WaitAsync(browser, "main", "256100");
        await OpenAsync(browser, "groups?id=shop/0", "Split…");
        await PressAsync(browser, "Split…");
        await browser.EvaluateAsync("history.back()");
        await UntilDialogClosedAsync(browser);

        await OpenAsync(browser, "jobs", "No backlog");
        await OpenAsync(browser, "backups", "Back up now…");
        await browser.EvaluateAsync(SlowJobs);
        await PressAsync(browser, "Back up now…");
        await browser.TypeAsync("dialog input", "first" + Enter);
        await WaitAsync(browser, "dialog[open] [role=alert]", "first");
        Assert.DoesNotContain("Started", await browser.TextAsync("#toast"), StringComparison.Ordinal);
        await PressAsync(browser, "Cancel");

        await OpenAsync(browser, "autopilot", "Pause…");
        await PressAsync(browser, "Pause…");
        await browser.TypeAsync("dialog input", "5" + Enter);
        await WaitAsync(browser, "h1", "Paused");
        Assert.Equal("MAIN", $"{await browser.EvaluateAsync("return document.activeElement.tagName")}");
        await OpenAsync(browser, "", "The autopilot is paused");
        await PressAsync(browser, "Resume…");
        await PressAsync(browser, "Resume");
        await WaitAsync(browser, "#toast", "not paused");

        await OpenAsync(browser, "states?programKey=256&prefix=2", "No state matches");
        await OpenAsync(browser, "states", "alice");
        await browser.EvaluateAsync($"const text = 'prefix=';{Hold}");
        await browser.TypeAsync("input[type=search]", "1");
        await WaitAsync(browser, "main", "Searching…");
        Assert.Equal(0, await CountAsync(browser, "tbody tr"));
        await browser.EvaluateAsync("release()");
        await WaitAsync(browser, "tbody", "256");
        Assert.Equal("1", $"{await browser.EvaluateAsync("return document.activeElement.value")}");

        await PressAsync(browser, "Find in backups…");
        await browser.TypeAsync("dialog input[name=type]", "basket");
        await browser.TypeAsync("dialog input[name=programKey]", "alice" + Enter);
        await WaitAsync(browser, "main", "Restore…");
        await browser.EvaluateAsync("document.querySelector('main').replaceChildren(); location.reload()");
        await PressAsync(browser, "Restore…");
        await browser.EvaluateAsync($"const text = 'dryRun';{Hold}");
        await PressAsync(browser, "Read");
        await PressAsync(browser, "Cancel");
        await browser.EvaluateAsync("release()");

        // The cancelled read has ended by the time that this one has.
        await PressAsync(browser, "Search again…");
        await PressAsync(browser, "Search");
        await WaitAsync(browser, "#toast", "have been searched");
        Assert.DoesNotContain("Restore this", await browser.TextAsync("dialog"), StringComparison.Ordinal);
        await PressAsync(browser, "Restore…");
        await PressAsync(browser, "Read");
        await WaitAsync(browser, "dialog", "These are the first 1,000 of");
        await PressAsync(browser, "Cancel");
        await WaitAsync(browser, "#caveats", "ago, and may have changed");
    }

    [SkippableTheory]
    [InlineData("s3")]
    public async Task An_encrypted_backup_in_an_object_store_is_taken_verified_found_by_its_time_and_deleted(
        string kind
    )
    {
        await using var browser = await Browser.StartAsync();
        await using StoreServer server = kind is "s3" ? await S3Server.StartAsync() : await AzureServer.StartAsync();
        using var s3 = new AmazonS3Client(
            new BasicAWSCredentials(S3Server.AccessKey, S3Server.SecretKey),
            new AmazonS3Config { ServiceURL = server.Endpoint, ForcePathStyle = true }
        );
        var azure = new BlobContainerClient(
            AzureServer.ConnectionStringFor(server.Endpoint, AzureServer.Key),
            "backups"
        );
        await (kind is "s3" ? Task.CompletedTask : azure.CreateAsync());
        var key = RestorePoints.NewKey();
        await using var scene = NewScene();
        await scene.StartAsync(0);
        await scene.Grains.GetGrain<IBasketGrain>("alice").AddAsync("tea");
        await SignInAsync(browser, scene);

        await OpenAsync(browser, "backups", "With the key 2027");
        await PressAsync(browser, "Back up now…");
        await browser.TypeAsync("dialog input", "first" + Enter);
        await WaitAsync(browser, "main", "Key 2027");
        await UntilDialogClosedAsync(browser);
        await PressAsync(browser, "Verify…");
        await PressAsync(browser, "Verify");
        await WaitAsync(browser, "main", "is intact");
        await UntilDialogClosedAsync(browser);

        // Any time that the page shows can be given.
        var latest = await browser.EvaluateAsync(
            "return document.querySelector('main').innerText.match(/\\d{4}-[-\\d]+[T ][\\d:.]+Z/g).sort().at(-1)"
        );
        var found = await scene.RunAsync(["backup", "verify", "--at", $"{latest}"]);
        Assert.True(found.Code == 0, $"{found}");

        // Only the object store can tell another cluster of the erasure.
        await scene.ExpectAsync("erase basket alice --note T-1 --yes");
        await using (var restored = NewScene())
        {
            await restored.StartAsync(0);
            await restored.ExpectAsync("restore first --yes", 0, "It has repeated 1 erasure");
            await restored.ExpectAsync("state list basket", 0, "No state matches");
            await restored.ExpectAsync("erase list --json", 0, "T-1");
        }

        await PressAsync(browser, "Delete…");
        await browser.TypeAsync("dialog input", "delete" + Enter);
        await WaitAsync(browser, "main", "No running silo has a backup");

        AdminScene NewScene() =>
            new(silos: 1, founders: 1, groups: 1, (orleans, _) =>
                (
                    kind is "s3" ? orleans.UseRaftS3Backups(s3, S3Server.Bucket) : orleans.UseRaftAzureBackups(azure)
                ).ConfigureRaftBackups(options => (options.Keys["2027"], options.EncryptWith) = (key, "2027"))
            );
    }

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public Task An_encrypted_backup_in_Azure_is_taken_verified_found_by_its_time_and_deleted() =>
        An_encrypted_backup_in_an_object_store_is_taken_verified_found_by_its_time_and_deleted("azure");

    private static async Task SignInAsync(Browser browser, AdminScene scene)
    {
        await browser.OpenAsync(new Uri($"{scene.Url(0)}/#token={AdminScene.Token}"));
        await WaitAsync(browser, "#verdict", "The cluster");
    }

    private static Task UntilDialogClosedAsync(Browser browser) =>
        Until.AsyncTrue(
            async () =>
                await browser.EvaluateAsync("return document.querySelector('dialog[open]')?.innerText ?? 'closed'"),
            static text => $"{text}" == "closed"
        );
}
