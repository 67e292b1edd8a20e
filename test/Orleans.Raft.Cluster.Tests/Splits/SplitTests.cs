using System.Globalization;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Backups;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Raft.Tool;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Splits;

/// <summary>Splits on silos in this process.</summary>
[Trait("Pace", "Light")]
public sealed class SplitTests : IDisposable
{
    private const string Provider = BackupScene.Provider;
    private const int States = 200;

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Settings_alone_split_groups_under_a_writer_and_each_backup_meanwhile_has_each_state_once()
    {
        var settings = new ConfigurationBuilder().AddInMemoryCollection().Build();
        await using var scene = new BackupScene(3, groups: 1, isOnDisk: true, more: (orleans, _) =>
            orleans
                .Configure<RaftOptions>(raft => (raft.SettleTime, raft.MaxGroupBytes) = (TimeSpan.Zero, 64 << 10))
                .Services.Configure<RaftGrainStorageOptions>(Provider, settings)
        );
        await scene.StartAsync();

        // A health check that gets no answers at once judges by the last ones, so each silo must have some.
        await scene.Silos.BecomeWholeAsync("orleans-reminders");
        foreach (var host in scene.Silos.Running.Select(silo => scene.Silos[silo].GetRequiredService<LocalRaft>()))
        {
            await Until.AsyncTrue(() => host.GetHealthWithClusterAsync(default), static now => now.Cluster.IsWell);
        }

        var (sink, backups, text) = (new RaftBackupDirectory(_directory.Path), 0, new string('x', 400));
        await scene.WriteAsync(0, States, text);

        // The rows take about 100 KB, however often they are overwritten.
        await WorkUntilAsync(groups: 2);
        settings["Groups"] = "4";
        settings.Reload();
        await WorkUntilAsync(groups: 4);
        await scene.AssertHasAsync(2, States, text);

        await scene.Silos.StopTogetherAsync(0, 1, 2);
        await scene.StartAsync();
        await scene.AssertHasAsync(1, States, text);
        await scene.WriteAsync(2, States, text);
        Assert.Equal(4, FamilyOf(scene, 0).Count);
        foreach (var group in Enumerable.Range(0, 4))
        {
            var checksums = await scene.Silos.Management(0).GetChecksumsAsync(Provider, group);
            Assert.NotNull(Assert.Single(checksums.Select(static checksum => checksum.Sha256).Distinct()));
        }

        Task WorkUntilAsync(int groups) =>
            Until.AsyncTrue(
                async () =>
                {
                    // Outside of the wait's tolerance for errors: callers must see none.
                    Assert.Null(await Record.ExceptionAsync(WorkAsync));
                    return FamilyOf(scene, 0);
                },
                family => family.Count == groups && !family.Unfinished.Any()
            );

        async Task WorkAsync()
        {
            var backup = scene.Backups(1).CreateAsync($"b{backups++}", sink);
            await Task.WhenAll(backup, scene.WriteAsync(backups % 3, States, text));
            var health = await scene
                .Silos[backups % 3]
                .GetRequiredService<LocalRaft>()
                .GetHealthWithClusterAsync(default);
            Assert.Empty(health.Cluster.WithoutMajority);
            Assert.Equal(States, (await backup).Parts.Single(static part => part.Name == Provider).Records);
        }
    }

    [Fact]
    public async Task A_backup_does_not_count_a_moment_at_which_slots_are_between_two_groups()
    {
        await using var scene = new BackupScene(1, groups: 1);
        await scene.StartAsync();
        await scene.WriteAsync(0, States, "x");
        var silo = scene.Silos[0].GetRequiredService<BackupSilo>();
        var (groups, barrier) = (
            new BackupGroups(silo),
            new BackupBarrier(silo.Opened.Peers, () => silo.Running, silo.Time)
        );
        var before = await groups.ListAsync(default);
        await SplitAsync(scene, 0);
        foreach (
            var (marked, isComplete) in ((RaftGroupId[], bool)[])
                [(before, false), (await groups.ListAsync(default), true)]
        )
        {
            var (moment, _) = await Until.AsyncTrue(
                () => barrier.TryAsync(marked, TimeSpan.FromSeconds(1)),
                static attempt => attempt.Moment is not null
            );
            Assert.Equal(isComplete, await groups.WhyIncompleteAsync(marked, moment!.Mark, default) is null);
        }
    }

    [Fact]
    public async Task Reads_under_a_lease_are_current_on_each_silo_while_the_slots_change_their_group()
    {
        await using var scene = new BackupScene(3, groups: 1, static (orleans, _) =>
            orleans.Configure<RaftOptions>(static raft => raft.ReadMode = RaftReadMode.Lease)
        );
        await scene.StartAsync();
        const int Keys = 16;
        var acknowledged = new int[Keys];
        await scene.WriteAsync(0, Keys, "0");
        var splitting = SplitAsync(scene, 0);
        await Task.WhenAll([
            splitting,
            .. Enumerable.Range(0, 3).Select(silo => RepeatAsync(key => ReadAsync(silo, key))),
            RepeatAsync(WriteAsync),
        ]);

        async Task RepeatAsync(Func<int, Task> step)
        {
            while (!splitting.IsCompleted)
            {
                await Task.WhenAll(Enumerable.Range(0, Keys).Select(step));
                await Task.Yield();
            }
        }

        async Task WriteAsync(int key)
        {
            var state = await scene.ReadAsync(key % 3, key);
            state.State = new Cart($"{acknowledged[key] + 1}");
            await scene.Storage(key % 3).WriteStateAsync("cart", GrainId.Create("cart", $"{key}"), state);
            Interlocked.Increment(ref acknowledged[key]);
        }

        async Task ReadAsync(int silo, int key)
        {
            var least = Volatile.Read(ref acknowledged[key]);
            var state = await scene.ReadAsync(silo, key);
            Assert.True(state.RecordExists, $"{key} has no state");
            Assert.InRange(int.Parse(state.State!.Text, CultureInfo.InvariantCulture), least, int.MaxValue);
        }
    }

    // s3 stops before a row is copied, and the states then change in the new group. s4 has no replica of either group.
    [Theory]
    [InlineData(3, new[] { 2 }, "x")]
    [InlineData(4, new[] { 2, 3 }, "x")]
    [InlineData(4, new[] { 0, 3 }, "y")]
    public async Task A_split_keeps_the_rows_while_a_replica_is_away_and_goes_on_after_a_recovery_of_the_cluster(
        int silos,
        int[] survivors,
        string kept
    )
    {
        var hold = new CopyHold();
        await using var scene = new BackupScene(silos, groups: 1, (orleans, _) => hold.AddTo(orleans), isOnDisk: true);
        await scene.StartAsync();
        await scene.WriteAsync(0, States, "x");
        await scene.Silos.Management(0).SplitGroupAsync(Provider, 0);
        await Until.AsyncTrue(() => StatusAsync(scene, 0), static one => one.Progress.Stage is SplitStage.Sending);
        await scene.Silos.BecomeWholeAsync(Provider);
        await scene.Silos.StopAsync(2);
        hold.Release();
        await Until.AsyncTrue(() => StatusAsync(scene, 1), static target => !target.IsPending);
        await scene.WriteAsync(1, States, "y");
        await Until.AsyncTrue(scene.Silos.Management(0).GetPlanAsync, static plan =>
            plan.Obstacles.Any(static one => one.Reason.Contains("until s3 has returned", StringComparison.Ordinal))
        );
        Assert.Equal(SplitStage.Sealed, (await StatusAsync(scene, 0)).Progress.Stage);

        await scene.Silos.StopTogetherAsync([.. scene.Silos.Running]);
        await RecoverAsync(scene, survivors);
        await scene.Silos.StartAsync(survivors);
        await Until.AsyncTrue(() => StatusAsync(scene, 1, survivors[0]), static target => !target.IsPending);
        await scene.AssertHasAsync(survivors[^1], States, kept);
        await scene.WriteAsync(survivors[^1], States, "z");
        await scene.AssertHasAsync(survivors[0], States, "z");
        Assert.Equal(SlotMap.Count / 2, (await StatusAsync(scene, 0, survivors[0])).Count);
    }

    [Fact]
    public async Task Groups_that_lose_their_majority_during_a_split_are_recovered_in_a_running_cluster_with_all_states()
    {
        var hold = new CopyHold();
        await using var scene = new BackupScene(3, groups: 1, (orleans, _) =>
        {
            orleans.Services.Configure<RaftGrainStorageOptions>(Provider, options => options.ReplicationFactor = 2);
            hold.AddTo(orleans);
        });
        await scene.StartAsync();
        await scene.WriteAsync(0, States, "x");
        var management = scene.Silos.Management(0);
        await management.SplitGroupAsync(Provider, 0);
        await scene.Silos.StopAsync(1);
        hold.Release();
        await Until.AsyncTrue(
            async () =>
            {
                var plans = await management.GetRecoveryPlansAsync();
                foreach (var plan in plans.Where(static one => one.Confirmation is not null))
                {
                    await management.RecoverGroupAsync(plan.Name, plan.Index, plan.Confirmation!);
                }

                return FamilyOf(scene, 2);
            },
            static family => family.Count == 2 && !family.Unfinished.Any()
        );
        await scene.AssertHasAsync(2, States, "x");
        await scene.WriteAsync(2, States, "y");
    }

    [Fact]
    public async Task A_provider_that_has_or_had_a_backing_storage_and_groups_of_the_application_refuse_with_a_reason()
    {
        string? backing = "memory";
        await using var scene = new BackupScene(1, groups: 1, isOnDisk: true, more: (orleans, _) =>
            orleans
                .AddMemoryGrainStorage("memory")
                .AddRaftGrainStorage("backed", options => (options.Groups, options.BackingStorageName) = (1, backing))
                .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = 1)
        );
        await scene.StartAsync();
        await AssertRefusedAsync("backed", "BackingStorageName");
        await AssertRefusedAsync(SiloSet.Family, "only groups of");
        await scene.WriteAsync(0, States, "x", "backed");

        await scene.Silos.StopAsync(0);
        backing = null;
        await scene.StartAsync();
        await AssertRefusedAsync("backed", "has had a backing storage");

        async Task AssertRefusedAsync(string family, string reason)
        {
            await scene.Silos.BecomeWholeAsync(family);
            var error = await Assert.ThrowsAsync<RaftException>(() =>
                scene.Silos.Management(0).SplitGroupAsync(family, 0)
            );
            Assert.Contains(reason, error.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task No_group_of_a_provider_that_has_been_split_runs_with_a_backing_storage()
    {
        string? backing = null;
        await using var scene = new BackupScene(1, groups: 1, isOnDisk: true, more: (orleans, _) =>
            orleans
                .AddMemoryGrainStorage("memory")
                .Services.Configure<RaftGrainStorageOptions>(Provider, options => options.BackingStorageName = backing)
        );
        await scene.StartAsync();
        await scene.WriteAsync(0, States, "x");
        await SplitAsync(scene, 0);

        await scene.Silos.StopAsync(0);
        backing = "memory";
        await scene.Silos.StartAsync(0);
        var groups = scene.Silos[0].GetRequiredService<LocalRaft>().Opened.Groups;
        Assert.All([0, 1], index => Assert.Null(groups.ReplicaOf(new(Provider, index))));

        await scene.Silos.StopAsync(0);
        backing = null;
        await scene.StartAsync();
        await scene.AssertHasAsync(0, States, "x");
    }

    private static async Task RecoverAsync(BackupScene scene, int[] survivors)
    {
        string[] arguments =
        [
            "recover",
            "--service",
            scene.Silos.Service,
            .. survivors.SelectMany(silo =>
                (string[])["--from-survivor", scene.DirectoryOf(silo), "--silo", $"s{silo + 1}"]
            ),
        ];
        using var shown = new StringWriter();
        Assert.Equal(1, await CommandLine.RunAsync(arguments, new StringReader("no"), shown, shown));
        var phrase = shown.ToString().Split("To confirm, type: ")[1].Split('\n')[0];
        Assert.True(
            await CommandLine.RunAsync(arguments, new StringReader(phrase), shown, shown) == 0,
            shown.ToString()
        );
    }

    private static CatalogFamily FamilyOf(BackupScene scene, int silo) =>
        scene.Silos[silo].GetRequiredService<LocalRaft>().Groups.Find(Provider)!;

    private static async Task SplitAsync(BackupScene scene, int index)
    {
        var target = await scene.Silos.Management(0).SplitGroupAsync(Provider, index);
        await Until.AsyncTrue(
            () => Task.FromResult(FamilyOf(scene, 0)),
            family => family.Count > target && !family.Unfinished.Any()
        );
    }

    private static async Task<SplitAnswer> StatusAsync(BackupScene scene, int index, int silo = 0)
    {
        var group = scene.Silos[silo].GetRequiredService<IRaftGroupFactory>().GetGroup(Provider, index);
        return SplitCodec.ReadAnswer(await group.ReadAsync(SplitCodec.Status, RaftReadOptions.Linearizable, default));
    }
}
