using System.Runtime.InteropServices;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Raft.Storage.Tests.Splits;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;
using static Orleans.Raft.Storage.Tests.Provider.IndexSilo;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Large states through the provider and its catalog.</summary>
public sealed class PackedStateTests
{
    private readonly SplitModel _model = new(SplitModel.States, 1, seed: 1);
    private readonly EditedText _text = new(20_000);

    private string LastForm =>
        _model[0].Log[^1].Length switch
        {
            < 1000 => "patch",
            < 10_000 => "compressed",
            _ => "plain",
        };

    [Theory]
    [InlineData(RaftStatePacking.Patch, null, "patch")]
    [InlineData(RaftStatePacking.Compress, null, "compressed")]
    [InlineData(RaftStatePacking.None, null, "plain")]
    [InlineData(RaftStatePacking.Patch, "redis", "plain")]
    public void The_options_decide_how_an_edit_is_sent(RaftStatePacking packing, string? backing, string form)
    {
        using var first = new IndexSilo(_model);
        using var second = _model.NewSilo(options =>
            (options.Packing, options.BackingStorageName) = (packing, backing)
        );
        _model.Order.Run(async () =>
        {
            await first.WriteAsync(0, _text.Text);
            var state = await ReadAsync<Cart>(StorageOf(second));
            Assert.Equal(_text.Text, state.State!.Text);
            await EditAsync(StorageOf(second), state);
            Assert.Equal(form, LastForm);
            Assert.Equal(_text.Text, (await ReadAsync<Cart>(first.Storage)).State!.Text);
        });
    }

    [Theory]
    [InlineData(RaftStatePacking.Patch, 2)]
    [InlineData(RaftStatePacking.Compress, 1)]
    [InlineData(RaftStatePacking.None, 0)]
    public async Task A_write_tells_how_many_copies_of_its_state_it_holds_beside_the_form_that_is_sent(
        RaftStatePacking packing,
        int copies
    )
    {
        var router = new GroupRouter("service", "raft", new FakeRaftGroups()) { Packing = packing };
        var packer = new StatePacker("raft", router, BaseCache.ForMemory(1 << 30), meter: null);
        var location = new StateLocation(0, [1], null!);
        var plain = GrainCommand.Write(
            location,
            OperationIds.Next(Records.SerializerId.Binary),
            WritePrecondition.Absent,
            new byte[100_000]
        );
        var held = -1L;
        await packer.SendAsync(new(GrainId.Create("cart", "a"), "s"), plain, mustStayPlain: false, (_, bytes) =>
        {
            held = bytes;
            return Task.FromResult(new GrainAnswer(GrainResult.Written, 0, null));
        });
        Assert.Equal(copies * 100_000, held);
    }

    [Fact]
    public void Listings_index_builds_queries_and_exports_get_the_plain_states()
    {
        var index = Carts.On("by-length", static cart => cart.Text.Length);
        using var plain = new IndexSilo(_model);
        using var knowing = new IndexSilo(_model, index);
        _model.Order.Run(async () =>
        {
            await plain.WriteAsync(0, _text.Text);
            await plain.WriteAsync(0, _text.Edit().Text);
            await knowing.BuildAsync();
            await AssertHasAsync();
            foreach (var writer in new[] { plain, knowing })
            {
                await writer.WriteAsync(0, _text.Edit().Text);
                Assert.Equal("patch", LastForm);
                await AssertHasAsync();
            }
        });

        async Task AssertHasAsync()
        {
            var listed = await plain.ListAsync();
            Assert.StartsWith(_text.Text, Assert.Single(listed), StringComparison.Ordinal);
            Assert.Equal(listed, await knowing.QueryAsync(index));
            Assert.Equal(1, await knowing.Catalog.Query(index).Equal(_text.Text.Length).CountAsync());
            var exported = await plain.Catalog.ExportAsync(null, default).SingleAsync();
            Assert.True(exported.Payload.Span.IndexOf(_text.Bytes) >= 0);
        }
    }

    [Fact]
    public void A_page_is_bounded_by_the_size_of_its_unpacked_states()
    {
        using var silo = new IndexSilo(_model);
        _model.Order.Run(() =>
            Task.WhenAll(Enumerable.Range(0, 9).Select(key => silo.WriteAsync(key, new('x', 30_000))))
        );
        var page = GrainPage.Decode(_model[0].Id, _model[0].Query(GrainQuery.List(default, 100_000).Encode()));
        Assert.Equal(3, page.Records.Count);
    }

    [Fact]
    public void A_split_copies_each_state_as_one_row_and_active_grains_write_on()
    {
        using var silo = new IndexSilo(_model);
        _model.Order.Run(async () =>
        {
            var states = Enumerable.Range(0, 8).Select(static _ => new GrainState<Cart>()).ToArray();
            await EditAllAsync();
            await EditAllAsync();
            var before = await silo.ListAsync();
            await _model.DriveAsync(_model.Plan(0));
            Assert.Equal(before, await silo.ListAsync());
            Assert.Equal(0, BasesIn(1));
            Assert.InRange(BasesIn(0), 1, 7);

            await EditAllAsync();
            Assert.Equal(8, BasesIn(0) + BasesIn(1));
            foreach (var (key, state) in states.Index())
            {
                Assert.Equal(state.State, (await ReadAsync<Cart>(silo.Storage, key)).State);
            }

            Task EditAllAsync() => Task.WhenAll(states.Select((state, key) => EditAsync(silo.Storage, state, key)));
        });

        int BasesIn(int group) => _model[group].Rows.Count(static row => BaseRow.IsBase(row.Key));
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_grain_writes_on_after_a_patch_with_an_unknown_outcome(bool isApplied, bool settles)
    {
        var groups = new FakeRaftGroups();
        await using var silo = groups.Services();
        var (storage, state) = (StorageOf(silo), new GrainState<Cart>());
        await EditAsync(storage, state);
        var (etag, before) = (state.ETag, _text.Text);
        groups.NextProposal = isApplied ? FakeRaftGroups.Fate.IsAppliedButUnanswered : FakeRaftGroups.Fate.IsLostForNow;
        await Assert.ThrowsAsync<OutcomeUnknownException>(() => EditAsync(storage, state));
        if (settles)
        {
            state.ETag = etag;
            await storage.ReadStateAsync("s", GrainOf(0), state);
            Assert.Equal(isApplied ? _text.Text : before, state.State!.Text);
        }

        // The faults of a test cluster count commands, so the write must not need a second one.
        var applied = groups.Applied;
        await EditAsync(storage, state);
        Assert.Equal(applied + 1, groups.Applied);
        groups.LetOneArrive(new Random(1));
        Assert.Equal(_text.Text, (await ReadAsync<Cart>(storage)).State!.Text);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_grain_may_change_an_array_that_it_shares_with_its_serializer(bool hasRead)
    {
        using var first = _model.NewSilo(static options => options.GrainStorageSerializer = new SharingSerializer());
        using var second = _model.NewSilo(static options => options.GrainStorageSerializer = new SharingSerializer());
        _model.Order.Run(async () =>
        {
            var (state, writer) = (new GrainState<byte[]>(_text.Bytes), StorageOf(hasRead ? second : first));
            await StorageOf(first).WriteStateAsync("s", GrainOf(0), state);
            state = hasRead ? await ReadAsync<byte[]>(writer) : state;
            state.State![5000]++;
            await writer.WriteStateAsync("s", GrainOf(0), state);
            Assert.Equal("patch", LastForm);
            Assert.Equal(state.State, (await ReadAsync<byte[]>(writer)).State);
        });
    }

    private static IGrainStorage StorageOf(IServiceProvider silo) =>
        silo.GetRequiredKeyedService<IGrainStorage>(SplitModel.States);

    private static async Task<GrainState<T>> ReadAsync<T>(IGrainStorage storage, int key = 0)
    {
        var state = new GrainState<T>();
        await storage.ReadStateAsync("s", GrainOf(key), state);
        return state;
    }

    private Task EditAsync(IGrainStorage storage, GrainState<Cart> state, int key = 0)
    {
        state.State = new(_text.Edit().Text);
        return storage.WriteStateAsync("s", GrainOf(key), state);
    }

    private sealed class SharingSerializer : IGrainStorageSerializer
    {
        public BinaryData Serialize<T>(T? input) => new((byte[])(object)input!);

        public T? Deserialize<T>(BinaryData input) =>
            MemoryMarshal.TryGetArray(input.ToMemory(), out var bytes) ? (T)(object)bytes.Array! : default;
    }
}
