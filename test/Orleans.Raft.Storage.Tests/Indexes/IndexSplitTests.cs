using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Tests.Splits;
using Xunit;
using static Orleans.Raft.Storage.Tests.Provider.IndexSilo;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Indexes of several groups, and of groups that split.</summary>
public sealed class IndexSplitTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Pages_have_each_unchanged_state_once_while_groups_split_and_pending_states_get_their_entries(int seed)
    {
        var model = new SplitModel(SplitModel.States, 2, seed);
        using var knowing = new IndexSilo(model, ByText);
        using var plain = new IndexSilo(model);
        model.Order.Run(async () =>
        {
            await knowing.BuildAsync();
            await knowing.FillAsync(60);
            await plain.FillAsync(20);
            var expected = await plain.ListAsync();
            foreach (var source in (int[])[0, 2, 1])
            {
                var splitting = Task.WhenAll(model.DriveAsync(model.Plan(source)), knowing.BuildAsync(source));
                while (!splitting.IsCompleted)
                {
                    Assert.Equal(expected, await knowing.QueryAsync(size: 11));
                    Assert.Equal(60, await knowing.Catalog.Query(ByText).CountAsync());
                }

                await splitting;
            }

            // One entry for each state, and one definition for each group.
            Assert.Equal(60 + 5, Enumerable.Range(0, 5).Sum(group => RowsIn(model[group])));
        });
    }

    [Fact]
    public void A_build_that_the_source_finishes_after_giving_slots_up_does_not_count_for_them()
    {
        var model = new SplitModel(SplitModel.States, 1, seed: 1);
        using var silo = new IndexSilo(model, ByText);
        model.Order.Run(async () =>
        {
            await silo.FillAsync(20);
            await silo.BuildAsync(0, steps: 1);

            // A recovery seals the source before anything is copied.
            var target = model.Plan(0);
            Recover(model);
            await silo.BuildAsync(0);
            await model.DriveAsync(target);
            await Assert.ThrowsAsync<RaftIndexNotReadyException>(() => silo.QueryAsync());
            await silo.BuildAsync();
            Assert.Equal(await silo.ListAsync(), await silo.QueryAsync());
        });
    }

    [Fact]
    public void A_definition_that_the_target_has_from_a_lost_history_does_not_count()
    {
        var run = new SplitModel(SplitModel.States, 1, seed: 1);
        using var first = new IndexSilo(run, ByText);
        run.Order.Run(() => first.FillAsync(12));
        var unindexed = run[0].Log.Count;
        run.Order.Run(first.BuildAsync);
        run.Order.Run(() => run.DriveAsync(run.Plan(0)));
        for (var copied = 0; copied < run[1].Log.Count; copied++)
        {
            var model = new SplitModel(SplitModel.States, 1, seed: 1);
            using var silo = new IndexSilo(model, ByText);
            var target = model.Plan(0);
            run[0].Log[..unindexed].ForEach(command => model[0].Apply(command));
            run[1].Log[..copied].ForEach(command => model[1].Apply(command));
            Recover(model);
            model.Order.Run(async () =>
            {
                await model.DriveAsync(target);
                await silo.BuildAsync();
                Assert.Equal(await silo.ListAsync(), await silo.QueryAsync());
            });
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_target_that_serves_a_copy_which_was_cut_short_builds_its_index_again(bool isSplitDone)
    {
        var run = new SplitModel(SplitModel.States, 1, seed: 1);
        using var first = new IndexSilo(run, ByText);
        run.Order.Run(async () =>
        {
            await first.FillAsync(30);
            await first.BuildAsync();

            // Some states change after the copy has passed them, and before it reaches their entries.
            var splitting = run.DriveAsync(run.Plan(0));
            for (var round = 0; round < 4; round++)
            {
                await Task.WhenAll(Enumerable.Range(0, 30).Select(key => first.WriteAsync(key, $"round {round}")));
            }

            await splitting;
        });
        for (var copied = 0; copied < run[1].Log.Count; copied++)
        {
            var model = new SplitModel(SplitModel.States, 1, seed: 1);
            using var silo = new IndexSilo(model, ByText);
            var target = model.Plan(0);
            model.Family = isSplitDone ? run.Family : model.Family;
            run[0].Log.ForEach(command => model[0].Apply(command));
            run[1].Log[..copied].ForEach(command => model[1].Apply(command));
            Recover(model);
            model.Order.Run(async () =>
            {
                await (isSplitDone ? Task.CompletedTask : model.DriveAsync(target));
                await silo.BuildAsync();
                Assert.Equal(await silo.ListAsync(), await silo.QueryAsync());
            });
        }
    }

    [Fact]
    public void A_page_fetches_few_more_states_than_it_returns()
    {
        var shares = Enumerable
            .Range(0, 16)
            .Sum(static group => IndexScan.ShareOf(51, SlotMap.SlotsOf(group, 16).Count));
        Assert.InRange(shares, 51, 3 * 51);
        Assert.Equal(51, IndexScan.ShareOf(51, SlotMap.Count));
    }

    private static void Recover(SplitModel model)
    {
        foreach (var index in (int[])[0, 1])
        {
            model[index].Apply(CatalogSplits.AfterRecovery(model.Family, index));
        }
    }
}
