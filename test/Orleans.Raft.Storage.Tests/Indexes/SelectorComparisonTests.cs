using Orleans.Raft.Storage.Feed;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Raft.Storage.Tests.Splits;
using Xunit;
using static Orleans.Raft.Storage.Tests.Provider.IndexSilo;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Two releases fill one index. Their selectors differ only on texts with spaces at an end.</summary>
public sealed class SelectorComparisonTests : IDisposable
{
    private const string Differing = " padded ";

    private static readonly RaftIndex<Cart> Trimmed = Carts.On("by-text", static cart => cart.Text.Trim());
    private static readonly TimeSpan Retention = TimeSpan.FromDays(7);

    private readonly SplitModel _model = new(SplitModel.States, 1, seed: 1);
    private readonly IndexSilo _old;
    private readonly IndexSilo _new;
    private readonly IndexSilo _plain;
    private readonly Dictionary<IndexSilo, SelectorComparison> _comparisons = [];

    public SelectorComparisonTests()
    {
        _old = new(_model, ByText);
        _new = new(_model, Trimmed);
        _plain = new(_model);
    }

    private HistoryStore Store => new(_old.Get<GroupRouter>());

    [Fact]
    public void After_its_first_pass_a_silo_reads_only_what_is_written_and_finds_what_differs() =>
        _model.Order.Run(async () =>
        {
            await BeginAsync(states: 600);
            var compared = 0;
            using var second = new IndexSilo(_model, Carts.On("by-text", cart => Trim(cart.Text)));
            Assert.Equal(Compared.Same, await CompareAsync(second));
            compared = 0;
            await _old.FillAsync(100);
            Assert.Equal(Compared.Same, await CompareAsync(second));
            Assert.Equal(100, compared);
            Assert.False(await HasWorkAsync(second));

            await _old.FillAsync(100);
            await _old.WriteAsync(599, Differing);
            Assert.Equal(GrainOf(599), (await CompareAsync(second)).Different);
            Assert.Equal(GrainOf(599), (await CompareAsync(_new)).Different);
            await _new.WriteAsync(599, Differing);
            await _new.WriteAsync(600, Differing);
            Assert.True(await HasWorkAsync(_new));
            Assert.Equal(Compared.Same, await CompareAsync(_new));

            string Trim(string text)
            {
                compared++;
                return text.Trim();
            }
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_group_that_takes_no_commands_is_still_compared(bool isFull) =>
        _model.Order.Run(async () =>
        {
            await BeginAsync();
            await _old.FillAsync(20);
            Break(true);
            Assert.Equal(Compared.Same, await CompareAsync(_new));

            Break(false);
            await _old.FillAsync(20);
            await _old.WriteAsync(19, Differing);
            Break(true);
            Assert.Equal(GrainOf(19), (await CompareAsync(_new)).Different);

            void Break(bool isBroken)
            {
                _model[0].IsFull = isBroken && isFull;
                _model[0].LosesOneIn = isBroken ? 1 : 0;
            }
        });

    [Fact]
    public void The_first_pass_does_not_get_past_a_state_that_differs() =>
        _model.Order.Run(async () =>
        {
            await _old.BuildAsync();
            await _old.FillAsync(600);
            await _old.WriteAsync(599, Differing);

            Assert.Equal(GrainOf(599), (await CompareAsync(_new)).Different);
            Assert.Equal(GrainOf(599), (await CompareAsync(_new)).Different);
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_keys_that_a_builder_gives_to_a_pending_state_are_compared(bool hasCursor) =>
        _model.Order.Run(async () =>
        {
            await (hasCursor ? BeginAsync() : _old.BuildAsync());
            await _plain.WriteAsync(1, Differing);
            Assert.Equal(Compared.Same, await CompareAsync(_new));

            await _old.BuildAsync();
            Assert.Equal(GrainOf(1), (await CompareAsync(_new)).Different);
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_rebuild_by_other_code_leads_to_a_new_pass(bool isRecorded) =>
        _model.Order.Run(async () =>
        {
            // 0.7.0 does not record a rebuild, so only the number of walked states shows it.
            await Store.ChangeAsync(static history => history with { Selectors = ["old", "new"] }, default);
            await _new.FillAsync(isRecorded ? 5 : 4);
            await _new.BuildAsync();
            await _new.WriteAsync(4, Differing);
            Assert.Equal(Compared.Same, await CompareAsync(_new));

            await (
                isRecorded
                    ? _old.Management.RebuildAsync("by-text", 1)
                    : IndexGroups.ProposeAsync(_model[0], new(IndexCommandKind.Rebuild, _old.Index.Id), default)
            );
            await _old.BuildAsync();
            Assert.Equal(GrainOf(4), (await CompareAsync(_new)).Different);
        });

    [Fact]
    public void A_rebuild_that_was_seen_leads_to_a_new_pass() =>
        _model.Order.Run(async () =>
        {
            await _new.WriteAsync(1, Differing);
            await _new.BuildAsync();
            Assert.Equal(Compared.Same, await CompareAsync(_new));

            await IndexGroups.ProposeAsync(_model[0], new(IndexCommandKind.Rebuild, _old.Index.Id), default);
            Assert.True(await HasWorkAsync(_new));
            Assert.NotNull((await CompareAsync(_new)).Incomplete);
            await _old.BuildAsync();

            Assert.Equal(GrainOf(1), (await CompareAsync(_new)).Different);
        });

    [Fact]
    public void A_change_that_the_feed_has_swept_is_found_by_a_new_pass() =>
        _model.Order.Run(async () =>
        {
            await BeginAsync();
            await _old.WriteAsync(1, Differing);
            var sweep = FeedRows.SweepOf(DateTimeOffset.UtcNow + (3 * Retention), Retention);
            for (var hasMore = true; hasMore; )
            {
                hasMore = !(await _model[0].ProposeAsync(sweep, default)).IsEmpty;
            }

            Assert.Equal(GrainOf(1), (await CompareAsync(_new)).Different);
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_split_hides_no_state_that_differs(bool hasCursor) =>
        _model.Order.Run(async () =>
        {
            await (hasCursor ? BeginAsync() : _old.BuildAsync());
            var splitting = _model.DriveAsync(_model.Plan(0));
            for (var key = 0; !splitting.IsCompleted || key < 40; key++)
            {
                await _old.WriteAsync(key, Differing);
                Assert.Equal(GrainOf(key), (await CompareAsync(_new)).Different);
                await _old.WriteAsync(key, "same");
                Assert.Equal(Compared.Same, await CompareAsync(_new));
            }

            await splitting;
        });

    [Theory]
    [InlineData("cleanup")]
    [InlineData("rebuild")]
    [InlineData("drop")]
    public void The_helper_index_of_an_earlier_release_lists_all_writes_is_hidden_and_is_dropped(string way) =>
        _model.Order.Run(async () =>
        {
            await BeginAsync();
            var helper = new StoredIndex(_old.Index.Stored.States, "witness:by-text", 1, [0, 7]);
            await IndexGroups.ProposeAsync(
                _model[0],
                new(IndexCommandKind.Define, helper.Id, helper.Encode()),
                default
            );
            await _new.FillAsync(5);
            var listed = new IndexRead(IndexReadKind.Count, helper.Id, IndexRowKeys.Pending, MaxRows: 100);
            Assert.Equal(5, (await IndexGroups.ReadAsync(_model[0], listed, default)).Count);
            Assert.Equal("by-text", Assert.Single(await _new.Management.ListAsync()).Name);

            _model[0].CatchUp();
            await (
                way switch
                {
                    "cleanup" => _new.Get<IndexGroups>().DropHelpersAsync(_new.Index.Stored, default),
                    "rebuild" => _new.Management.RebuildAsync("by-text", 1),
                    _ => _plain.Management.DropAsync("by-text", 1),
                }
            );

            // The index itself has its definition and 20 entries.
            Assert.Equal(way is "drop" ? 0 : 21, RowsIn(_model[0]));
        });

    public void Dispose()
    {
        _old.Dispose();
        _new.Dispose();
        _plain.Dispose();
    }

    private SelectorComparison ComparisonOf(IndexSilo silo)
    {
        var groups = silo.Get<IndexGroups>();
        var keys = new StoredKeys(silo.Index, groups, silo.Get<StateSerializers>(), static () => { });
        _comparisons.TryAdd(silo, new(silo.Index, groups, keys, Retention));
        return _comparisons[silo];
    }

    private async Task<Compared> CompareAsync(IndexSilo silo) =>
        await ComparisonOf(silo).CompareAsync(await HistoryAsync(), default);

    private async Task<bool> HasWorkAsync(IndexSilo silo)
    {
        _model[0].CatchUp();
        return await ComparisonOf(silo).HasWorkAsync(await HistoryAsync(), default);
    }

    private async Task<ReleaseHistory> HistoryAsync() =>
        (await Store.ReadAsync(RaftReadOptions.Linearizable, default)).History;

    private async Task BeginAsync(int states = 20)
    {
        await _old.BuildAsync();
        await _old.FillAsync(states);
        Assert.Equal(Compared.Same, await CompareAsync(_new));
    }
}
