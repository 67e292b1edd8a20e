using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Orleans.Raft.Testing.Tests;

/// <summary>Sign-ups as docs/queries.md#unique-values and docs/guarantees.md#retrying-a-call describe them.</summary>
public sealed class UniqueValueTests
{
    private static readonly RaftIndex<Profile> ByEmail = RaftIndex
        .For<ProfileGrain, Profile>("profile")
        .On("email", static profile => profile.Email)
        .IgnoreCase()
        .Unique();

    [Fact]
    [Trait("Suite", "Quick")]
    public async Task One_grain_gets_an_address_and_a_repeated_call_gets_its_first_answer()
    {
        await using var test = await RaftTestCluster.StartAsync(1, static silo =>
            silo.AddRaftGrainStorage("raft", static options =>
            {
                options.Groups = 3;
                options.Indexes.Add(ByEmail);
            })
        );
        var grains = Enumerable.Range(0, 10).Select(key => test.Client.GetGrain<IProfileGrain>($"{key}")).ToList();
        var calls = grains.ConvertAll(static grain => grain.ChangeAsync(Guid.CreateVersion7(), "ann@example.com"));
        await Assert.ThrowsAsync<RaftDuplicateValueException>(() => Task.WhenAll(calls));
        var winner = grains[calls.IndexOf(Assert.Single(calls, static one => one.IsCompletedSuccessfully))];
        Assert.All(calls.Where(static one => one.IsFaulted), static one =>
            Assert.Equal("email", Assert.IsType<RaftDuplicateValueException>(one.Exception!.InnerException).IndexName)
        );

        var (first, id, other) = (
            Guid.CreateVersion7(),
            Guid.CreateVersion7(),
            test.Client.GetGrain<IProfileGrain>("other")
        );
        var answer = default(Change);
        await test.ExploreAsync(
            async () =>
            {
                await RaftTestCluster.RetryAsync(() => winner.ChangeAsync(first, "ann@example.com"));
                await RaftTestCluster.RetryAsync(async () => answer = await winner.ChangeAsync(id, "anna@example.com"));
                await RaftTestCluster.RetryAsync(() => other.ChangeAsync(id, "ANN@example.com"));
            },
            async () =>
            {
                Assert.Equal(new Change("ann@example.com"), answer);
                var catalog = test.Services.GetRequiredKeyedService<IRaftStorageCatalog>("raft");
                var found = await catalog.Query(ByEmail).Equal("ann@example.com").FirstOrDefaultAsync();
                Assert.Equal(other.GetGrainId(), found?.GrainId);
            }
        );
    }
}

public interface IProfileGrain : IGrainWithStringKey
{
    Task<Change> ChangeAsync(Guid id, string email);
}

[GenerateSerializer]
public sealed record Change(string? FormerEmail);

[GenerateSerializer]
public sealed class Profile
{
    [Id(0)]
    public string? Email { get; set; }

    [Id(1)]
    public RecentCalls<Change> Calls { get; set; } = new();
}

public sealed class ProfileGrain([PersistentState("profile", "raft")] IPersistentState<Profile> profile)
    : Grain,
        IProfileGrain
{
    public async Task<Change> ChangeAsync(Guid id, string email)
    {
        if (!profile.State.Calls.TryGetAnswer(id, out var answer))
        {
            profile.State.Calls.Add(id, answer = new Change(profile.State.Email));
            profile.State.Email = email;
            await profile.WriteStateAsync();
        }

        return answer;
    }
}
