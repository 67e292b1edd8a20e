using Microsoft.Extensions.DependencyInjection;
using Xunit;
using static Orleans.Raft.Testing.Tests.SalesCluster;

namespace Orleans.Raft.Testing.Tests;

/// <summary>An external client queries states, and follows their feeds.</summary>
public sealed class ClientQueryTests(SalesCluster cluster) : IClassFixture<SalesCluster>, IDisposable
{
    private readonly IClusterClient _client = cluster.Test.Client;

    private IRaftStateReader States => _client.GetRaftStateReader("sales");

    private IRaftStateReader InSilo =>
        cluster.Test.Services.GetRequiredService<IClusterClient>().GetRaftStateReader("sales");

    private RaftQuery<Sale> Acme => States.Query(ByStage).Equal("ACME");

    private List<Sale> AcmeInOrder =>
        [.. cluster.All.Where(one => one.Tenant == "acme").OrderBy(one => one.Stage).ThenByDescending(one => one.Made)];

    public void Dispose() => cluster.Filter = null;

    [Fact]
    public async Task A_client_reads_only_what_the_silo_has_opened()
    {
        var closed = States.Query(Closed);
        await RefuseAsync<RaftException>("OpenToClients", () => closed.ToPageAsync(1));
        await RefuseAsync<RaftException>("OpenToClients", () => closed.CountAsync());
        await RefuseAsync<RaftException>("OpenToClients", () => closed.SumAsync<decimal>("Amount"));
        await RefuseAsync<RaftException>("OpenToClients", () => States.Query(ByStage.Version(2)).CountAsync());
        await RefuseAsync<RaftException>("OpenFeedToClients", () => FirstPageAsync(States, Sales, cursor: null));
        await RefuseAsync<RaftException>("no Raft grain storage 'Default'", () =>
            _client.GetRaftStateReader().Query(ByStage).CountAsync()
        );
        Assert.Equal(60, await InSilo.Query(Closed).CountAsync());
    }

    [Fact]
    public async Task Pages_ids_and_tokens_are_those_of_the_silo()
    {
        var inSilo = InSilo.Query(ByStage).Equal("acme");
        var page = await Acme.Skip(7).ToPageAsync(10);
        Assert.Equal((await inSilo.Skip(7).ToPageAsync(10)).Items, page.Items);
        Assert.Equal(AcmeInOrder[7..17], page.Items.Select(item => item.State));

        var ids = await Acme.Skip(7).ToIdPageAsync(10, page.NextToken);
        Assert.Equal((await inSilo.ToIdPageAsync(10, page.NextToken)).Ids, ids.Ids);
        Assert.Equal(AcmeInOrder[17..27], ids.Ids.Select(id => cluster.All[id.GetIntegerKey()]));
        Assert.Equal(AcmeInOrder.AsEnumerable().Reverse(), await StatesOfAsync(Acme.Reverse().SkipFailedStates()));
    }

    [Fact]
    public async Task Every_kind_of_condition_and_of_value_reaches_the_silo()
    {
        var paid = Acme.In(SaleStage.Paid, SaleStage.Paid, SaleStage.Void);
        var day = Start.AddDays(10).ToLocalTime();
        Assert.Equal(cluster.All[10..12].Reverse(), await StatesOfAsync(paid.Between(day, day.AddDays(3)).Reverse()));
        Assert.Equal([cluster.All[11]], await StatesOfAsync(paid.GreaterThan(day).AtMost(day.AddDays(1))));
        Assert.Empty(await StatesOfAsync(Acme.In<SaleStage>()));

        var typed = States.Query(ByAllTypes).Equal(0.25m).Equal(0.25f).Equal(DateOnly.FromDateTime(Start));
        var last = typed.Equal(TimeOnly.MaxValue).Equal(TimeSpan.MaxValue).Equal(Guid.AllBitsSet).Equal(true);
        Assert.Equal([cluster.All[0]], await StatesOfAsync(last.Equal(null)));

        var text = cluster.All[42].Text!;
        Assert.Equal(cluster.All[42], (await States.Query(ByText).Equal(text).FirstOrDefaultAsync())?.State);
        Assert.Equal(10, await States.Query(ByText).StartsWith(text[..^1]).CountAsync());
    }

    [Fact]
    public async Task Aggregates_are_those_of_LINQ()
    {
        var sales = AcmeInOrder;
        Assert.Equal(sales.Count, await Acme.CountAsync());
        Assert.Equal(sales.Sum(one => one.Amount), await Acme.SumAsync<decimal>("amount"));
        Assert.Equal(sales.Average(one => one.Amount), await Acme.AverageAsync<decimal>("amount"));
        Assert.Equal(sales.Max(one => one.Made), await Acme.MaxAsync<DateTime>("Made"));
        Assert.Equal(SumsByStage(sales), await Acme.GroupByNext<SaleStage>().SumAsync<decimal>("amount"));
        Assert.Null(await States.Query(ByStage).Equal("none").MinAsync<decimal>("amount"));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(4)]
    public async Task A_predicate_runs_in_the_client_and_still_fills_the_pages(int size)
    {
        static bool IsLarge(Sale sale) => sale.Amount > 30;
        var expected = AcmeInOrder.FindAll(IsLarge);
        var large = Acme.Where(IsLarge);
        string? token = null;
        foreach (var chunk in expected.Skip(2).Chunk(size))
        {
            var page = await large.Skip(2).ToPageAsync(size, token);
            Assert.Equal(chunk, page.Items.Select(item => item.State));
            token = page.NextToken;
        }

        Assert.Equal(expected.Count, await large.CountAsync());
        Assert.Equal(SumsByStage(expected), await large.GroupByNext<SaleStage>().SumAsync<decimal>("amount"));
    }

    [Fact]
    public async Task States_in_JSON_in_transactions_and_in_generic_grains_arrive_as_their_classes()
    {
        var json = _client.GetRaftStateReader("sales-json");
        Assert.Equal(cluster.All[0], (await json.Query(JsonByTenant).Equal("other").FirstOrDefaultAsync())?.State);
        Assert.Contains(cluster.All[0], (await FirstPageAsync(json, JsonSales, null)).Changes.Select(one => one.State));

        var (first, second) = (_client.GetGrain<IShelfGrain>("first"), _client.GetGrain<IShelfGrain>("second"));
        await first.AddAsync("tea", second);
        await first.AddAsync("jam", null);
        var shelves = _client.GetRaftStateReader("raft");
        Assert.Equal(["tea", "jam"], (await shelves.Query(BySize).Equal(2).FirstOrDefaultAsync())?.State.Items);
        Assert.Equal(3, await shelves.Query(BySize).SumAsync<int>("Items.Count"));
        var changes = (await FirstPageAsync(shelves, Shelves, cursor: null)).Changes;
        Assert.Equal(["tea"], changes.Single(one => one.GrainId == second.GetGrainId()).State?.Items);

        await _client.GetGrain<ICrateGrain<int>>("seven").PutAsync(7);
        Assert.Equal([7], await StatesOfAsync(States.Query(ByNumber)));
    }

    [Fact]
    public async Task A_call_filter_sees_one_call_for_each_request_and_can_refuse_it()
    {
        var seen = new List<string>();
        cluster.Filter = call =>
        {
            call.TargetId.TryGetIntegerKey(out _, out var provider);
            seen.Add($"{provider} {call.Request.GetArgument(0)}");
            return RequestContext.Get("role") is "auditor"
                ? call.Invoke()
                : throw new UnauthorizedAccessException("role");
        };
        await RefuseAsync<UnauthorizedAccessException>("role", () => Acme.CountAsync());
        await RefuseAsync<UnauthorizedAccessException>("role", () => FirstPageAsync(States, Drafts, cursor: null));

        RequestContext.Set("role", "auditor");
        Assert.Equal(5, (await Acme.Skip(20).ToPageAsync(5)).Items.Count);
        Assert.Equal(["sales by-stage", "sales draft", "sales by-stage"], seen);
    }

    [Fact]
    public async Task A_cancellation_reaches_the_silo()
    {
        using var source = new CancellationTokenSource();
        var noticed = new TaskCompletionSource();
        cluster.Filter = async call =>
        {
            await using var registration = call.Request.GetCancellationToken().Register(noticed.SetResult);
            await source.CancelAsync();
            await noticed.Task;
            await call.Invoke();
        };
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Acme.CountAsync(source.Token));
        await noticed.Task.WaitAsync(cluster.Test.Timeout);
    }

    [Fact]
    public async Task What_does_not_fit_is_refused_and_errors_keep_their_types()
    {
        var otherColumns = Sales.On("by-stage", static sale => sale.Tenant);
        var otherClass = RaftIndex.For<ISaleGrain, string>("sale").On("by-text", static text => text);
        await RefuseAsync<ArgumentException>("same declaration", () => States.Query(otherColumns).CountAsync());
        await RefuseAsync<ArgumentException>("same declaration", () => States.Query(otherClass).ToPageAsync(1));
        await RefuseAsync<ArgumentOutOfRangeException>("size", () => Acme.ToPageAsync(1001));
        await RefuseAsync<ArgumentException>("damaged", () => Acme.ToPageAsync(1, "nonsense"));
        var token = (await Acme.ToPageAsync(1)).NextToken;
        await RefuseAsync<ArgumentException>("another query", () => Acme.Reverse().ToPageAsync(1, token));

        await RefuseAsync<ArgumentException>("no cursor", () => FirstPageAsync(States, Drafts, "nonsense"));
        var cursor = (await FirstPageAsync(InSilo, Sales, cursor: null)).Cursor;
        await RefuseAsync<ArgumentException>("other states", () => FirstPageAsync(States, Drafts, cursor));
        await RefuseAsync<ArgumentException>("does not exist", () =>
            FirstPageAsync(InSilo, RaftIndex.For<ISaleGrain, Sale>("drafts"), cursor: null)
        );
        await RefuseAsync<ArgumentException>("provider 'sales-json'", () => FirstPageAsync(InSilo, JsonSales, null));

        cluster.Filter = static _ => throw new RaftIndexNotReadyException("being built");
        await RefuseAsync<RaftIndexNotReadyException>("being built", () => Acme.CountAsync());
    }

    [Theory]
    [InlineData(2, 3)]
    [InlineData(3, 4)]
    [InlineData(3, -1)]
    public Task An_aggregate_of_a_column_that_the_index_lacks_is_refused(int argument, int place)
    {
        cluster.Filter = call =>
        {
            call.Request.SetArgument(argument, place);
            return call.Invoke();
        };
        return RefuseAsync<ArgumentException>("lacks a column", () => Acme.SumAsync<decimal>("amount"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_feed_has_one_state_of_a_grain_type_and_resumes_at_a_cursor(bool isInSilo)
    {
        var reader = isInSilo ? InSilo : States;
        var copy = new Dictionary<long, Sale>();
        string? cursor = null;
        await Task.WhenAll(Enumerable.Range(0, 3).Select(key => DraftAsync(key, cluster.All[key])));
        Assert.Equal((1, 3), await CatchUpAsync());
        Assert.Equal(cluster.All[..3], copy.OrderBy(one => one.Key).Select(one => one.Value));

        await DraftAsync(0, null);
        await DraftAsync(1, cluster.All[7]);
        await _client.GetGrain<ISaleGrain>(2).MakeAsync(cluster.All[2]);
        cluster.Filter = _ =>
        {
            cluster.Filter = null;
            throw new RaftUnavailableException("An election, which the consumer does not notice.");
        };
        Assert.Equal((0, 2), await CatchUpAsync());
        Assert.Equal(new Dictionary<long, Sale> { [1] = cluster.All[7], [2] = cluster.All[2] }, copy);

        Task DraftAsync(int key, Sale? sale) => _client.GetGrain<ISaleGrain>(key).DraftAsync(sale);

        async Task<(int Resets, int Changes)> CatchUpAsync()
        {
            var counts = (Resets: 0, Changes: 0);
            await foreach (var page in reader.FollowAsync(Drafts, cursor))
            {
                counts = (counts.Resets + (page.IsReset ? 1 : 0), counts.Changes + page.Changes.Count);
                foreach (var (grain, etag, sale) in page.Changes)
                {
                    copy.Remove(grain.GetIntegerKey());
                    if (etag is not null)
                    {
                        copy.Add(grain.GetIntegerKey(), sale!);
                    }
                }

                cursor = page.Cursor;
                if (!page.HasMore)
                {
                    break;
                }
            }

            return counts;
        }
    }

    [Fact]
    public async Task A_listing_of_several_pages_has_none_of_the_states_before_and_after_its_own()
    {
        var grains = Enumerable.Range(100, 12).Select(key => _client.GetGrain<ISaleGrain>(key)).ToList();
        var noise = new byte[100_000];
        new Random(1).NextBytes(noise);
        var large = cluster.All[0] with { Text = Convert.ToBase64String(noise) };
        await Task.WhenAll(grains.Select(grain => grain.DraftAsync(large)));
        var drafts = await ListAsync(States, Drafts);
        var sales = await ListAsync(InSilo, Sales);
        await Task.WhenAll(grains.Select(grain => grain.DraftAsync(null)));

        Assert.Equal(12, drafts.Count(one => one.GrainId.GetIntegerKey() >= 100 && one.State == large));
        Assert.DoesNotContain(drafts, one => one.GrainId.GetIntegerKey() is >= 3 and < 100);
        Assert.Equal(cluster.All, sales.OrderBy(one => one.GrainId.GetIntegerKey()).Select(one => one.State));

        static async Task<List<RaftChangedState<Sale>>> ListAsync(
            IRaftStateReader reader,
            RaftIndexBuilder<Sale> states
        )
        {
            var changes = new List<RaftChangedState<Sale>>();
            await foreach (var page in reader.FollowAsync(states, cursor: null))
            {
                changes.AddRange(page.Changes);
                if (!page.HasMore)
                {
                    break;
                }
            }

            return changes;
        }
    }

    private static async Task RefuseAsync<T>(string words, Func<Task> call)
        where T : Exception =>
        Assert.Contains(words, (await Assert.ThrowsAsync<T>(call)).Message, StringComparison.Ordinal);

    private static Task<RaftChangePage<T>> FirstPageAsync<T>(
        IRaftStateReader reader,
        RaftIndexBuilder<T> states,
        string? cursor
    ) => reader.FollowAsync(states, cursor).FirstAsync().AsTask();

    private static ValueTask<List<T>> StatesOfAsync<T>(RaftQuery<T> query) =>
        query.ToAsyncEnumerable().Select(item => item.State).ToListAsync();

    private static IEnumerable<KeyValuePair<SaleStage, decimal>> SumsByStage(List<Sale> sales) =>
        sales.AggregateBy(one => one.Stage, 0m, (sum, one) => sum + one.Amount);
}
