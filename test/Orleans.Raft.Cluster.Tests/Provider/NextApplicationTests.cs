using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Metadata;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary>An application whose next release makes a record of its state class, which the binary serializer misreads.</summary>
[Trait("Pace", "Waiting")]
public sealed class NextApplicationTests : IAsyncLifetime
{
    internal const string Provider = "purses";

    private static readonly GrainType Purse = GrainType.Create("purse");

    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("orleans-raft-releases-");
    private LocalSilos _silos = new(4);
    private string[] _founders = ["s1"];

    [Flags]
    private enum Build
    {
        First = 0,
        Record = 1,
        Json = 2,
        AcceptsLoss = 4,
        Narrow = 8,
        Unsampled = 16,
    }

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await _silos.DisposeAsync();
        _data.Delete(recursive: true);
    }

    [Fact]
    public async Task A_rolling_deployment_stops_at_its_first_silo_and_can_be_rolled_back()
    {
        _founders = ["s1", "s2", "s3"];
        await StartAsync(Build.First, 0, 1, 2);
        await PurseOn(0).PayInAsync(500);
        var recorded = await RecordedAsync();

        await _silos.StopAsync(2);
        var refusal = await RefusalAsync(Build.Record, 2);
        Assert.Contains($"where {typeof(PurseClass).FullName}.Cents was stored as 1, it would read 0", refusal);
        Assert.Contains("state rewrite purse --name purse --provider purses", refusal);
        Assert.Contains("AcceptStateLoss", await RefusalAsync(Build.Record, 3));

        await StartAsync(Build.First, 2);
        await Until.AsyncTrue(() => PurseOn(2).ReadAsync(), static cents => cents == 500);
        Assert.Equal(recorded.Version, (await RecordedAsync()).Version);
    }

    [Fact]
    public async Task The_change_is_made_without_a_loss_by_way_of_JSON()
    {
        await DeployAsync(Build.First);
        await Task.WhenAll(Enumerable.Range(1, 40).Select(key => PurseOn(0, key).PayInAsync(key)));
        await DeployAsync(Build.Json);
        await _silos.StopAsync(0);
        Assert.Contains("Cents", await RefusalAsync(Build.Record | Build.Json, 0));

        await DeployAsync(Build.Json);
        await PurseOn(0, 7).ReadAsync();
        var states = _silos[0].GetRequiredKeyedService<IRaftStorageCatalog>(Provider);
        Assert.Equal(40, (await states.RewriteAsync(Purse, "purse")).Written);
        Assert.Equal(40, (await states.RewriteAsync(Purse, "purse")).Kept);

        // This grain still has the ETag from before.
        Assert.Equal(17, await PurseOn(0, 7).PayInAsync(10));
        await DeployAsync(Build.Record | Build.Json);
        Assert.Equal((17, 40), (await PurseOn(0, 7).ReadAsync(), await PurseOn(0, 40).ReadAsync()));
        await _silos.StopAsync(0);
        Assert.Contains("which this silo does not have", await RefusalAsync(Build.Record, 0));
    }

    [Fact]
    public async Task A_release_needs_the_serializer_of_states_that_have_no_samples()
    {
        var grain = GrainId.Create(Purse, GrainIdKeyExtensions.CreateIntegerKey(1));
        await StartAsync(Build.Unsampled | Build.Json, 0);
        await Storage().WriteStateAsync("opened", grain, new GrainState<PurseClass>(new() { Cents = 500 }));
        await UntilWritersAsync(areRecorded: true);
        await _silos.StopAsync(0);
        var refusal = await RefusalAsync(Build.Unsampled, 0);
        Assert.Contains($"State 'opened' of grain {grain} was written by a serializer with id", refusal);
        Assert.Contains("add \"purse\" to", refusal);

        await StartAsync(Build.Unsampled | Build.Json, 0);
        var state = new GrainState<PurseClass>();
        await Storage().ReadStateAsync("opened", grain, state);
        Assert.Equal(500, state.State?.Cents);
        await Storage().ClearStateAsync("opened", grain, state);
        await _silos.StopAsync(0);
        await StartAsync(Build.Unsampled, 0);
        await UntilWritersAsync(areRecorded: false);

        IGrainStorage Storage() => _silos[0].GetRequiredKeyedService<IGrainStorage>(Provider);

        Task UntilWritersAsync(bool areRecorded) =>
            Until.AsyncTrue(
                () =>
                    new HistoryStore(_silos[0].GetRequiredKeyedService<GroupRouter>(Provider)).ReadAsync(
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
        await DeployAsync(Build.Record | Build.AcceptsLoss);
        Assert.Equal(10, await PurseOn(0).PayInAsync(10));

        await DeployAsync(Build.Record);
        await _silos.StopAsync(0);
        Assert.Contains($"{typeof(PurseRecord).FullName}.Cents", await RefusalAsync(Build.First, 0));
    }

    [Fact]
    public async Task A_change_that_fails_on_made_up_values_is_judged_by_the_stored_states()
    {
        await DeployAsync(Build.First);
        await PurseOn(0).PayInAsync(500);
        await PurseOn(0, 2).PayInAsync(1 << 20);
        await _silos.StopAsync(0);
        Assert.Contains("Cents was a System.Int32 and is a System.Int16", await RefusalAsync(Build.Narrow, 0));

        await DeployAsync(Build.First);
        await PurseOn(0, 2).ClearAsync();
        await DeployAsync(Build.Narrow);
        Assert.Equal(500, await PurseOn(0).ReadAsync());
    }

    [Fact]
    public async Task A_backup_brings_its_samples_along()
    {
        await DeployAsync(Build.First);
        await PurseOn(0).PayInAsync(500);
        var place = new RaftBackupDirectory(Path.Combine(_data.FullName, "backups"));
        var backup = await _silos[0].GetRequiredService<IRaftBackups>().CreateAsync(sink: place);
        var single = new MemoryStream();
        await _silos[0]
            .GetRequiredKeyedService<IRaftStorageCatalog>(Provider)
            .BackupAsync(single, progress: null, default);

        await BeginEmptyAsync(Build.Record);
        var whole = await Assert.ThrowsAsync<RaftException>(() =>
            _silos[0].GetRequiredService<IRaftBackups>().RestoreAsync(backup.Name, place)
        );
        single.Position = 0;
        var one = await Assert.ThrowsAsync<RaftException>(() =>
            _silos[0]
                .GetRequiredKeyedService<IRaftStorageCatalog>(Provider)
                .RestoreAsync(single, RaftImportMode.RestoreCleared, progress: null, default)
        );
        Assert.All([whole, one], static error =>
            Assert.Contains("Cents was stored as 1, it would read 0", error.Message)
        );
        Assert.Equal(0, await PurseOn(0).ReadAsync());

        // This release has only a sample in JSON, so the refusal below comes from the backup's.
        await BeginEmptyAsync(Build.Json);
        await _silos[0].GetRequiredService<IRaftBackups>().RestoreAsync(backup.Name, place);
        Assert.Equal(500, await PurseOn(0).ReadAsync());
        await _silos.StopAsync(0);
        Assert.Contains("Cents", await RefusalAsync(Build.Record | Build.Json, 0));

        async Task BeginEmptyAsync(Build build)
        {
            await _silos.StopAsync(0);
            Directory.Delete(Path.Combine(_data.FullName, "s1"), recursive: true);
            await DeployAsync(build);
        }
    }

    [Fact]
    public async Task A_silo_that_learns_the_samples_only_after_its_start_reads_nothing_and_stops()
    {
        _founders = ["s2"];
        await _silos.DisposeAsync();
        _silos = new(2);
        await StartAsync(Build.First, 0, 1);
        await Until.AsyncTrue(() => PurseOn(1).ReadAsync(), static cents => cents == 0);
        await PurseOn(1).PayInAsync(500);
        await RecordedAsync();
        await _silos.DisposeAsync();

        // s1 has no replica, and starts alone.
        await StartAsync(Build.Record, 0);
        var stopping = _silos[0].GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        var storage = _silos[0].GetRequiredKeyedService<IGrainStorage>(Provider);
        var raft = _silos[0].GetRequiredService<LocalRaft>();
        await StartAsync(Build.First, 1);

        await Until.TrueAsync(() => stopping.IsCancellationRequested);
        var error = await Assert.ThrowsAsync<RaftException>(() =>
            storage.ReadStateAsync("purse", PurseOn(1).GetGrainId(), new GrainState<PurseRecord>())
        );
        Assert.Contains("would misread", error.Message);
        Assert.Contains("state classes", raft.GetHealth().Closure?.Reason);
    }

    private IPurse PurseOn(int silo, long key = 1) =>
        _silos[silo]
            .GetRequiredService<IGrainFactory>()
            .GetGrain<IPurse>(GrainId.Create(Purse, GrainIdKeyExtensions.CreateIntegerKey(key)));

    private async Task<StoredHistory> RecordedAsync()
    {
        var store = new HistoryStore(_silos[0].GetRequiredKeyedService<GroupRouter>(Provider));
        var own = _silos[0].GetRequiredKeyedService<ReleaseSamples>(Provider);
        var sample = await own.SampleOfAsync(
            own.States[0],
            _silos[0].GetRequiredKeyedService<StateSerializers>(Provider).LikelyWriter
        );
        return await Until.AsyncTrue(
            () => store.ReadAsync(RaftReadOptions.Linearizable, default),
            found => found.History.Of("purse", "purse").Any(sample!.IsSameAs)
        );
    }

    private async Task DeployAsync(Build build)
    {
        await _silos.StopAsync(0);
        await StartAsync(build, 0);
        await RecordedAsync();
    }

    private async Task<string> RefusalAsync(Build build, int silo)
    {
        var error = await Assert.ThrowsAsync<OrleansConfigurationException>(() => StartAsync(build, silo));
        await _silos.StopAsync(silo);
        _silos.Move(silo);
        return error.Message;
    }

    private Task StartAsync(Build build, params int[] silos) => _silos.StartAsync(silos, (silo, number) =>
        {
            silo.Configure<RaftOptions>(raft =>
            {
                raft.DataDirectory = Path.Combine(_data.FullName, LocalSilos.NameOf(number));
                raft.InitialSilos = [.. _founders];
            });
            silo.AddRaftGrainStorage(Provider, options =>
            {
                options.Groups = 2;
                options.GrainStorageSerializer = build.HasFlag(Build.Json) ? new PlainJson() : null!;
                options.AcceptStateLoss.UnionWith(
                    build.HasFlag(Build.AcceptsLoss) ? [typeof(PurseRecord).FullName!] : []
                );
            });
            silo.Services.AddSingleton<IGrainTypeProvider, OnePurse>();
            var own =
                build.HasFlag(Build.Record) ? typeof(RecordPurseGrain)
                : build.HasFlag(Build.Unsampled) ? typeof(UnsampledPurseGrain)
                : build.HasFlag(Build.Narrow) ? typeof(NarrowPurseGrain)
                : typeof(ClassPurseGrain);
            silo.Services.PostConfigure<GrainTypeOptions>(types =>
                types.Classes.RemoveWhere(one => one != own && one.IsAssignableTo(typeof(IPurse)))
            );
        });

    private sealed class OnePurse : IGrainTypeProvider
    {
        public bool TryGetGrainType(Type type, out GrainType grainType)
        {
            grainType = Purse;
            return type.IsAssignableTo(typeof(IPurse));
        }
    }

    private sealed class PlainJson : IGrainStorageSerializer
    {
        public BinaryData Serialize<T>(T? input) => BinaryData.FromObjectAsJson(input);

        public T? Deserialize<T>(BinaryData input) => input.ToObjectFromJson<T>();
    }
}

public interface IPurse : IGrainWithIntegerKey
{
    Task<int> ReadAsync();

    Task<int> PayInAsync(int cents);

    Task ClearAsync();
}

public interface IHasCents
{
    int Cents { get; set; }
}

[GenerateSerializer]
public sealed class PurseClass : IHasCents
{
    [Id(0)]
    public int Cents { get; set; }
}

[GenerateSerializer]
public sealed record PurseRecord : IHasCents
{
    [Id(0)]
    public int Cents { get; set; }
}

public abstract class PurseGrain<TState>(IPersistentState<TState> purse) : Grain, IPurse
    where TState : IHasCents
{
    public Task<int> ReadAsync() => Task.FromResult(purse.State.Cents);

    public async Task<int> PayInAsync(int cents)
    {
        var state = purse.State;
        state.Cents += cents;
        await purse.WriteStateAsync();
        return state.Cents;
    }

    public Task ClearAsync() => purse.ClearStateAsync();
}

public sealed class ClassPurseGrain(
    [PersistentState("purse", NextApplicationTests.Provider)] IPersistentState<PurseClass> purse
) : PurseGrain<PurseClass>(purse);

public sealed class RecordPurseGrain(
    [PersistentState("purse", NextApplicationTests.Provider)] IPersistentState<PurseRecord> purse
) : PurseGrain<PurseRecord>(purse);

public sealed class UnsampledPurseGrain(IPersistentState<PurseClass> purse) : PurseGrain<PurseClass>(purse);

[GenerateSerializer]
public sealed class NarrowPurse : IHasCents
{
    [Id(0)]
    public short Cents { get; set; }

    int IHasCents.Cents
    {
        get => Cents;
        set => Cents = (short)value;
    }
}

public sealed class NarrowPurseGrain(
    [PersistentState("purse", NextApplicationTests.Provider)] IPersistentState<NarrowPurse> purse
) : PurseGrain<NarrowPurse>(purse);
