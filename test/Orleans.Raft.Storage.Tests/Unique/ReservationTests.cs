using Google.Protobuf;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Raft.Storage.Tests.Splits;
using Orleans.Raft.Wire;
using Orleans.Storage;
using Xunit;
using static Orleans.Raft.Storage.Tests.Provider.UniqueSilo;
using Kind = Orleans.Raft.Wire.UniqueRequest.Types.Kind;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Writes to an index that is unique.</summary>
public sealed class ReservationTests : IDisposable
{
    private readonly SplitModel _model = new(SplitModel.States, 3, seed: 1);
    private readonly UniqueSilo _one;
    private readonly UniqueSilo _other;

    public ReservationTests()
    {
        _one = new(_model, ByName);
        _other = new(_model, ByName);
        _model.Order.Run(() => _one.SettleAsync());
    }

    private int Commands => Enumerable.Range(0, _model.Family.Count).Sum(group => _model[group].Log.Count);

    private int Reads => Enumerable.Range(0, _model.Family.Count).Sum(group => _model[group].Reads);

    public void Dispose()
    {
        _one.Dispose();
        _other.Dispose();
    }

    [Fact]
    public void A_value_has_one_owner_and_is_free_once_it_is_changed_or_cleared() =>
        _model.Order.Run(async () =>
        {
            await _one.WriteAsync(1, "ann,annie");
            var refusal = await _other.RefuseAsync(2, "bob,ANNIE");
            Assert.Equal("by-name", refusal.IndexName);
            Assert.DoesNotContain("annie", refusal.Message, StringComparison.OrdinalIgnoreCase);
            Assert.False((await _other.ActivateAsync(2, isNew: true)).RecordExists);

            await _one.WriteAsync(3, "bob");
            await _one.WriteAsync(1, "ann");
            await _other.WriteAsync(2, "annie");
            await _one.ClearAsync(1);
            await _other.WriteAsync(2, "annie,ann");
            await _one.RefuseAsync(1, "ann");
        });

    [Fact]
    public void Any_number_of_states_may_have_null_in_one_of_the_columns()
    {
        var pairs = IndexSilo
            .Carts.OnDescending("pair", static cart => cart.Text == "" ? null : cart.Text[..1])
            .ThenBy(static cart => cart.Text.Length > 1 ? cart.Text[1..] : null)
            .Unique();
        var model = new SplitModel(SplitModel.States, 2, seed: 1);
        using var silo = new UniqueSilo(model, pairs);
        model.Order.Run(async () =>
        {
            await silo.SettleAsync();
            foreach (var (key, text) in ((string[])["", "", "a", "a", "ab", "ac", "bb"]).Index())
            {
                await silo.WriteAsync(key, text);
            }

            await silo.RefuseAsync(9, "ab");
            Assert.Equal(2, await silo.Catalog.Query(pairs).Equal("a").Equal(null).CountAsync());
        });
        _model.Order.Run(async () =>
        {
            await _one.WriteAsync(1, "");
            await _one.WriteAsync(2, ",ann");
            Assert.Equal(2, await _one.Catalog.Query(ByName).Equal(null).CountAsync());
        });
    }

    [Fact]
    public void A_new_value_takes_one_more_command_and_a_kept_one_none() =>
        _model.Order.Run(async () =>
        {
            await _one.WriteAsync(0, "first");
            Assert.Equal(2, await CountAsync(() => _one.WriteAsync(1, "ann")));
            Assert.Equal(1, await CountAsync(() => _one.WriteAsync(1, "Ann")));
            Assert.Equal(2, await CountAsync(() => _one.WriteAsync(1, "ann,annie")));
            Assert.Equal(2, await CountAsync(() => _other.WriteAsync(1, "anna")));
            Assert.Equal(1, await CountAsync(() => _other.RefuseAsync(2, "anna")));
        });

    [Theory]
    [InlineData("ann", 1, 2)]
    [InlineData("bob", 0, 1)]
    public void A_query_for_one_value_asks_one_or_two_groups(string name, int found, int reads) =>
        _model.Order.Run(async () =>
        {
            await _one.WriteAsync(1, "ann");
            var before = Reads;
            Assert.Equal(found, (await _one.Catalog.Query(ByName).Equal(name).ToIdPageAsync(10)).Ids.Count);
            Assert.Equal(reads, Reads - before);
        });

    [Fact]
    public void A_write_that_is_under_way_fails_once_its_value_has_gone_to_another_state() =>
        _model.Order.Run(async () =>
        {
            var resume = await _one.HoldAsync(1, "ann");
            await _other.WriteAsync(2, "ann");
            await Assert.ThrowsAsync<RaftDuplicateValueException>(resume);
        });

    [Fact]
    public void A_write_whose_reservation_was_swept_reserves_again() =>
        _model.Order.Run(async () =>
        {
            var resume = await _one.HoldAsync(1, "ann");
            await _other.SweepAsync();
            Assert.Null(await _other.FindAsync("ann"));
            await resume();
            await _other.RefuseAsync(2, "ann");
        });

    [Fact]
    public void A_late_reservation_of_another_activation_does_not_lower_the_stamp() =>
        _model.Order.Run(async () =>
        {
            var resume = await _one.HoldAsync(1, "ann");
            await _other.SendAsync(Kind.Reserve, new((await _one.FindAsync("ann"))!) { Stamp = 1 });
            await _other.WriteAsync(2, "ann");
            await Assert.ThrowsAsync<RaftDuplicateValueException>(resume);
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_reservation_that_was_granted_again_is_neither_replaced_nor_released_on_an_old_answer(bool releases) =>
        _model.Order.Run(async () =>
        {
            await _one.WriteAsync(1, "ann");
            await _one.WriteAsync(1, "anna");
            var unused = (await _other.FindAsync("ann"))!;
            Assert.Equal(UniqueResult.Types.Kind.Free, (await _other.SendAsync(Kind.Fence, unused)).Kind);

            await _one.WriteAsync(1, "ann");
            await _other.SendAsync(
                releases ? Kind.Release : Kind.Reserve,
                new(unused) { Grain = ByteString.CopyFromUtf8("0002") }
            );
            await _other.RefuseAsync(2, "ann");
        });

    [Fact]
    public void A_writer_that_does_not_know_the_stored_values_is_made_to_reserve() =>
        _model.Order.Run(async () =>
        {
            await _one.WriteAsync(1, "ann");
            await _one.WriteAsync(2, "bob");
            var migrated = new GrainState<Cart>(new Cart("ann"), (await _one.ActivateAsync(2)).ETag!);
            await Assert.ThrowsAsync<RaftDuplicateValueException>(WriteAsync);

            migrated.State = new Cart("bobby");
            await WriteAsync();
            await _one.RefuseAsync(1, "bobby");

            Task WriteAsync() => _other.Get<IGrainStorage>().WriteStateAsync("s", IndexSilo.GrainOf(2), migrated);
        });

    [Fact]
    public void A_reservation_with_an_unknown_outcome_is_a_write_that_was_not_applied() =>
        _model.Order.Run(async () =>
        {
            await _one.WriteAsync(0, "first");
            _model.LosesOneIn = 1;
            await Assert.ThrowsAsync<RaftUnavailableException>(() => _one.WriteAsync(1, "ann"));
            _model.LosesOneIn = 0;
            await _other.WriteAsync(2, "ann");
        });

    [Fact]
    public void A_sweep_leaves_only_the_reservations_in_use_and_a_drop_leaves_nothing()
    {
        using var plain = new UniqueSilo(_model);
        _model.Order.Run(async () =>
        {
            await _one.WriteAsync(1, "ann");
            await _one.WriteAsync(2, "bob");
            await _one.RefuseAsync(3, "cy,bob");
            await _one.SweepAsync();
            await _one.WriteAsync(1, "anna");
            await _one.ClearAsync(2);
            await _one.SweepAsync();
            foreach (var name in (string[])["ann", "anna", "bob", "cy"])
            {
                Assert.Equal(name == "anna", await _one.FindAsync(name) is not null);
            }

            await plain.Get<IRaftIndexManagement>().DropAsync("by-name", 1);
            Assert.Equal(0, Enumerable.Range(0, 3).Sum(group => IndexSilo.RowsIn(_model[group])));
            await plain.WriteAsync(2, "anna");
        });
    }

    [Fact]
    public void Reservations_and_fences_move_with_their_slots() =>
        _model.Order.Run(async () =>
        {
            var held = new List<Func<Task>>();
            for (var key = 0; key < 12; key++)
            {
                held.Add(await _one.HoldAsync(key, $"n{key}"));
                await _other.WriteAsync(100 + key, $"n{key}");
            }

            for (var source = 0; source < 3; source++)
            {
                await _model.DriveAsync(_model.Plan(source));
            }

            foreach (var (key, resume) in held.Index())
            {
                await Assert.ThrowsAsync<RaftDuplicateValueException>(resume);
                var found = await _one.Catalog.Query(ByName).Equal($"N{key}").FirstOrDefaultAsync();
                Assert.Equal(IndexSilo.GrainOf(100 + key), found?.GrainId);
            }
        });

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Exactly_one_of_many_writers_gets_a_value(int count) =>
        _model.Order.Run(async () =>
        {
            var names = string.Join(',', Enumerable.Range(0, count));
            var writes = Enumerable
                .Range(0, 8)
                .Select(key => (key % 2 == 0 ? _one : _other).WriteAsync(key, names))
                .ToList();
            await Task.WhenAll(writes).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Assert.Equal(1, writes.Count(static one => one.IsCompletedSuccessfully));
            Assert.Equal(7, writes.Count(static one => one.Exception?.InnerException is RaftDuplicateValueException));
        });

    private async Task<int> CountAsync(Func<Task> call)
    {
        var before = Commands;
        await call();
        return Commands - before;
    }
}
