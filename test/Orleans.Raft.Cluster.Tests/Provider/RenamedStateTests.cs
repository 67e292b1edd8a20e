using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary>Releases that would read nothing, store nothing, or query wrongly.</summary>
[Trait("Pace", "Waiting")]
public sealed class RenamedStateTests : ReleaseScene
{
    [Theory]
    [InlineData(typeof(PouchGrain), "[PersistentState(\"purse\")]")]
    [InlineData(typeof(WalletPurseGrain), "[GrainType(\"purse\")]")]
    [InlineData(typeof(ElsewherePurseGrain), "Name the provider 'purses' again")]
    public async Task A_likely_renaming_stops_the_start_unless_it_is_called_a_removal(Type next, string remedy)
    {
        await DeployAsync(typeof(ClassPurseGrain));
        await PurseOn(0).PayInAsync(500);

        var refusal = await RefusalAsync(next);

        Assert.Contains(remedy, refusal);
        await DeployAsync(next, options => options.AcceptStateLoss.UnionWith(AcceptedBy(refusal)));
        await DeployAsync(typeof(ClassPurseGrain));
        Assert.Equal(500, await PurseOn(0).ReadAsync());
    }

    [Fact]
    public async Task A_kind_without_states_an_earlier_orphan_and_another_worker_stop_nothing()
    {
        await DeployAsync(typeof(ElsewherePurseGrain));
        await PurseOn(0).ReadAsync();
        await DeployAsync(typeof(PouchGrain));
        await RecordedAsync();
        await DeployAsync(typeof(ClassPurseGrain));
        await PurseOn(0).PayInAsync(500);

        await StartAsync(typeof(WalletPurseGrain), [1]);
        Assert.Equal(500, await PurseOn(0).ReadAsync());
    }

    [Fact]
    public async Task An_event_sourced_class_keeps_its_state_by_an_attribute()
    {
        await DeployAsync(typeof(JournaledPurseGrain));
        await PurseOn(0).PayInAsync(500);

        Assert.Contains(
            $"[RaftStoredName(\"{typeof(JournaledPurseGrain)}\")]",
            await RefusalAsync(typeof(RenamedJournaledPurseGrain))
        );

        await DeployAsync(typeof(KeptJournaledPurseGrain), Convert);
        Assert.Equal(510, await PurseOn(0).PayInAsync(10));
        await DeployAsync(typeof(KeptJournaledPurseGrain));
        Assert.Equal(510, await PurseOn(0).ReadAsync());

        static void Convert(RaftGrainStorageOptions options) =>
            options.AddConversion<PurseClass, EuroPurse>(static old => new() { Euros = old.Cents / 100m });
    }

    [Fact]
    public async Task A_member_that_is_not_stored_stops_the_start_unless_it_is_transient()
    {
        var member = $"{typeof(ForgetfulPurse)}.Cents";

        Assert.Contains($"{member} is not stored. Give it an [Id", await RefusalAsync(typeof(ForgetfulPurseGrain)));

        await DeployAsync(typeof(ForgetfulPurseGrain), options => options.TransientMembers.Add(member));
        Assert.Equal(500, await PurseOn(0).PayInAsync(500));
    }

    [Fact]
    public async Task A_state_that_is_opened_at_run_time_is_not_written_if_it_would_lose_a_value()
    {
        await DeployAsync(typeof(ClassPurseGrain));
        var storage = Silos[0].GetRequiredKeyedService<Orleans.Storage.IGrainStorage>(Provider);
        var state = new GrainState<ForgetfulPurse>(new() { Owner = "ann" });
        await storage.WriteStateAsync("opened", PurseOn(0).GetGrainId(), state);

        state.State!.Cents = 500;
        var error = await Assert.ThrowsAsync<RaftException>(() =>
            storage.WriteStateAsync("opened", PurseOn(0).GetGrainId(), state)
        );

        Assert.Contains($"would lose or change {typeof(ForgetfulPurse)}.Cents", error.Message);
    }

    [Fact]
    public async Task A_selector_that_gives_other_values_needs_another_version()
    {
        var purses = RaftIndex.For<ClassPurseGrain, PurseClass>("purse");
        var (cents, same, euros) = (
            purses.On("amount", one => one.Cents),
            purses.On("amount", one => Math.Abs(one.Cents)),
            purses.On("amount", one => one.Cents / 100)
        );
        await DeployAsync(typeof(ClassPurseGrain), options => options.Indexes.Add(cents));
        await PurseOn(0).PayInAsync(500);
        await CountAsync(cents, 500);

        Assert.Contains(
            ".Version(2)",
            await RefusalAsync(typeof(ClassPurseGrain), 0, options => options.Indexes.Add(euros))
        );

        await DeployAsync(typeof(ClassPurseGrain), options => options.Indexes.Add(same));
        Assert.Equal(1, await CountAsync(same, 500));
        await DeployAsync(typeof(ClassPurseGrain), options => options.Indexes.Add(euros.Version(2)));
        Assert.Equal(1, await CountAsync(euros.Version(2), 5));

        Task<long> CountAsync(RaftIndex<PurseClass> index, int value) =>
            Until.AsyncTrue(async () => await States.Query(index).Equal(value).CountAsync(), static _ => true);
    }
}
