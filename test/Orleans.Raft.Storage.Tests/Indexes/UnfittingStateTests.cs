using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Raft.Storage.Tests.Splits;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;
using static Orleans.Raft.Storage.Tests.Provider.IndexSilo;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>States, values and queries that do not fit a declaration, a limit or the feature level.</summary>
public sealed class UnfittingStateTests : IDisposable
{
    private static readonly string Long = new('語', 171);

    private readonly SplitModel _model = new(SplitModel.States, 2, seed: 1);
    private readonly IndexSilo _knowing;
    private readonly IndexSilo _plain;

    public UnfittingStateTests() => (_knowing, _plain) = (new(_model, ByText), new(_model));

    [Fact]
    public void An_indexed_state_that_cannot_be_read_is_named_or_skipped() =>
        _model.Order.Run(async () =>
        {
            // An earlier release has stored another type, with an entry in the same index.
            using var earlier = new IndexSilo(
                _model,
                RaftIndex.For<int>(GrainOf(0).Type, "s").On("by-text", static _ => "b")
            );
            await _knowing.BuildAsync();
            await _knowing.WriteAsync(0, "a");
            await earlier.Storage.WriteStateAsync("s", GrainOf(1), new GrainState<int>(7));
            await _knowing.WriteAsync(2, "c");
            var query = _knowing.Catalog.Query(ByText);

            var error = await Assert.ThrowsAsync<RaftException>(() => query.ToPageAsync(2));
            Assert.Contains(
                $"of grain {GrainOf(1)}. It cannot be read as Cart",
                error.Message,
                StringComparison.Ordinal
            );
            Assert.Contains("SkipFailedStates", error.Message, StringComparison.Ordinal);
            Assert.NotNull(error.InnerException);
            Assert.Equal(
                ["a", "c"],
                (await query.SkipFailedStates().ToPageAsync(2)).Items.Select(static one => one.State.Text)
            );

            // Neither the ids nor the first result read that state.
            Assert.Equal([GrainOf(0), GrainOf(1), GrainOf(2)], (await query.ToIdPageAsync(5)).Ids);
            Assert.Equal("a", (await query.FirstOrDefaultAsync())!.State.Text);
        });

    [Theory]
    [InlineData(40, 1, 0)]
    [InlineData(64, 1000, 1)]
    public void Two_versions_of_an_index_share_the_limit_of_entries(int tags, int length, int pending) =>
        _model.Order.Run(async () =>
        {
            var first = Carts.OnEach("by-tag", static cart => cart.Text.Split(' '));
            using var silo = new IndexSilo(_model, first, first.Version(2));
            await silo.BuildAsync();
            await silo.WriteAsync(
                0,
                string.Join(' ', Enumerable.Range(0, tags).Select(tag => $"{tag}".PadLeft(length, 'x')))
            );

            Assert.Equal([0, pending], (await silo.Management.ListAsync()).Select(static one => one.PendingStates));
            Assert.Equal(tags, await silo.Catalog.Query(first).CountAsync());
            Assert.Equal(tags, await silo.Catalog.Query(first.Version(2)).CountAsync());
            await silo.BuildAsync();
            Assert.Equal([0L, 0], (await silo.Management.ListAsync()).Select(static one => one.PendingStates));
            Assert.Equal(tags, await silo.Catalog.Query(first.Version(2)).CountAsync());
        });

    [Theory]
    [InlineData(600, 'x')]
    [InlineData(ushort.MaxValue, 'x')]
    [InlineData(ushort.MaxValue, '\0')]
    public void Every_key_that_can_be_stored_is_indexed_written_and_paged_through(int length, char filler) =>
        _model.Order.Run(async () =>
        {
            GrainId[] grains = [.. "abc".Select(first => GrainId.Create("cart", $"{first}".PadRight(length, filler)))];
            var states = Array.ConvertAll(grains, static _ => new GrainState<Cart>(new Cart("before")));
            foreach (var (grain, state) in grains.Zip(states))
            {
                await _plain.Storage.WriteStateAsync("s", grain, state);
            }

            await _knowing.BuildAsync();
            states[0].State = new Cart("later");
            await _knowing.Storage.WriteStateAsync("s", grains[0], states[0]);

            Assert.Equal(0, Assert.Single(await _knowing.Management.ListAsync()).PendingStates);
            Assert.Equal(await _knowing.ListAsync(), await _knowing.QueryAsync(size: 1));
            Assert.Equal(grains[0], (await _knowing.Catalog.Query(ByText).ToIdPageAsync(5)).Ids[^1]);
        });

    [Fact]
    public void A_preview_and_the_wait_for_an_index_name_the_state_on_which_a_selector_fails() =>
        _model.Order.Run(async () =>
        {
            var byInitial = Carts.On("by-initial", static cart => cart.Text[0]);
            await _plain.FillAsync(30);
            await _plain.WriteAsync(7, "");
            await _plain.Storage.WriteStateAsync("r", GrainOf(1), new GrainState<int>(1));
            await _plain.Storage.WriteStateAsync("t", GrainOf(1), new GrainState<int>(1));

            var preview = await _plain.Management.PreviewAsync(byInitial);
            Assert.Equal(
                (30, 1, GrainOf(7)),
                (preview.States, preview.WrongStates, Assert.Single(preview.Examples).GrainId)
            );
            Assert.Equal(0, RowsIn(_model[0]) + RowsIn(_model[1]));

            using var silo = new IndexSilo(_model, byInitial);
            await silo.BuildAsync();
            var error = await Assert.ThrowsAsync<RaftIndexNotReadyException>(() =>
                silo.Management.WaitUntilReadyAsync()
            );
            Assert.Contains($"{GrainOf(7)}. IndexOutOfRange", error.Message, StringComparison.Ordinal);
            await silo.WriteAsync(7, "repaired");
            await silo.Management.WaitUntilReadyAsync();
        });

    [Fact]
    public void Long_texts_half_an_emoji_NaN_and_local_times_are_written_built_and_found() =>
        _model.Order.Run(async () =>
        {
            var time = new DateTime(2027, 1, 5, 9, 30, 0, DateTimeKind.Local);
            var index = Carts.On("odd", static cart => cart.Text).ThenBy(static _ => double.NaN).ThenBy(_ => time);
            using var silo = new IndexSilo(_model, index);
            string[] texts = [Long, $"{Long}!", "smile \ud83d"];
            foreach (var (key, text) in texts.Index())
            {
                await _plain.WriteAsync(key, text);
            }

            await silo.BuildAsync();
            foreach (var (key, text) in texts.Index())
            {
                await silo.WriteAsync(10 + key, text);
                var query = silo.Catalog.Query(index).Equal(text).Equal(double.NaN).Equal(new DateTimeOffset(time));
                Assert.Equal([GrainOf(key), GrainOf(10 + key)], (await query.ToIdPageAsync(5)).Ids);
            }

            Assert.Equal(0, (await silo.Management.VerifyAsync("odd", 1)).WrongStates);
        });

    [Fact]
    public void A_page_with_a_filter_examines_a_bounded_number_of_states() =>
        _model.Order.Run(async () =>
        {
            await _knowing.BuildAsync();
            await _knowing.FillAsync(IndexLimits.MaxExamined + 10);
            await _knowing.WriteAsync(0, "z");
            var examined = 0;
            var query = _knowing
                .Catalog.Query(ByText)
                .Where(cart => ++examined > 0)
                .Where(static cart => cart.Text == "z");

            var page = await query.ToPageAsync(5);
            Assert.Equal((0, IndexLimits.MaxExamined), (page.Items.Count, examined));
            await Assert.ThrowsAsync<ArgumentException>(() => query.Reverse().ToPageAsync(5, page.NextToken));
            page = await query.ToPageAsync(5, page.NextToken);
            Assert.Equal((GrainOf(0), null), (Assert.Single(page.Items).GrainId, page.NextToken));
            Assert.Equal(GrainOf(0), (await query.FirstOrDefaultAsync())!.GrainId);
            await Assert.ThrowsAsync<FormatException>(() =>
                query.SkipFailedStates().Where(static _ => throw new FormatException()).CountAsync()
            );
        });

    public void Dispose()
    {
        _knowing.Dispose();
        _plain.Dispose();
    }
}
