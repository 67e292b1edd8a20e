using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary>
/// An application whose next release makes a record of its state class, which the binary serializer misreads.
/// </summary>
[Trait("Pace", "Waiting")]
public sealed class NextApplicationTests : ReleaseScene
{
    [Flags]
    private enum Build
    {
        First = 0,
        Record = 1,
        Json = 2,
        Narrow = 4,
        Unsampled = 8,
    }

    [Fact]
    public async Task A_rolling_deployment_stops_at_its_first_silo_and_can_be_rolled_back()
    {
        Founders = ["s1", "s2", "s3"];
        await StartAsync(Build.First, 0, 1, 2);
        await PurseOn(0).PayInAsync(500);
        var recorded = await RecordedAsync();

        await Silos.StopAsync(2);
        var refusal = await RefusalAsync(Build.Record, 2);
        Assert.Contains(
            $"{typeof(PurseClass).FullName}.Cents was stored as number 0, and is now looked for as number 0 "
                + "of section 1",
            refusal
        );
        Assert.Contains("AddConversion", refusal);
        Assert.Contains("AcceptStateLoss", await RefusalAsync(Build.Record, 3));

        await StartAsync(Build.First, 2);
        await Until.AsyncTrue(() => PurseOn(2).ReadAsync(), static cents => cents == 500);
        Assert.Equal(recorded.Version, (await RecordedAsync()).Version);
    }

    [Fact]
    public async Task States_are_rewritten_with_another_serializer_beside_their_grains()
    {
        await DeployAsync(Build.First);
        await Task.WhenAll(Enumerable.Range(1, 40).Select(key => PurseOn(0, key).PayInAsync(key)));
        await DeployAsync(Build.Json);
        await Silos.StopAsync(0);
        Assert.Contains("Cents", await RefusalAsync(Build.Record | Build.Json, 0));

        await DeployAsync(Build.Json);
        await PurseOn(0, 7).ReadAsync();
        var states = Silos[0].GetRequiredKeyedService<IRaftStorageCatalog>(Provider);
        Assert.Equal(40, (await states.RewriteAsync(Purse, "purse")).Written);
        Assert.Equal(40, (await states.RewriteAsync(Purse, "purse")).Kept);

        // This grain still has the ETag from before.
        Assert.Equal(17, await PurseOn(0, 7).PayInAsync(10));
        await DeployAsync(Build.Record | Build.Json);
        Assert.Equal((17, 40), (await PurseOn(0, 7).ReadAsync(), await PurseOn(0, 40).ReadAsync()));
        await Silos.StopAsync(0);
        Assert.Contains("which this silo does not have", await RefusalAsync(Build.Record, 0));
    }

    [Fact]
    public async Task A_release_needs_the_serializer_of_states_that_have_no_samples()
    {
        var grain = GrainId.Create(Purse, GrainIdKeyExtensions.CreateIntegerKey(1));
        await StartAsync(Build.Unsampled | Build.Json, 0);

        // A class of the application would get samples.
        var call = Guid.CreateVersion7();
        await Storage().WriteStateAsync("opened", grain, new GrainState<RecentCalls>(new() { Ids = [call] }));
        await UntilWritersAsync(areRecorded: true);
        await Silos.StopAsync(0);
        var refusal = await RefusalAsync(Build.Unsampled, 0);
        Assert.Contains($"State 'opened' of grain {grain} was written by a serializer with id", refusal);
        Assert.Contains("add \"purse@", refusal);

        await StartAsync(Build.Unsampled | Build.Json, 0);
        var state = new GrainState<RecentCalls>();
        await Storage().ReadStateAsync("opened", grain, state);
        Assert.Equal([call], state.State!.Ids);
        await Storage().ClearStateAsync("opened", grain, state);
        await Silos.StopAsync(0);
        await StartAsync(Build.Unsampled, 0);
        await UntilWritersAsync(areRecorded: false);

        IGrainStorage Storage() => Silos[0].GetRequiredKeyedService<IGrainStorage>(Provider);

        Task UntilWritersAsync(bool areRecorded) =>
            Until.AsyncTrue(
                () =>
                    new HistoryStore(Silos[0].GetRequiredKeyedService<GroupRouter>(Provider)).ReadAsync(
                        RaftReadOptions.Linearizable,
                        default
                    ),
                found =>
                    found.History.AllWriters.Any(static one => one is { GrainType: "purse", Serializer: > 15 })
                    == areRecorded
            );
    }

    [Fact]
    public async Task A_class_may_change_while_nothing_is_stored_or_if_its_loss_is_accepted()
    {
        await DeployAsync(Build.Record);
        await PurseOn(0).PayInAsync(5);
        await PurseOn(0).ClearAsync();

        await DeployAsync(Build.First);
        await PurseOn(0).PayInAsync(500);
        await Silos.StopAsync(0);
        var accepted = AcceptedBy(await RefusalAsync(Build.Record, 0));
        await StartAsync(typeof(RecordPurseGrain), [0], options => options.AcceptStateLoss.UnionWith(accepted));
        Assert.Equal(10, await PurseOn(0).PayInAsync(10));

        await DeployAsync(Build.Record);
        await Silos.StopAsync(0);
        Assert.Contains($"{typeof(PurseRecord).FullName}.Cents was stored as", await RefusalAsync(Build.First, 0));
    }

    [Fact]
    public async Task A_narrower_number_is_judged_by_the_stored_states()
    {
        await DeployAsync(Build.First);
        await PurseOn(0).PayInAsync(500);
        await PurseOn(0, 2).PayInAsync(1 << 20);
        await Silos.StopAsync(0);
        Assert.Contains("Cents was a System.Int32, and is a System.Int16", await RefusalAsync(Build.Narrow, 0));

        await DeployAsync(Build.First);
        await PurseOn(0, 2).ClearAsync();
        await DeployAsync(Build.Narrow);
        Assert.Equal(500, await PurseOn(0).ReadAsync());
    }

    [Fact]
    public async Task A_backup_brings_its_layouts_along()
    {
        await DeployAsync(Build.First);
        await PurseOn(0).PayInAsync(500);
        var place = new RaftBackupDirectory(Path.Combine(Data.FullName, "backups"));
        var backup = await Silos[0].GetRequiredService<IRaftBackups>().CreateAsync(sink: place);
        var single = new MemoryStream();
        await Silos[0]
            .GetRequiredKeyedService<IRaftStorageCatalog>(Provider)
            .BackupAsync(single, progress: null, default);

        await BeginEmptyAsync(Build.Record);
        var whole = await Assert.ThrowsAsync<RaftException>(() =>
            Silos[0].GetRequiredService<IRaftBackups>().RestoreAsync(backup.Name, place)
        );
        single.Position = 0;
        var one = await Assert.ThrowsAsync<RaftException>(() =>
            Silos[0]
                .GetRequiredKeyedService<IRaftStorageCatalog>(Provider)
                .RestoreAsync(single, RaftImportMode.RestoreCleared, progress: null, default)
        );
        Assert.All([whole, one], static error => Assert.Contains("Cents was stored as number 0", error.Message));
        Assert.Equal(0, await PurseOn(0).ReadAsync());

        // This release has only a sample in JSON, so the refusal below comes from the backup's.
        await BeginEmptyAsync(Build.Json);
        await Silos[0].GetRequiredService<IRaftBackups>().RestoreAsync(backup.Name, place);
        Assert.Equal(500, await PurseOn(0).ReadAsync());
        await Silos.StopAsync(0);
        Assert.Contains("Cents", await RefusalAsync(Build.Record | Build.Json, 0));

        async Task BeginEmptyAsync(Build build)
        {
            await Silos.StopAsync(0);
            Directory.Delete(Path.Combine(Data.FullName, "s1"), recursive: true);
            await DeployAsync(build);
        }
    }

    [Fact]
    public async Task A_silo_that_learns_the_history_only_after_its_start_reads_nothing_and_stops()
    {
        Founders = ["s2"];
        await Silos.DisposeAsync();
        Silos = new(2);
        await StartAsync(Build.First, 0, 1);
        await Until.AsyncTrue(() => PurseOn(1).ReadAsync(), static cents => cents == 0);
        await PurseOn(1).PayInAsync(500);
        await RecordedAsync();
        await Silos.DisposeAsync();

        // s1 has no replica, and starts alone.
        await StartAsync(Build.Record, 0);
        var stopping = Silos[0].GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        var storage = Silos[0].GetRequiredKeyedService<IGrainStorage>(Provider);
        var raft = Silos[0].GetRequiredService<LocalRaft>();
        await StartAsync(Build.First, 1);

        await Until.TrueAsync(() => stopping.IsCancellationRequested);
        var error = await Assert.ThrowsAsync<RaftException>(() =>
            storage.ReadStateAsync("purse", PurseOn(1).GetGrainId(), new GrainState<PurseRecord>())
        );
        Assert.Contains("or misread", error.Message);
        Assert.Contains("state classes", raft.GetHealth().Closure?.Reason);
    }

    private Task DeployAsync(Build build) => DeployAsync(ClassOf(build), OptionsOf(build));

    private Task<string> RefusalAsync(Build build, int silo) => RefusalAsync(ClassOf(build), silo, OptionsOf(build));

    private Task StartAsync(Build build, params int[] silos) => StartAsync(ClassOf(build), silos, OptionsOf(build));

    private static Type ClassOf(Build build) =>
        build.HasFlag(Build.Record) ? typeof(RecordPurseGrain)
        : build.HasFlag(Build.Unsampled) ? typeof(UnsampledPurseGrain)
        : build.HasFlag(Build.Narrow) ? typeof(NarrowPurseGrain)
        : typeof(ClassPurseGrain);

    private static Action<RaftGrainStorageOptions> OptionsOf(Build build) =>
        options => options.GrainStorageSerializer = build.HasFlag(Build.Json) ? new PlainJson() : null!;

    private sealed class PlainJson : IGrainStorageSerializer
    {
        public BinaryData Serialize<T>(T? input) => BinaryData.FromObjectAsJson(input);

        public T? Deserialize<T>(BinaryData input) => input.ToObjectFromJson<T>();
    }
}
