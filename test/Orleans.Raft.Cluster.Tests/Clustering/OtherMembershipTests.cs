using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.History;
using Orleans.Raft.Cluster.Tests.Provider.Backing;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Clustering;

/// <summary>
/// Groups need to know who is there, not who says so: the same silos with their membership in Redis and in PostgreSQL.
/// </summary>
[Trait("Verdict", "Safety")]
public sealed class OtherMembershipTests
{
    private const string Key = "k";

    [SkippableTheory]
    [InlineData("redis")]
    public async Task Groups_are_born_go_on_when_a_silo_is_killed_and_come_back_when_all_were(string kind)
    {
        await using var server = await DatabaseServer.StartAsync(kind);
        await using var rig = new SiloRig();
        var silos = Array.ConvertAll(rig.Voters, number => new ProviderSilo(
            rig,
            rig.ArgumentsOf($"s{number}") with
            {
                Membership = $"{kind}:{server.Connection}",
            }
        ));
        await Task.WhenAll(silos.Select(silo => silo.StartAsync()));
        var etag = (await DoneAsync(silos[0], "write", null, "one")).ETag;
        Assert.Equal("one", (await DoneAsync(silos[1], "read", null, null)).Text);

        await silos[2].KillAsync();
        etag = (await DoneAsync(silos[1], "write", etag, "two")).ETag;
        Assert.Equal("two", (await DoneAsync(silos[0], "read", null, null)).Text);

        // Membership still shows all three as active.
        await Task.WhenAll(silos[..2].Select(silo => silo.KillAsync()));
        await Task.WhenAll(silos.Select(silo => silo.StartAsync()));
        Assert.Equal("two", (await DoneAsync(silos[2], "read", null, null)).Text);
        await DoneAsync(silos[2], "write", etag, "three");
    }

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public Task Groups_come_back_with_the_membership_table_in_PostgreSQL() =>
        Groups_are_born_go_on_when_a_silo_is_killed_and_come_back_when_all_were("postgresql");

    // What was not done is asked again, as a caller would.
    private static Task<ProviderAnswer> DoneAsync(ProviderSilo silo, string verb, string? etag, string? text) =>
        Until.AsyncTrue(
            async () =>
            {
                var answer = await silo.DoAsync(verb, Key, etag, text);

                // After an unknown outcome only the ETag that came with it is no conflict.
                etag = answer.ETag ?? etag;
                return answer;
            },
            static answer => answer.Outcome == "done"
        );
}
