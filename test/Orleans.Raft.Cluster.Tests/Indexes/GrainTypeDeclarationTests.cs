using Orleans.EventSourcing;
using Orleans.Raft.Storage.Indexes;
using Orleans.Runtime;
using Orleans.Transactions.Abstractions;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Indexes;

/// <summary>Declarations that name a grain type instead of a class.</summary>
[Trait("Pace", "Light")]
public sealed class GrainTypeDeclarationTests
{
    [Theory]
    [InlineData("post", "post", "blog", null)]
    [InlineData("elsewhere", "post", "blog", null)]
    [InlineData("made", "other", "blog", null)]
    [InlineData("post", "posts", "blog", "The class has 'post'")]
    [InlineData("post", "post", "raft", "kept in the provider 'blog'")]
    [InlineData("PostGrain", "post", "blog", "That of PostGrain is 'post'")]
    [InlineData("Blog.IPostGrain", "post", "blog", "That of PostGrain is 'post'")]
    [InlineData("made", "text", "blog", "has the type String, not Post")]
    [InlineData("made", "account", "blog", "is transactional")]
    [InlineData("sourced", "post", "blog", "is event-sourced")]
    public void A_declaration_by_grain_type_is_checked_against_the_class_of_that_type(
        string type,
        string state,
        string provider,
        string? problem
    )
    {
        var classes = new Dictionary<string, Type>
        {
            ["post"] = typeof(PostGrain),
            ["made"] = typeof(MakingGrain),
            ["sourced"] = typeof(SourcedGrain),
        };
        var index = RaftIndex.For<Post>(GrainType.Create(type), state).On("by-author", post => post.Author);

        var found = new DeclaredIndexes(provider, [new(index, GrainType.Create(type))]).FindProblem(
            classes.GetValueOrDefault
        );

        Assert.Equal(problem is null, found is null);
        Assert.Contains(problem ?? "", found ?? "", StringComparison.Ordinal);
    }

    private sealed record Post(string Author);

    private abstract class SourcedGrain : JournaledGrain<List<string>>;

    private sealed class MakingGrain(
        IPersistentStateFactory factory,
        [PersistentState("text", "blog")] IPersistentState<string> text,
        [TransactionalState("account", "blog")] ITransactionalState<List<Post>> account
    ) : IAddressable
    {
        public object[] Parts => [factory, text, account];
    }

    private sealed class PostGrain([PersistentState("post", "blog")] IPersistentState<Post> post) : IAddressable
    {
        public IPersistentState<Post> Post => post;
    }
}
