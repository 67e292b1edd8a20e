using System.Text;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Raft.Storage.Tests.Splits;
using Orleans.Runtime;
using Xunit;
using static Orleans.Raft.Storage.Tests.Provider.IndexSilo;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Random queries of every kind, compared with LINQ over the same states.</summary>
public sealed class QueryModelTests
{
    private const int States = 60;

    // The bytes of the first column's text that decide its order.
    private const int Ordered = 510;

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, Effort.Of(8))];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Queries_return_what_the_model_does_while_groups_split_and_states_are_pending(int seed)
    {
        var (model, random) = (new SplitModel(SplitModel.States, 2, seed), new Random(seed));
        var subject = new Subject(ignoresCase: seed % 2 == 0, isDescending: seed % 4 < 2, random);
        using var knowing = new IndexSilo(model, subject.Index);
        using var plain = new IndexSilo(model);
        model.Order.Run(async () =>
        {
            await knowing.BuildAsync();
            for (var key = 0; key < States; key++)
            {
                subject.Texts[GrainOf(key)] = subject.NextText();
                await (key % 4 == 0 ? plain : knowing).WriteAsync(key, subject.Texts[GrainOf(key)]);
            }

            for (var queries = 0; queries < 60; queries++)
            {
                await subject.CompareAsync(knowing.Catalog);
            }

            var splitting = Task.WhenAll(model.DriveAsync(model.Plan(0)), knowing.BuildAsync(1));
            for (var queries = 0; queries < 60 || !splitting.IsCompleted; queries++)
            {
                await subject.CompareAsync(knowing.Catalog);
            }

            await splitting;
            Assert.Equal(0, (await knowing.Management.VerifyAsync("subject", 1)).WrongStates);
        });
    }

    private sealed class Subject(bool ignoresCase, bool isDescending, Random random)
    {
        public Dictionary<GrainId, string> Texts { get; } = [];

        public RaftIndex<Cart> Index => field ??= Declare();

        public string NextText() =>
            new string('m', random.GetItems((int[])[0, 0, 509, 600], 1)[0])
            + string.Concat(random.GetItems((string[])["a", "A", "z", "É", "é"], random.Next(3)));

        public async Task CompareAsync(IRaftStorageCatalog catalog)
        {
            var (query, matches) = Choose(catalog.Query(Index));
            var (isFiltered, isReversed, size) = (random.Next(3) == 0, random.Next(2) == 0, random.Next(1, 20));
            query = isFiltered ? query.Where(static cart => cart.Text.Length % 2 == 0) : query;
            var expected = Texts
                .Keys.Where(id => matches(Fold(Texts[id])) && (!isFiltered || Texts[id].Length % 2 == 0))
                .ToList();

            // Long texts that agree in their beginning may come in any order, which is the same for all queries.
            var all = await query.ToAsyncEnumerable().Select(static one => one.GrainId).ToListAsync();
            Assert.Equal(expected, all.OrderBy(static id => $"{id}", StringComparer.Ordinal));
            Assert.All(all.Zip(all.Skip(1)), pair => Assert.True(MayPrecede(pair.First, pair.Second)));
            if (isReversed)
            {
                query = query.Reverse();
                all.Reverse();
            }

            var (paged, token) = (new List<GrainId>(), (string?)null);
            do
            {
                var (ids, next) =
                    random.Next(2) == 0 ? await query.ToIdPageAsync(size, token) : await ReadStatesAsync();
                Assert.True(ids.Count == size || next is null);
                paged.AddRange(ids);
                token = next;
            } while (token is not null);

            Assert.Equal(all, paged);
            Assert.Equal(all, await query.ToIdAsyncEnumerable().ToListAsync());
            Assert.Equal(all.Count, await query.CountAsync());
            Assert.Equal(all.Skip(size), await query.Skip(size).ToIdAsyncEnumerable().ToListAsync());
            Assert.Equal(all.FirstOrDefault(), (await query.FirstOrDefaultAsync())?.GrainId ?? default);

            async Task<RaftQueryIdPage> ReadStatesAsync()
            {
                var page = await query.ToPageAsync(size, token);
                Assert.All(page.Items, item => Assert.Equal(Texts[item.GrainId], item.State.Text));
                return new([.. page.Items.Select(static item => item.GrainId)], page.NextToken);
            }
        }

        private RaftIndex<Cart> Declare()
        {
            var index = isDescending
                ? Carts.OnDescending("subject", static cart => cart.Text)
                : Carts.On("subject", static cart => cart.Text);
            return ignoresCase ? index.IgnoreCase() : index;
        }

        private string Fold(string text) => ignoresCase ? text.ToUpperInvariant() : text;

        private bool MayPrecede(GrainId first, GrainId second)
        {
            var (one, other) = (
                Encoding.UTF8.GetBytes(Fold(Texts[first])),
                Encoding.UTF8.GetBytes(Fold(Texts[second]))
            );
            var order = (isDescending ? -1 : 1) * one.AsSpan().SequenceCompareTo(other);
            return order == 0
                ? string.CompareOrdinal($"{first}", $"{second}") < 0
                : order < 0
                    || (
                        Math.Min(one.Length, other.Length) > Ordered
                        && one.AsSpan().StartsWith(other.AsSpan(0, Ordered))
                    );
        }

        private (RaftQuery<Cart>, Func<string, bool>) Choose(RaftQuery<Cart> all)
        {
            var (one, other) = (NextText(), NextText());
            var several = Enumerable.Range(0, random.Next(6)).Select(_ => NextText()).ToList();
            return random.Next(8) switch
            {
                0 => (all.Equal(one), text => text == Fold(one)),
                1 => (all.In(one), text => text == Fold(one)),
                2 => (all.In(one, other), text => text == Fold(one) || text == Fold(other)),
                3 => (all.In(several), text => several.Exists(value => text == Fold(value))),
                4 => (all.StartsWith(one), text => text.StartsWith(Fold(one), StringComparison.Ordinal)),
                5 => (all.Between(one, other), text => Compare(text, one) >= 0 && Compare(text, other) < 0),
                6 => (all.GreaterThan(one).AtMost(other), text => Compare(text, one) > 0 && Compare(text, other) <= 0),
                _ => (all, static _ => true),
            };

            int Compare(string text, string bound) => string.CompareOrdinal(text, Fold(bound));
        }
    }
}
