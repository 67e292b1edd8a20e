using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Raft.Storage.Tests.Splits;
using Xunit;
using static Orleans.Raft.Storage.Tests.Provider.IndexSilo;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Two releases fill one index. Their selectors differ only on texts with spaces at an end.</summary>
public sealed class WitnessIndexTests : IDisposable
{
    private const string Differing = " padded ";

    private static readonly RaftIndex<Cart> Trimmed = Carts.On("by-text", static cart => cart.Text.Trim());

    private readonly SplitModel _model = new(SplitModel.States, 1, seed: 1);
    private readonly IndexSilo _old;
    private readonly IndexSilo _new;
    private readonly IndexSilo _plain;

    public WitnessIndexTests()
    {
        _old = new(_model, ByText);
        _new = new(_model, Trimmed);
        _plain = new(_model);
    }

    [Fact]
    public void After_the_first_pass_any_silo_of_the_release_finds_what_other_code_writes() =>
        _model.Order.Run(async () =>
        {
            await BeginAsync(states: 1200);
            using var second = new IndexSilo(_model, Trimmed);
            await _old.FillAsync(600);
            Assert.Equal(600, await ListedAsync());
            Assert.Equal(Compared.Same, await CompareAsync(second, mayDefine: false));
            Assert.Equal(0, await ListedAsync());

            await _old.FillAsync(600);
            await _old.WriteAsync(599, Differing);
            Assert.Equal(GrainOf(599), (await CompareAsync(second)).Different);
            Assert.Equal(GrainOf(599), (await CompareAsync(_new)).Different);
            await _new.WriteAsync(599, Differing);
            await _new.WriteAsync(600, Differing);
            Assert.Equal(0, await ListedAsync());
            Assert.Equal(Compared.Same, await CompareAsync(_new));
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

            Assert.True((await CompareAsync(_new, mayDefine: false)).LacksWitness);
            Assert.Equal(GrainOf(599), (await CompareAsync(_new)).Different);
            Assert.Equal(GrainOf(599), (await CompareAsync(_new)).Different);
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_keys_that_a_builder_gives_to_a_pending_state_are_compared(bool hasWitness) =>
        _model.Order.Run(async () =>
        {
            await (hasWitness ? BeginAsync() : _old.BuildAsync());
            await _plain.WriteAsync(1, Differing);
            var before = await CompareAsync(_new);
            Assert.Equal((null, hasWitness), (before.Different, before.Incomplete is null));

            await _old.BuildAsync();
            Assert.Equal(GrainOf(1), (await CompareAsync(_new)).Different);
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_rebuild_by_other_code_leads_to_a_new_pass(bool dropsWitness) =>
        _model.Order.Run(async () =>
        {
            // Unless the witness is dropped, as by 0.6.0, only the number of walked states shows the rebuild.
            await _new.FillAsync(dropsWitness ? 5 : 4);
            await _new.BuildAsync();
            await _new.WriteAsync(4, Differing);
            Assert.Equal(Compared.Same, await CompareAsync(_new));

            await (
                dropsWitness
                    ? _old.Management.RebuildAsync("by-text", 1)
                    : IndexGroups.ProposeAsync(_model[0], new(IndexCommandKind.Rebuild, _old.Index.Id), default)
            );
            await _old.BuildAsync();
            Assert.Equal(GrainOf(4), (await CompareAsync(_new)).Different);
        });

    [Theory]
    [InlineData((byte)IndexCommandKind.Drop)]
    [InlineData((byte)IndexCommandKind.Rebuild)]
    public void A_state_that_was_pending_in_a_lost_witness_is_listed_by_the_next(byte kind) =>
        _model.Order.Run(async () =>
        {
            await BeginAsync();
            await _old.WriteAsync(1, "same");
            var lost = Assert.Single(await WitnessesAsync());
            await IndexGroups.ProposeAsync(_model[0], new((IndexCommandKind)kind, lost.Id, lost.Encode()), default);
            Assert.Equal(Compared.Same, await CompareAsync(_new));

            await _old.WriteAsync(1, Differing);
            Assert.Equal(GrainOf(1), (await CompareAsync(_new)).Different);
            Assert.Single(await WitnessesAsync());
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_split_hides_no_state_that_differs(bool hasWitness) =>
        _model.Order.Run(async () =>
        {
            await (hasWitness ? BeginAsync() : _old.BuildAsync());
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

    [Fact]
    public void Silos_that_begin_at_once_keep_one_witness_which_is_not_listed_and_leaves_no_row() =>
        _model.Order.Run(async () =>
        {
            await _old.BuildAsync();
            await _old.FillAsync(20);
            using var second = new IndexSilo(_model, Trimmed);
            Assert.Equal([Compared.Same, Compared.Same], await Task.WhenAll(CompareAsync(_new), CompareAsync(second)));
            Assert.Single(await WitnessesAsync());
            Assert.Equal("by-text", Assert.Single(await _new.Management.ListAsync()).Name);

            await _old.FillAsync(20);
            await _plain.Management.DropAsync("by-text", 1);
            Assert.Equal(0, RowsIn(_model[0]));
        });

    public void Dispose()
    {
        _old.Dispose();
        _new.Dispose();
        _plain.Dispose();
    }

    private static WitnessIndex WitnessOf(IndexSilo silo)
    {
        var groups = silo.Get<IndexGroups>();
        return new(silo.Index, "new", groups, new(silo.Index, groups, silo.Get<StateSerializers>(), static () => { }));
    }

    private static Task<Compared> CompareAsync(IndexSilo silo, bool mayDefine = true) =>
        WitnessOf(silo).CompareAsync(mayDefine, default);

    private async Task BeginAsync(int states = 20)
    {
        await _old.BuildAsync();
        await _old.FillAsync(states);
        Assert.Equal(Compared.Same, await CompareAsync(_new));
    }

    private async Task<int> ListedAsync()
    {
        var witness = Assert.Single(await WitnessesAsync());
        var count = new IndexRead(IndexReadKind.Count, witness.Id, IndexRowKeys.Pending, MaxRows: int.MaxValue);
        return (await IndexGroups.ReadAsync(_model[0], count, default)).Count;
    }

    private async Task<IEnumerable<StoredIndex>> WitnessesAsync() =>
        (await IndexGroups.ReadAsync(_model[0], new(IndexReadKind.Definitions), default)).Indexes.Where(static one =>
            one.IsWitness
        );
}
