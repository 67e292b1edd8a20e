using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary>Releases that change the class of a state which no grain class declares under a fixed name.</summary>
[Trait("Pace", "Waiting")]
public sealed class OpenedStateTests : ReleaseScene
{
    private HistoryStore Store => new(Silos[0].GetRequiredKeyedService<GroupRouter>(Provider));

    [Fact]
    public async Task A_state_from_a_factory_is_not_misread_by_another_class_and_keeps_a_changed_one_from_starting()
    {
        await DeployAsync(typeof(OpeningClassPurseGrain));
        await Task.WhenAll(Enumerable.Range(1, 20).Select(key => PurseOn(0, key).PayInAsync(500)));
        Assert.Single(await OpenedAsync(Purse));

        await DeployAsync(typeof(OpeningRecordPurseGrain));
        var error = await Assert.ThrowsAnyAsync<Exception>(PurseOn(0).ReadAsync);
        Assert.Contains($"would misread it: {typeof(PurseClass)}", $"{error}");

        await DeployAsync(typeof(OpeningClassPurseGrain));
        Assert.Equal(500, await PurseOn(0).ReadAsync());

        // One assembly can't have two classes of one name, so the first class is recorded under the second one's.
        await Store.ChangeAsync(AsIfRecordHadBeenClass, default);
        Assert.Contains(
            $"{typeof(PurseRecord)} (in states of the grain type 'purse'):",
            await RefusalAsync(typeof(OpeningRecordPurseGrain))
        );

        static ReleaseHistory AsIfRecordHadBeenClass(ReleaseHistory history) =>
            history with
            {
                Kinds =
                [
                    .. history
                        .Kinds.Where(static one => !one.StateName.Contains(nameof(PurseRecord)))
                        .Select(static one =>
                            one with
                            {
                                StateName = one.StateName.Replace(nameof(PurseClass), nameof(PurseRecord)),
                            }
                        ),
                ],
            };
    }

    [Fact]
    public async Task States_without_layouts_get_them_at_the_start_or_else_by_their_first_read()
    {
        await DeployAsync(typeof(OpeningClassPurseGrain));
        var generic = Silos[0].GetRequiredService<IGrainFactory>().GetGrain<IGenericPurse<PurseRecord>>(1);
        var definition = Storage.Rows.GrainClasses.DefinitionOf(generic.GetGrainId().Type);
        await generic.PayInAsync(500);
        await States.ImportAsync(
            "plain",
            new[] { (PurseOn(0).GetGrainId(), new NarrowPurse { Cents = 7 }) }.ToAsyncEnumerable()
        );

        // As a release leaves it that records only declared kinds.
        await Store.ChangeAsync(static _ => ReleaseHistory.Empty with { Writers = [] }, default);
        await DeployAsync(typeof(OpeningClassPurseGrain));
        await Until.AsyncTrue(() => OpenedAsync(definition), static classes => classes.Length > 0);
        Assert.Equal([typeof(PurseRecord).FullName!], await OpenedAsync(definition));
        Assert.Equal([typeof(PurseClass).FullName!], await OpenedAsync(Purse));

        var storage = Silos[0].GetRequiredKeyedService<IGrainStorage>(Provider);
        await storage.ReadStateAsync("plain", PurseOn(0).GetGrainId(), new GrainState<NarrowPurse>());
        await Until.AsyncTrue(
            () => OpenedAsync(Purse),
            static classes => classes.Contains(typeof(NarrowPurse).FullName)
        );
    }

    private async Task<string[]> OpenedAsync(GrainType grain) =>
        [
            .. (await HistoryAsync())
                .History.Kinds.Where(one => one.GrainType == $"{grain}" && OpenedKinds.Includes(one.Name))
                .SelectMany(static one => one.AllLayouts.Select(static layout => layout.Class)),
        ];
}

public sealed class OpeningClassPurseGrain(IPersistentStateFactory states, IGrainContext context)
    : PurseGrain<PurseClass>(
        states.Create<PurseClass>(
            context,
            new PersistentStateAttribute($"{context.GrainId.Key}", ReleaseScene.Provider)
        )
    );

public sealed class OpeningRecordPurseGrain(IPersistentStateFactory states, IGrainContext context)
    : PurseGrain<PurseRecord>(
        states.Create<PurseRecord>(
            context,
            new PersistentStateAttribute($"{context.GrainId.Key}", ReleaseScene.Provider)
        )
    );

public interface IGenericPurse<TState> : IGrainWithIntegerKey
{
    Task PayInAsync(int cents);
}

public sealed class GenericPurseGrain<TState>(
    [PersistentState("purse", ReleaseScene.Provider)] IPersistentState<TState> purse
) : Grain, IGenericPurse<TState>
    where TState : class, IHasCents
{
    public Task PayInAsync(int cents)
    {
        purse.State.Cents += cents;
        return purse.WriteStateAsync();
    }
}
