using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Hosting;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Advice;

/// <summary>The data directories are deleted under the running silos (docs/safety/damage.md#missing-files).</summary>
[Trait("Pace", "Waiting")]
public sealed class DeletedFilesTests
{
    [Theory]
    [InlineData(1, 1)]
    [InlineData(3, 2)]
    [InlineData(3, 3)]
    [Trait("Remedy", "files-gone: backup create")]
    [Trait("Remedy", "files-gone: restore")]
    public async Task No_write_is_acknowledged_and_the_advised_backup_has_all_earlier_ones(int silos, int deleted)
    {
        using var rescue = new TemporaryDirectory();
        var names = Enumerable.Range(0, 6).Select(static one => $"basket-{one}").ToArray();
        string restore;
        Exception?[] errors;
        await using (var scene = Scene(silos))
        {
            await scene.StartAsync([.. Enumerable.Range(0, silos)]);
            await Task.WhenAll(names.Select(name => scene.Grains.GetGrain<IBasketGrain>(name).AddAsync("tea")));
            for (var silo = 0; silo < deleted; silo++)
            {
                // A move is atomic, and leaves the silo the same: open files that no start would find.
                Directory.Move(scene.DirectoryOf(silo), scene.DirectoryOf(silo) + "-gone");

                // A compaction may come before the silo has noticed anything.
                var states = scene.Silos[silo].GetRequiredService<LocalRaft>().Opened.Shared.StateStore;
                await states.FlushAsync(default).AsTask().WaitAsync(TimeSpan.FromSeconds(30));
            }

            var person = new Operator(scene.Url(0));
            var gone = string.Join(", ", SiloSet.Names(deleted));
            await person.FindAsync("files-gone", $"Do not stop or restart {gone}.");
            errors = await Task.WhenAll(
                names.Select(name =>
                    Record.ExceptionAsync(() => scene.Grains.GetGrain<IBasketGrain>(name).AddAsync("milk"))
                )
            );
            Safety.Check(() => Assert.All(errors, Assert.NotNull));
            Assert.All(errors, static error => Assert.Contains("files are gone", error!.Message));
            Assert.InRange(await scene.Grains.GetGrain<IBasketGrain>(names[0]).CountAsync(), 1, MostAfter(errors[0]));
            await person.ExpectAsync("silo can-stop s1", 1, "");

            var first = (await person.AwaitAsync(static _ => true)).Items("problems")[0];
            Assert.Equal("files-gone", first.Text("kind"));
            await person.FollowAsync(first, "backup create", ("DIRECTORY", rescue.Path));
            var backup = Path.GetFileName(Assert.Single(Directory.GetDirectories(rescue.Path)));
            restore = Operator.CommandIn(first, "restore", ("BACKUP", backup), ("DIRECTORY", rescue.Path));
        }

        await using var fresh = Scene(silos: 1);
        await fresh.StartAsync(0);
        await fresh.ExpectAsync(restore, input: "yes\n");
        var counts = await Task.WhenAll(names.Select(name => fresh.Grains.GetGrain<IBasketGrain>(name).CountAsync()));
        Safety.Check(() => Assert.All(counts, (count, at) => Assert.InRange(count, 1, MostAfter(errors[at]))));

        // A write that reached an intact leader before the reports of its followers stays in doubt.
        static int MostAfter(Exception? error) => error is OutcomeUnknownException ? 2 : 1;
    }

    [Fact]
    public async Task No_write_is_acknowledged_if_only_the_files_of_rows_are_gone()
    {
        await using var scene = Scene(silos: 1);
        await scene.StartAsync(0);
        var basket = scene.Grains.GetGrain<IBasketGrain>("basket");

        // While an older view is open, RocksDB does not rewrite the new file, which would bring its rows back.
        var states = scene.Silos[0].GetRequiredService<LocalRaft>().Opened.Shared.StateStore;
        using var view = states.OpenView(states.Generations.First());
        await basket.AddAsync("tea");
        await states.FlushAsync(default);
        Array.ForEach(Directory.GetFiles(Path.Combine(scene.DirectoryOf(0), "state"), "*.sst"), File.Delete);
        await new Operator(scene.Url(0)).FindAsync("files-gone", "Do not stop or restart s1.");
        var error = await Assert.ThrowsAsync<RaftUnavailableException>(() => basket.AddAsync("milk"));
        Assert.Contains(".sst is gone", error.Message, StringComparison.Ordinal);
        Assert.Equal(1, await basket.CountAsync());
    }

    private static AdminScene Scene(int silos) =>
        new(silos, founders: silos, groups: 2, static (orleans, _) =>
            orleans.AddRaftGrainStorage("shop", static (RaftGrainStorageOptions shop) =>
                shop.RequestTimeout = TimeSpan.FromSeconds(4)
            )
        );
}
