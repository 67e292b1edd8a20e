using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Cluster.Tests.Advice;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Orleans.Storage;
using Orleans.Transactions;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary>Silos of two releases run side by side.</summary>
[Trait("Pace", "Waiting")]
public sealed class MixedReleaseTests : ReleaseScene
{
    // Too many states to compare them all for each query.
    private const int Many = 10_500;

    [Fact]
    public async Task A_write_that_the_way_back_would_lose_names_the_conversion_and_its_next_step()
    {
        await DeployAsync(typeof(EuroPurseGrain), options =>
            options.AddConversion<PurseClass, EuroPurse>(
                static purse => new() { Euros = purse.Cents / 100m },
                static purse => new() { Cents = 100 * (int)purse.Euros }
            )
        );
        await PurseOn(0).PayInAsync(500);

        var error = await Assert.ThrowsAnyAsync<Exception>(() => PurseOn(0).PayInAsync(1));

        Assert.Contains(
            $"conversion back from {typeof(EuroPurse)} to {typeof(PurseClass)} would lose or change {typeof(EuroPurse)}.Euros",
            $"{error}"
        );
        Assert.Contains("deploy AddConversion without 'back'", $"{error}");
        Assert.DoesNotContain("TransientMembers", $"{error}");
    }

    [Fact]
    public async Task A_conversion_takes_two_rolling_deployments_under_load()
    {
        const int Writers = 8;
        Founders = ["s2", "s3", "s4"];
        await StartAsync(typeof(UnsampledPurseGrain), [0]);
        await StartAsync(typeof(ClassPurseGrain), [1, 2, 3]);
        await PayInAsync<PurseClass>(1, key: 100);
        var backup = new MemoryStream();
        await States.BackupAsync(backup, progress: null, default);
        var paid = new int[Writers];

        await RollAsync(options =>
            options.AddConversion<PurseClass, EuroPurse>(ToEuros, static purse =>
                new() { Cents = (int)(purse.Euros * 100) }
            )
        );
        await RollAsync(options => options.AddConversion<PurseClass, EuroPurse>(ToEuros));

        Assert.Contains("no conversion from", await RefusalAsync(typeof(EuroPurseGrain), 4));
        Assert.Equal(1, (await States.RewriteAsync(Purse, "purse")).Written);
        Assert.Contains("can go", ((RaftStorageCatalog)States).Rewriter.FindObsolete(Purse, "purse"));
        await StartAsync(typeof(EuroPurseGrain), [4]);
        var read = await Task.WhenAll(
            Enumerable.Range(0, Writers).Prepend(100).Select(key => PayInAsync<EuroPurse>(4, key))
        );
        Assert.Equal(paid.Prepend(1).Select(static sum => sum + 1), read);

        await Silos.DisposeAsync();
        Array.ForEach(Data.GetDirectories(), static one => one.Delete(recursive: true));
        (Founders, Silos) = (["s1"], new(1));
        await StartAsync(typeof(EuroPurseGrain), [0], options => options.AddConversion<PurseClass, EuroPurse>(ToEuros));
        backup.Position = 0;
        await States.RestoreAsync(backup, RaftImportMode.RestoreCleared, progress: null, default);
        Assert.Equal(1, await PurseOn(0, 100).ReadAsync());
        Assert.Contains("no conversion from", await RefusalAsync(typeof(EuroPurseGrain)));

        static EuroPurse ToEuros(PurseClass old) => new() { Euros = old.Cents / 100m };

        // After each restart, every silo reads and writes what every other has written.
        async Task RollAsync(Action<RaftGrainStorageOptions> configure)
        {
            var isEuros = new bool[4];
            var isFirst = paid[0] == 0;
            for (var silo = 1; silo <= 3; silo++)
            {
                await Silos.StopAsync(silo);
                await StartAsync(typeof(EuroPurseGrain), [silo], configure);
                isEuros[silo] = true;
                await Task.WhenAll(
                    Enumerable
                        .Range(0, Writers)
                        .Select(async key =>
                        {
                            for (var turn = 0; turn < 12; turn++)
                            {
                                var on = 1 + ((key + turn) % 3);
                                paid[key] =
                                    isEuros[on] || !isFirst
                                        ? await PayInAsync<EuroPurse>(on, key)
                                        : await PayInAsync<PurseClass>(on, key);
                            }
                        })
                );
            }

            Assert.All(paid, sum => Assert.Equal(isFirst ? 36 : 72, sum));
        }
    }

    [Fact]
    public async Task A_running_silo_keeps_the_member_that_a_later_release_has_added()
    {
        await StartAsync(typeof(ClassPurseGrain), [0]);
        await PayInAsync<PurseClass>(0);
        await StartAsync(typeof(CountingPurseGrain), [1]);
        await PayInAsync<CountingPurse>(1);

        Assert.Equal(3, await PayInAsync<PurseClass>(0));
        Assert.Equal(4, await PayInAsync<PurseClass>(0));

        Assert.Equal(2_000_005, await PayInAsync<CountingPurse>(1));
    }

    [Fact]
    public async Task After_a_rollback_a_write_that_would_drop_a_value_fails_until_the_loss_is_accepted()
    {
        var url = $"http://127.0.0.1:{SiloSet.FreePorts(1)[0]}/ops";
        Configure = silo => silo.AddRaftAdmin(admin => (admin.Url, admin.Token) = (url, AdminScene.Token));
        await DeployAsync(typeof(PocketGrain));
        await PurseOn(0, 2).PayInAsync(1);
        await DeployAsync(typeof(CountingPocketGrain));
        await PurseOn(0).PayInAsync(500);
        await DeployAsync(typeof(PocketGrain));

        Assert.Equal((500, 2), (await PurseOn(0).ReadAsync(), await PurseOn(0, 2).PayInAsync(1)));
        var error = await Assert.ThrowsAnyAsync<OrleansException>(() => PurseOn(0).PayInAsync(1));
        Assert.Contains($"state accept-loss \"{typeof(CountingPurse)}.Deposits@", $"{error}");

        await new Operator(url).ExpectAsync($"state accept-loss {AcceptedBy($"{error}")[0]}", 0, "Deposits");
        Assert.Equal(501, await PurseOn(0).PayInAsync(1));
    }

    [Fact]
    public async Task What_the_previous_release_writes_after_the_check_is_not_misread_and_its_silo_restarts()
    {
        await StartAsync(typeof(ClassPurseGrain), [0]);
        await RecordedAsync();
        await StartAsync(typeof(RecordPurseGrain), [1]);
        await PayInAsync<PurseRecord>(1, key: 2);
        await PayInAsync<PurseClass>(0);

        Assert.Contains(
            "would misread it",
            (await Assert.ThrowsAsync<RaftException>(() => PayInAsync<PurseRecord>(1))).Message
        );
        Assert.Contains(
            "would misread it",
            (await Assert.ThrowsAsync<RaftException>(() => PayInAsync<PurseClass>(0, key: 2))).Message
        );

        await Silos.StopAsync(1);
        await DeployAsync(typeof(ClassPurseGrain));
        Assert.Equal(2, await PayInAsync<PurseClass>(0));
    }

    [Theory]
    [InlineData(
        typeof(TransactionalPurseGrain),
        typeof(CountingTransactionalPurseGrain),
        typeof(EuroTransactionalPurseGrain)
    )]
    [InlineData(typeof(JournaledPurseGrain), typeof(CountingJournaledPurseGrain), typeof(KeptJournaledPurseGrain))]
    public async Task Transactions_and_events_keep_a_later_member_and_are_converted(
        Type first,
        Type counting,
        Type euros
    )
    {
        await DeployAsync(first);
        await PurseOn(0).PayInAsync(1);
        await DeployAsync(counting);
        Assert.Equal(1_000_003, await PurseOn(0).PayInAsync(2));
        await DeployAsync(first);
        Assert.Equal((7, 15), (await PurseOn(0).PayInAsync(4), await PurseOn(0).PayInAsync(8)));
        await DeployAsync(counting);
        Assert.Equal(1_000_015, await PurseOn(0).ReadAsync());

        await DeployAsync(euros, static options =>
            options.AddConversion<CountingPurse, EuroPurse>(static old => new() { Euros = old.Cents / 100m })
        );
        Assert.Equal(31, await PurseOn(0).PayInAsync(16));
        await DeployAsync(euros);
        Assert.Equal(31, await PurseOn(0).ReadAsync());
    }

    [Fact]
    public async Task An_index_answers_no_query_while_two_selectors_differ_on_a_state_and_is_then_built_again()
    {
        var purses = RaftIndex.For<ClassPurseGrain, PurseClass>("purse");
        var (cents, euros) = (purses.On("amount", one => one.Cents), purses.On("amount", one => one.Cents / 100));
        await StartAsync(typeof(UnsampledPurseGrain), [0]);
        await StartAsync(typeof(ClassPurseGrain), [1], options => options.Indexes.Add(cents));
        await Until.AsyncTrue(() => CountAsync(1, cents), static _ => true);
        await Until.AsyncTrue(HistoryAsync, static found => found.History.Selectors?.Length == 1);
        await FillAsync(1);
        await StartAsync(typeof(ClassPurseGrain), [2], options => options.Indexes.Add(euros));
        await Until.AsyncTrue(HistoryAsync, static found => found.History.Selectors?.Length == 2);
        Assert.Equal(Many, await CountAsync(2, euros));
        Assert.Equal(Many, await Until.AsyncTrue(() => CountAsync(1, cents), static _ => true));

        // A silo of 0.7.0 would define this.
        var groups = Silos[0].GetRequiredKeyedService<IndexGroups>(Provider);
        var states = (await groups.FindAsync("amount", 1, default))[0].States;
        var helper = new StoredIndex(states, "witness:amount", 1, [0]);
        var define = new IndexCommand(IndexCommandKind.Define, helper.Id, helper.Encode());
        await groups.AskAllAsync(group => IndexGroups.ProposeAsync(group, define, default), default);

        await PayInAsync<PurseClass>(1);
        await Assert.ThrowsAsync<RaftIndexNotReadyException>(() => CountAsync(2, euros));
        await PayInAsync<PurseClass>(2, key: 2);
        await Assert.ThrowsAsync<RaftIndexNotReadyException>(() => CountAsync(1, cents));

        // No further silo starts, which could notice that the deployment has ended.
        await Silos.StopAsync(1);
        Assert.Equal(Many, await Until.AsyncTrue(() => CountAsync(2, euros), static _ => true));
        await Until.AsyncTrue(HistoryAsync, static found => found.History.Selectors?.Length == 1);
        await Until.AsyncTrue(() => groups.FindAsync(helper.Name, 1, default), static helpers => helpers is []);
    }

    [Fact]
    public void The_record_of_a_transactional_state_is_converted_with_its_pending_states()
    {
        var options = new RaftGrainStorageOptions();
        options.AddConversion<PurseClass, EuroPurse>(static old => new() { Euros = old.Cents / 100m });
        var stored = new TransactionalStateRecord<PurseClass>
        {
            CommittedState = new() { Cents = 500 },
            CommittedSequenceId = 7,
            PendingStates =
            [
                new()
                {
                    SequenceId = 8,
                    State = new() { Cents = 450 },
                },
            ],
        };

        var converted =
            (TransactionalStateRecord<EuroPurse>)
                new StateConversions(options.Conversions).Up(stored, 1, typeof(TransactionalStateRecord<EuroPurse>))!;

        Assert.Equal((5m, 7), (converted.CommittedState.Euros, converted.CommittedSequenceId));
        Assert.Equal((4.5m, 8), (converted.PendingStates[0].State.Euros, converted.PendingStates[0].SequenceId));
    }

    private Task FillAsync(int silo) =>
        Parallel.ForAsync(0, Many, new ParallelOptions { MaxDegreeOfParallelism = 64 }, async (key, _) =>
            await PayInAsync<PurseClass>(silo, key, cents: 0)
        );

    private async Task<long> CountAsync(int silo, RaftIndex<PurseClass> index) =>
        await Silos[silo].GetRequiredKeyedService<IRaftStorageCatalog>(Provider).Query(index).Equal(0).CountAsync();

    // As a grain does that is activated on a given silo.
    private async Task<int> PayInAsync<T>(int silo, long key = 1, int cents = 1)
        where T : IHasCents
    {
        var storage = Silos[silo].GetRequiredKeyedService<IGrainStorage>(Provider);
        var (grain, state) = (PurseOn(silo, key).GetGrainId(), new GrainState<T>());
        await storage.ReadStateAsync("purse", grain, state);
        var purse = state.State!;
        purse.Cents += cents;
        await storage.WriteStateAsync("purse", grain, state);
        return purse.Cents;
    }
}
