using Orleans.Raft.Storage.Indexes;
using Orleans.Runtime;
using Xunit;
using static Orleans.Raft.Storage.Tests.Provider.IndexKeyTests;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>What a declaration yields, and which mistakes in one are refused.</summary>
public sealed class DeclarationTests
{
    private static readonly GrainId Id = GrainId.Create("post", "1");
    private static readonly RaftIndexBuilder<Post> Posts = RaftIndex.For<Post>(Id.Type, "post");

    [Theory]
    [InlineData(typeof(decimal), "1e-40")]
    [InlineData(typeof(float), "-1e50")]
    public void A_typed_number_is_not_rounded_to_zero_or_infinity(Type type, string text)
    {
        var column = RaftIndexColumn.Of(type, "Total", descending: false, each: false);

        var error = Assert.Throws<ArgumentException>(() => ColumnText.Parse(column, text));

        Assert.Contains("too large or too near zero", error.Message, StringComparison.Ordinal);
        Assert.Equal("0", $"{ColumnText.Parse(column, "0e5")}");
    }

    [Fact]
    public void A_column_over_a_collection_can_descend()
    {
        var index = RaftIndex.For<int[]>(GrainType.Create("list"), "state").OnEachDescending("n", all => all);

        var values = index
            .IndexKeysOf((int[])[2, -1, 10])
            .Select(indexKey => $"{IndexKey.Decode(index.Columns, indexKey)[0]}");

        Assert.Equal(["10", "2", "-1"], values);
    }

    [Fact]
    public void A_collection_has_one_entry_for_each_distinct_member()
    {
        var index = Declare(Posts.On("by-tag", post => post.Author).ThenByEach(post => post.Tags));
        Assert.Equal("Author (text), each of Tags (text)", string.Join(", ", index.Columns));
        var indexKeys = index.IndexKeysOf(Id, new Post("ann", ["b", "a", "b"]));
        Assert.Equal(
            ["ann a", "ann b"],
            indexKeys.Select(indexKey => string.Join(' ', IndexKey.Decode(index.Columns, indexKey)))
        );
        Assert.Empty(index.IndexKeysOf(Id, new Post("ann", null)));
        Assert.Empty(index.IndexKeysOf(Id, state: null));
    }

    [Fact]
    public void A_selector_that_throws_or_a_value_beyond_a_limit_names_index_grain_and_cause()
    {
        var index = Declare(Posts.OnEach("by-tag", post => post.Tags!.Select(tag => tag.ToUpperInvariant())));
        var many = Enumerable.Range(0, 65).Select(number => $"{number}").ToArray();
        Assert.Equal(64, index.IndexKeysOf(Id, new Post("", many[1..])).Length);
        AssertFails("'by-tag' (version 1) cannot take state 'post' of grain post/1. ArgumentNull", Id, null);
        AssertFails("more than 64 distinct", Id, many);

        void AssertFails(string text, GrainId id, string[]? tags) =>
            Assert.Contains(
                text,
                Assert.Throws<RaftException>(() => index.IndexKeysOf(id, new Post("", tags))).Message,
                StringComparison.Ordinal
            );
    }

    [Fact]
    public void An_expiry_ignores_a_time_that_was_never_set_and_takes_the_instant_of_a_local_one()
    {
        var expiry = Declare(Posts.ExpireAfter(TimeSpan.Zero, post => post.Due));
        Assert.Equal("expiry:post:post", expiry.Name);
        var post = new Post("", null);
        Assert.Empty(expiry.IndexKeysOf(Id, post));
        var indexKey = Assert.Single(expiry.IndexKeysOf(Id, post with { Due = DateTime.UnixEpoch }));
        Assert.Equal(DateTimeOffset.UnixEpoch, IndexKey.ToInstant(indexKey));
        Assert.Equal(
            indexKey,
            Assert.Single(expiry.IndexKeysOf(Id, post with { Due = DateTime.UnixEpoch.ToLocalTime() }))
        );
    }

    [Fact]
    public void A_declaration_that_could_not_work_is_refused_where_it_is_written()
    {
        AssertRefused("cannot name an index", () => Posts.On("by author", post => post.Author));
        AssertRefused("use OnEach", () => Posts.On("by-tag", post => post.Tags));
        AssertRefused("only one", () => Posts.OnEach("by-tag", post => post.Tags).ThenByEach(post => post.Tags));
        AssertRefused("Only a column of text", () => Posts.On("by-due", post => post.Due).IgnoreCase());
        var byDue = Posts.On("by-due", post => post.Due);
        AssertRefused("cannot be included", () => byDue.Include("author", post => post.Author));
        AssertRefused("already has 'Due'", () => byDue.Include("Due", post => post.Due));
        AssertRefused("second index", () => byDue.Unique().Include("day", post => post.Due.Day));
        AssertRefused("second index", () => byDue.Include("day", post => post.Due.Day).Unique());
        AssertRefused("span", () => Posts.ExpireAfter(TimeSpan.Zero));
    }

    [Fact]
    public void A_condition_that_the_client_package_would_never_send_is_refused()
    {
        var filter = new IndexKeyFilter("by-author", Posts.On("by-author", post => post.Author).Columns);
        AssertRefused("takes a string", () => filter.With(new(ConditionKind.In, [1])));
        AssertRefused("does not know", () => filter.With(new(ConditionKind.In, new object[257])));
        AssertRefused("does not know", () => filter.With(new(ConditionKind.AtLeast, [])));
        AssertRefused("does not know", () => filter.With(default));
    }

    [Fact]
    public void Declarations_that_conflict_fail_the_start()
    {
        var index = Posts.On("by-author", post => post.Author);
        var day = TimeSpan.FromDays(1);
        Assert.Null(ProblemOf(index, index.Version(2), Posts.ExpireAfter(day)));
        Assert.Contains("declared twice", ProblemOf(index, index.ThenBy(post => post.Due)), StringComparison.Ordinal);
        var many = Enumerable.Range(1, 16).Select(number => Posts.On($"index-{number}", post => post.Author)).ToList();
        Assert.Null(ProblemOf([.. many, many[0].Version(2)]));
        Assert.Contains("may have 16", ProblemOf([.. many, index]), StringComparison.Ordinal);
        Assert.Contains(
            "more than one expiry",
            ProblemOf(Posts.ExpireAfter(day), Posts.ExpireAfter(day).Version(2)),
            StringComparison.Ordinal
        );
        Assert.Contains(
            "kept in the provider 'blog'",
            ProblemOf(RaftIndex.For<PostGrain, Post>("post").ExpireAfter(day)),
            StringComparison.Ordinal
        );
        AssertMisfit("or an interface", RaftIndex.For<IGrainWithStringKey, Post>("post").ExpireAfter(day));
        AssertMisfit("The class has 'post'", RaftIndex.For<PostGrain, Post>("posts").ExpireAfter(day));
        AssertMisfit("has the type Post, not String", RaftIndex.For<PostGrain, string>("post").ExpireAfter(day));

        static void AssertMisfit(string words, RaftIndex index) =>
            Assert.Contains(words, ProblemOf(index), StringComparison.Ordinal);

        static string? ProblemOf(params RaftIndex[] all) =>
            new DeclaredIndexes("raft", all.Select(Declare)).FindProblem();
    }

    private static DeclaredIndex Declare(RaftIndex index) => new(index, Id.Type);

    private sealed record Post(string Author, string[]? Tags, DateTime Due = default);

    private sealed class PostGrain([PersistentState("post", "blog")] IPersistentState<Post> post) : IAddressable
    {
        public IPersistentState<Post> Post => post;
    }
}
