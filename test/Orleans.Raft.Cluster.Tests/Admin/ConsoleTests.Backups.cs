using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Backups;
using Orleans.Raft.Cluster.Tests.Page;
using Orleans.Raft.Storage.Backup;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

public sealed partial class ConsoleTests
{
    [SkippableFact]
    public async Task An_operator_sees_the_restore_points_the_key_and_a_failure_of_increments_and_chooses_a_time()
    {
        await using var browser = await Browser.StartAsync();
        using var directory = new TemporaryDirectory();
        var (key, isDown) = (RestorePoints.NewKey(), false);
        var held = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var sink = new WatchedSink(directory.Path)
        {
            BeforeWrite = (name, file, token) =>
                Volatile.Read(ref isDown) ? throw new IOException(Markup)
                : name == "held" && file == BackupManifest.Complete ? held.Task.WaitAsync(token)
                : Task.CompletedTask,
        };
        await using var scene = new AdminScene(silos: 1, founders: 1, groups: 1, (orleans, _) =>
            orleans
                .With(RestorePoints.Schedule())
                .ConfigureRaftBackups(options => (options.Keys["2027"], options.EncryptWith) = (key, "2027"))
                .Services.AddSingleton<IRaftBackupSink>(sink)
        );
        await scene.StartAsync(0);
        await scene.Grains.GetGrain<IBasketGrain>("alice").AddAsync("tea");
        var restorePoint = await RestorePoints.NextAsync(sink);

        await browser.OpenAsync(new Uri(scene.Url(0)));
        await WaitAsync(browser, "main", "requires a token");
        await browser.TypeAsync("#token", AdminScene.Token + Enter);
        await WaitAsync(browser, "#verdict", "The cluster");
        await RestoreClearedStateAsync(browser, scene, sink);
        await OpenAsync(browser, "backups", "Times that can be restored");
        await WaitAsync(browser, "main", "With the key 2027");
        await WaitAsync(browser, "main", RestorePointTime.Show((await sink.ListBackupsAsync())[^1].Time));
        Assert.DoesNotContain(key, await browser.TextAsync("main"), StringComparison.Ordinal);
        await KeepAsync(browser, "console-increments.png");
        await ShowBackupBeingWrittenAsync(browser, scene, held);

        await browser.PressAsync(".card-head button.risky", Enter);
        await browser.TypeAsync("dialog input", "2020-01-05T14:30" + Enter);
        await WaitAsync(browser, "dialog", "has no time zone");
        Assert.Equal("at", $"{await browser.EvaluateAsync("return document.activeElement.name")}");
        await browser.EvaluateAsync("document.querySelector('dialog input').value = ''");
        await browser.TypeAsync("dialog input", RestorePoints.At(restorePoint).Split(' ')[1] + Enter);
        await WaitAsync(browser, "dialog", $"Restore {restorePoint.Name}?");
        await KeepAsync(browser, "console-mark.png");
        await browser.TypeAsync("dialog input", "restore" + Enter);
        await WaitAsync(browser, "body", "only be restored into an empty cluster");

        Volatile.Write(ref isDown, true);
        await WaitAsync(browser, "main", $"failed: {Markup}");
        Assert.Equal(0, await CountAsync(browser, "main img"));
        await Until.AsyncTrue(
            () => scene.RunAsync(["status"]),
            run => run.Output.Contains("The last increment is", StringComparison.Ordinal)
        );
        await browser.ResizeAsync(390, 844);
        const string Overflow = "return document.documentElement.scrollWidth - document.documentElement.clientWidth";
        Assert.Equal(0, (int)(await browser.EvaluateAsync(Overflow))!);
        Assert.All(await browser.ConsoleErrorsAsync(), error => Assert.Matches("40[01]", error));
    }

    private static async Task ShowBackupBeingWrittenAsync(Browser browser, AdminScene scene, TaskCompletionSource held)
    {
        const string Row = "tr[data-key^=held]";
        await browser.ResizeAsync(1280, 1400);
        var creating = scene.ExpectAsync("backup create --name held");
        await WaitAsync(browser, Row, "Being written");
        Assert.DoesNotMatch("Unusable|Delete", await browser.TextAsync(Row));
        await scene.ExpectAsync("backup list", 0, "being written");
        await WaitAsync(browser, "main", "increments after");
        await KeepAsync(browser, "console-being-written.png");

        // The buttons stick to the right edge, and would cover a column of a table that scrolls.
        const string Hidden =
            $"const box = document.querySelector('{Row}').closest('.scroll'); return box.scrollWidth - box.clientWidth";
        Assert.Equal(0, (int)(await browser.EvaluateAsync(Hidden))!);
        held.SetResult();
        await creating;
        await WaitAsync(browser, Row, "Delete…");
    }

    private async Task RestoreClearedStateAsync(Browser browser, AdminScene scene, IRaftBackupSink sink)
    {
        await scene.ExpectAsync("state clear basket alice --yes");
        await RestorePoints.NextAsync(sink);
        await OpenAsync(browser, "states", "Find in backups");
        await browser.PressAsync("main button:nth-of-type(2)", Enter);
        await browser.TypeAsync("dialog input[name=type]", "basket");
        await browser.TypeAsync("dialog input[name=programKey]", "alice" + Enter);
        await WaitAsync(browser, "main", "Deleted");
        await browser.PressAsync("main td button.risky", Enter);
        await browser.PressAsync("dialog button.primary", Enter);
        await WaitAsync(browser, "dialog", "tea");
        await browser.TypeAsync("dialog input", "restore" + Enter);
        await WaitAsync(browser, "main", "ETag");
        await scene.ExpectAsync("state get basket alice", 0, "tea");
    }
}
