using System.Globalization;
using System.Text.Json;
using Orleans.Configuration;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Raft.Storage.Tests.Splits;
using Orleans.Raft.Wire;
using Xunit;
using static Orleans.Raft.Storage.Tests.Provider.IndexSilo;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Counts, sums, averages and extremes, compared with LINQ over the same states.</summary>
public sealed class AggregateTests
{
    private const int States = 40;

    private static readonly RaftIndex<Cart> Sorted = Carts
        .On("sorted", static cart => BillOf(cart).Tenant)
        .ThenByDescending(static cart => BillOf(cart).Month, "month")
        .ThenByDescending(static cart => BillOf(cart).Price, "price")
        .ThenBy(static cart => BillOf(cart).Weight, "weight")
        .ThenByDescending(static cart => BillOf(cart).Cents, "cents");

    private static readonly RaftIndex<Cart> Including = Carts
        .On("including", static cart => BillOf(cart).Tenant)
        .ThenByDescending(static cart => BillOf(cart).Month, "month")
        .Include("price", static cart => BillOf(cart).Price)
        .Include("weight", static cart => BillOf(cart).Weight)
        .Include("cents", static cart => BillOf(cart).Cents);

    // 64 entries for each state, all different.
    private static readonly RaftIndex<Cart> Wide = Carts
        .OnEach("wide", static cart => Enumerable.Range(64 * int.Parse(cart.Text, CultureInfo.InvariantCulture), 64))
        .Include("price", static cart => cart.Text.Length + 0.25m);

    [Theory]
    [InlineData(1, true, 1000, FeatureLevels.Known)]
    [InlineData(2, true, 3, FeatureLevels.Known)]
    [InlineData(3, false, 3, FeatureLevels.Known)]
    [InlineData(4, false, 3, FeatureLevels.Floor)]
    public void Aggregates_agree_with_the_model_while_groups_split_and_states_are_pending(
        int seed,
        bool includes,
        int stepRows,
        int level
    )
    {
        var model = new SplitModel(SplitModel.States, 2, seed) { FeatureLevel = level };
        var random = new Random(seed);
        var index = includes ? Including : Sorted;
        using var knowing = new IndexSilo(model, index);
        using var plain = new IndexSilo(model);
        var bills = new Dictionary<int, Bill>();
        var kinds = new HashSet<IndexReadKind>();
        model[0].OnRead = query => kinds.Add(IndexRead.TryDecode(query, out var read) ? read.Kind : default);
        model.Order.Run(async () =>
        {
            await ChangeAsync(States / 2);
            await knowing.BuildAsync();
            foreach (var source in (int[])[0, 1])
            {
                await ChangeAsync(States);
                var splitting = Task.WhenAll(model.DriveAsync(model.Plan(source)), knowing.BuildAsync(1 - source));
                for (var rounds = 0; rounds < 4 || !splitting.IsCompleted; rounds++)
                {
                    await ChangeAsync(2);
                    await CompareAsync(QueryOf(knowing, index, stepRows), [.. bills.Values], random);
                }

                await splitting;
            }

            Assert.Equal(0, (await knowing.Management.VerifyAsync(index.Name, 1)).WrongStates);
        });

        // A replica of the former release would not know the query.
        Assert.Equal(level is FeatureLevels.Known, kinds.Contains(IndexReadKind.Totals));

        async Task ChangeAsync(int count)
        {
            for (; count > 0; count--)
            {
                var key = random.Next(States);
                var next = NextBill(random);

                // Often only the values change that an entry carries.
                var keepsPlace = bills.TryGetValue(key, out var old) && random.Next(2) == 0;
                bills[key] = keepsPlace ? next with { Tenant = old!.Tenant, Month = old.Month } : next;
                await WriteAsync(random.Next(5) == 0 ? plain : knowing, key, bills[key]);
            }
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Each_state_counts_once_while_its_entry_moves_and_its_group_splits(int seed)
    {
        var model = new SplitModel(SplitModel.States, 1, seed);
        var random = new Random(seed);
        using var silo = new IndexSilo(model, Including);
        model.Order.Run(async () =>
        {
            await silo.BuildAsync();
            await MoveAllAsync();
            var query = QueryOf(silo, Including, stepRows: 4);
            foreach (var source in (int[])[0, 1])
            {
                var changing = Task.WhenAll(model.DriveAsync(model.Plan(source)), MoveOftenAsync());
                while (!changing.IsCompleted)
                {
                    Assert.Equal(States, await query.CountAsync());
                    Assert.Equal((1L << States) - 1, await query.SumAsync<long>("cents"));
                }

                await changing;
            }
        });

        Task MoveAllAsync() =>
            Task.WhenAll(
                Enumerable.Range(0, States).Select(key => WriteAsync(silo, key, new("a", random.Next(99), 1L << key)))
            );

        async Task MoveOftenAsync()
        {
            for (var round = 0; round < 5; round++)
            {
                await MoveAllAsync();
            }
        }
    }

    [Fact]
    public void Sums_are_exact_and_only_a_result_overflows() => Run(Including, async (_, silo) =>
        {
            await WriteAsync(silo, 0, new("a", 4, long.MaxValue, decimal.MaxValue));
            await WriteAsync(silo, 1, new("a", 3, long.MaxValue, decimal.MaxValue));
            await WriteAsync(silo, 2, new("a", 2, 1, 1e-28m));
            await WriteAsync(silo, 3, new("a", 1, -long.MaxValue, decimal.MinValue));
            await WriteAsync(silo, 4, new("a", 0, -long.MaxValue, decimal.MinValue));
            var all = silo.Catalog.Query(Including).Equal("a");
            Assert.Equal((1, 1e-28m), (await all.SumAsync<int>("cents"), await all.SumAsync<decimal>("price")));

            var large = all.AtLeast(3);
            Assert.Equal(2 * (Int128)long.MaxValue, await large.SumAsync<Int128>("cents"));
            Assert.Equal(decimal.MaxValue, await large.AverageAsync<decimal>("price"));
            Assert.Equal(decimal.MinValue, await all.MinAsync<decimal>("price"));
            await RefuseAsync<OverflowException>("is 18446744073709551614", () => large.SumAsync<long>("cents"));
            await RefuseAsync<OverflowException>("not fit Decimal", () => large.SumAsync<decimal>("price"));
        });

    [Fact]
    public void An_aggregate_that_would_be_wrong_is_refused() => Run(Including, async (_, silo) =>
        {
            await WriteAsync(silo, 0, new(new string('m', 600), Month: null));
            var all = silo.Catalog.Query(Including);
            var one = all.Equal(new string('m', 600));
            await RefuseAsync<ArgumentException>("'month', 'price'", () => all.SumAsync<long>("Cents"));
            await RefuseAsync<ArgumentException>("Ask for a decimal", () => all.SumAsync<long>("price"));
            await RefuseAsync<ArgumentException>("as DateOnly", () => all.MinAsync<DateOnly>("cents"));
            await RefuseAsync<ArgumentException>("as Int32", () => all.GroupByNext<int>().CountAsync());
            await RefuseAsync<InvalidOperationException>("without Skip", () => all.Skip(1).CountAsync());
            await RefuseAsync<RaftException>("long text", () => all.GroupByNext<string>().CountAsync());
            await RefuseAsync<RaftException>("Group by Int32?", () => one.GroupByNext<int>().CountAsync());
            Assert.Equal([new(null, 1)], await one.GroupByNext<int?>().CountAsync());
        });

    [Fact]
    public void Too_many_groups_are_refused_and_a_range_of_them_is_not() => Run(Wide, async (_, silo) =>
        {
            await FillWideAsync(silo, 157);
            var all = silo.Catalog.Query(Wide);
            await RefuseAsync<RaftException>("more than 10000", () => all.GroupByNext<int>().CountAsync());
            var counts = await all.LessThan(10_000).GroupByNext<int>().CountAsync();
            Assert.Equal(Enumerable.Range(0, 10_000), counts.Select(static one => one.Key));
        });

    [Fact]
    public void A_cancelled_aggregate_stops_after_its_page_and_gives_its_view_back() => Run(Wide, async (model, silo) =>
        {
            await FillWideAsync(silo, 2);
            var query = QueryOf(silo, Wide, stepRows: 2);
            for (var round = 0; round <= OpenViews.MaxViews; round++)
            {
                using var cancellation = new CancellationTokenSource();
                var before = model[0].Reads;
                model[0].OnRead = _ => cancellation.Cancel();
                await Assert.ThrowsAnyAsync<OperationCanceledException>(() => query.CountAsync(cancellation.Token));
                model[0].OnRead = null;
                await model.Order.YieldAsync(50);
                Assert.InRange(model[0].Reads - before, 2, 3);
            }

            Assert.Equal(128, await query.CountAsync());
        });

    [Fact]
    public void Included_values_do_not_order_entries_and_skipped_entries_cost_no_states() =>
        Run(Including, async (model, silo) =>
        {
            for (var key = 0; key < 10; key++)
            {
                await WriteAsync(silo, key, new("a", 1, Cents: -key));
            }

            var states = 0;
            model[0].OnRead = query =>
                states +=
                    IndexRead.TryDecode(query, out var read) && read.Wants(IndexReadFlags.Payloads) ? read.MaxRows : 0;
            var query = silo.Catalog.Query(Including).Skip(4).Skip(3);
            var page = await query.ToPageAsync(2);
            Assert.Equal([GrainOf(7), GrainOf(8)], page.Items.Select(static item => item.GrainId));
            Assert.Equal(2, states);
            Assert.Equal([GrainOf(9)], (await query.ToIdPageAsync(2, page.NextToken)).Ids);
            Assert.Null(await query.Skip(3).FirstOrDefaultAsync());
        });

    [Fact]
    public void An_index_that_includes_values_reaches_no_group_before_the_upgrade_has_finished()
    {
        var model = new SplitModel(SplitModel.States, 1, seed: 1) { FeatureLevel = FeatureLevels.Floor };
        using var silo = new IndexSilo(model, Including);
        model.Order.Run(async () =>
        {
            await WriteAsync(silo, 0, new("a", 1, Cents: 5));
            await silo.BuildAsync();
            Assert.Equal(0, RowsIn(model[0]));
            var query = silo.Catalog.Query(Including);
            await RefuseAsync<RaftIndexNotReadyException>("upgrade", () => query.SumAsync<long>("cents"));
            Assert.Equal(IndexGroups.UpgradeReason, Assert.Single(await silo.Management.ListAsync()).Reason);

            model.FeatureLevel = FeatureLevels.Aggregates;
            await silo.BuildAsync();
            Assert.Equal(5, await query.SumAsync<long>("cents"));
        });
    }

    [Fact]
    public void Kept_totals_follow_writes_and_splits_and_spare_a_second_query_its_steps()
    {
        var model = new SplitModel(SplitModel.States, 1, seed: 1);
        var random = new Random(1);
        using var silo = new IndexSilo(model, Wide);
        model.Order.Run(async () =>
        {
            await silo.BuildAsync();

            // Gaps are left, which later writes fill far beyond the size of a block.
            var numbers = Enumerable.Range(0, 20).ToDictionary(static key => key, static key => 10 * key);
            await Task.WhenAll(numbers.Select(one => silo.WriteAsync(one.Key, $"{one.Value}")));
            var query = QueryOf(silo, Wide, stepRows: 100_000);
            Assert.Equal(20 * 64, await query.CountAsync());
            var reads = model[0].Reads;
            Assert.Equal(20 * 64, await QueryOf(silo, Wide, stepRows: 20).CountAsync());
            Assert.Equal(reads + 1, model[0].Reads);

            foreach (var source in (int[])[0, 1])
            {
                await ChangeAndCompareAsync(rounds: 30);
                var splitting = model.DriveAsync(model.Plan(source));
                while (!splitting.IsCompleted)
                {
                    await ChangeAndCompareAsync(rounds: 1);
                }

                await splitting;
            }

            async Task ChangeAndCompareAsync(int rounds)
            {
                for (; rounds > 0; rounds--)
                {
                    var key = random.Next(40);
                    numbers[key] = random.Next(2) == 0 ? random.Next(200) : random.Next(91, 100);
                    await silo.WriteAsync(key, $"{numbers[key]}");
                    var (from, to) = (random.Next(100 * 64), random.Next(100 * 64, 200 * 64));
                    var prices = numbers
                        .Values.SelectMany(static number => Enumerable.Range(64 * number, 64))
                        .Where(entry => entry >= from && entry < to)
                        .Select(static entry => $"{entry / 64}".Length + 0.25m)
                        .ToList();
                    Assert.Equal(prices.Count, await query.Between(from, to).CountAsync());
                    Assert.Equal(prices.Sum(), await query.Between(from, to).SumAsync<decimal>("price"));
                    Assert.Equal(64 * numbers.Count, await query.CountAsync());
                }
            }
        });
    }

    [Fact]
    public void A_state_with_an_open_transaction_costs_only_its_own_blocks_their_kept_totals()
    {
        var many = Carts.OnEach("many", static cart =>
            Enumerable.Range(60 * int.Parse(cart.Text, CultureInfo.InvariantCulture), 60)
        );
        var open = Carts.OnEach("open", static cart => cart.Text is "3" or "11" ? [true] : Array.Empty<bool>());
        var model = new SplitModel(SplitModel.States, 1, seed: 1);
        using var silo = new IndexSilo(model, many, open);
        model.Order.Run(async () =>
        {
            await silo.BuildAsync();
            await FillWideAsync(silo, 20);
            var values = IndexRowKeys.Between(IndexKeyKind.Value, IndexKeyKind.Value);
            var all = new IndexRead(
                IndexReadKind.Totals,
                silo.Index.Id,
                values,
                10_000,
                Flags: IndexReadFlags.Complete
            );
            var settled = all with { OpenTransactions = silo.Get<LocalIndexes>().All[1].Id };

            Assert.Equal((18 * 60, 2), await CountAsync(settled));
            Assert.Equal((20 * 60, 0), await CountAsync(all));
            Assert.Equal((18 * 60, 2), await CountAsync(settled with { MaxRows = 7 * 64 }));
            Assert.Equal((20 * 60, 0), await CountAsync(all));
        });

        async Task<(long Entries, int LeftOut)> CountAsync(IndexRead read)
        {
            var page = await IndexGroups.ReadAsync(model[0], read, default);
            var totals = new IndexTotals(silo.Index.Stored.ColumnShapes, read.Plan);
            totals.Add(page.Totals);
            return (totals.Whole.Entries, page.Pending.Count);
        }
    }

    [Fact]
    public async Task A_sum_over_the_real_store_allocates_nothing_for_an_entry()
    {
        const int Entries = 100 * 64;
        List<StateRow> stored = [];
        var index = default(StoredIndex);
        Run(Wide, async (model, silo) =>
        {
            await FillWideAsync(silo, Entries / 64);
            stored = model[0].Rows;
            index = silo.Index.Stored;
        });
        using var directory = new TemporaryDirectory();
        await using var store = Storage.Engine.RocksStateStore.Open(
            directory.Path,
            Guid.NewGuid(),
            new RaftEngineOptions()
        );
        var batch = new StateBatch(store, 1);
        stored.ForEach(row => batch.Put(Replication.StateKeys.OfUser(row.Key), row.Value));
        await store.WriteAsync(batch);
        await store.FlushAsync(default);

        using var view = store.OpenView(1);
        var values = IndexRowKeys.Between(IndexKeyKind.Value, IndexKeyKind.Value);
        var read = new IndexRead(IndexReadKind.Totals, index!.Id, values, Entries) { Plan = new(null, Value: 1) };
        GenerationRows[] rows = [new(store, 1, state: null!, view)];
        var totals = new IndexTotals(index.ColumnShapes, read.Plan);
        totals.Add(IndexReads.ReadTogether(rows, read)[0]!.Totals);
        Assert.Equal(64 * ((10 * 1.25m) + (90 * 2.25m)), totals.Whole.Sum<decimal>());

        // The smallest object has 24 bytes.
        var before = GC.GetAllocatedBytesForCurrentThread();
        IndexReads.ReadTogether(rows, read);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 4 * Entries);
    }

    private static Bill BillOf(Cart cart) => JsonSerializer.Deserialize<Bill>(cart.Text)!;

    private static Task WriteAsync(IndexSilo silo, int key, Bill bill) =>
        silo.WriteAsync(key, JsonSerializer.Serialize(bill));

    private static Task FillWideAsync(IndexSilo silo, int count) =>
        Task.WhenAll(Enumerable.Range(0, count).Select(key => silo.WriteAsync(key, $"{key}")));

    // Quarters add up without rounding, in any order.
    private static Bill NextBill(Random random) =>
        new(
            random.GetItems<string?>(["a", "b", "é", null], 1)[0],
            random.Next(5) == 0 ? null : random.Next(-1, 3),
            random.Next(5) == 0 ? null : random.NextInt64(-(1L << 40), 1L << 40) >> random.Next(41),
            random.Next(5) == 0 ? null : random.Next(-99, 99) * random.GetItems([0.001m, 0.1m, 1m, 100m], 1)[0],
            random.Next(-40, 40) / 4.0
        );

    private static RaftQuery<Cart> QueryOf(IndexSilo silo, RaftIndex<Cart> index, int stepRows) =>
        new(
            new IndexReader(silo.Get<IndexGroups>(), silo.Get<LocalIndexes>(), null) { TotalledRows = stepRows },
            index
        );

    private static void Run(RaftIndex<Cart> index, Func<SplitModel, IndexSilo, Task> test)
    {
        var model = new SplitModel(SplitModel.States, 1, seed: 1);
        using var silo = new IndexSilo(model, index);
        model.Order.Run(async () =>
        {
            await silo.BuildAsync();
            await test(model, silo);
        });
    }

    private static async Task RefuseAsync<T>(string reason, Func<Task> call)
        where T : Exception =>
        Assert.Contains(reason, (await Assert.ThrowsAsync<T>(call)).Message, StringComparison.Ordinal);

    private static async Task CompareAsync(RaftQuery<Cart> all, List<Bill> bills, Random random)
    {
        var tenants = bills
            .CountBy(static bill => bill.Tenant ?? "")
            .OrderBy(static one => one.Key, StringComparer.Ordinal);
        var counted = await all.GroupByNext<string?>().CountAsync();
        Assert.Equal(tenants, counted.Select(static one => KeyValuePair.Create(one.Key ?? "", (int)one.Value)));

        var chosen = random.GetItems<string?>(["a", "b", "é", null, "none"], random.Next(1, 3));
        var query = all.In(chosen);
        bills.RemoveAll(bill => !chosen.Contains(bill.Tenant));
        if (random.Next(3) == 0)
        {
            query = query.Between(0, 2);
            bills.RemoveAll(static bill => bill.Month is not (0 or 1));
        }

        if (random.Next(4) == 0)
        {
            query = query.Where(static cart => BillOf(cart).Weight > 0);
            bills.RemoveAll(static bill => bill.Weight <= 0);
        }

        var months = bills.GroupBy(static bill => bill.Month).OrderByDescending(static month => month.Key).ToList();
        if (random.Next(2) == 0)
        {
            query = query.Reverse();
            months.Reverse();
        }

        var each = query.GroupByNext<int?>();
        Check(await query.CountAsync(), await each.CountAsync(), static some => some.LongCount());
        Check(await query.SumAsync<long>("cents"), await each.SumAsync<long>("cents"), static some =>
            some.Sum(static bill => bill.Cents ?? 0)
        );
        Check(await query.SumAsync<decimal>("price"), await each.SumAsync<decimal>("price"), static some =>
            some.Sum(static bill => bill.Price ?? 0)
        );
        Check(await query.SumAsync<double>("weight"), await each.SumAsync<double>("weight"), static some =>
            some.Sum(static bill => bill.Weight)
        );
        Check(await query.AverageAsync<double>("cents"), await each.AverageAsync<double>("cents"), static some =>
            some.Average(static bill => bill.Cents)
        );
        Check(await query.AverageAsync<decimal>("price"), await each.AverageAsync<decimal>("price"), static some =>
            some.Average(static bill => bill.Price)
        );
        Check(await query.MinAsync<long>("cents"), await each.MinAsync<long>("cents"), static some =>
            some.Min(static bill => bill.Cents)
        );
        Check(await query.MaxAsync<decimal>("price"), await each.MaxAsync<decimal>("price"), static some =>
            some.Max(static bill => bill.Price)
        );
        Check(await query.MaxAsync<int>("month"), await each.MaxAsync<int>("month"), static some =>
            some.Max(static bill => bill.Month)
        );

        void Check<T>(T whole, IReadOnlyList<KeyValuePair<int?, T>> grouped, Func<IEnumerable<Bill>, T> expected)
        {
            Assert.Equal(expected(bills), whole);
            Assert.Equal(months.Select(month => KeyValuePair.Create(month.Key, expected(month))), grouped);
        }
    }

    private sealed record Bill(
        string? Tenant,
        int? Month,
        long? Cents = null,
        decimal? Price = null,
        double Weight = 0
    );
}
