using Orleans.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Failure;

/// <summary>A late silo would cause further elections, so the simulation's <c>PlacementScenarios</c> count the moves.</summary>
[Trait("Pace", "Light")]
public sealed class BalancingTests : IDisposable
{
    private const int Groups = 11;

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_silo_that_comes_back_leads_its_share_again()
    {
        await using var silos = new SiloSet(3, (orleans, silo) => orleans
                .AddRaft(options =>
                {
                    options.InitialSilos = SiloSet.Names(3);
                    options.DataDirectory = Path.Combine(_directory.Path, $"s{silo + 1}");
                    options.LeaderBalancing = true;
                    options.LeaderBalancingInterval = TimeSpan.FromMilliseconds(500);
                })
                .AddRaftEngine()
                .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = Groups));
        await silos.StartAsync(0, 1, 2);
        await BalancedAsync(silos);

        await silos.StopAsync(2);
        await Until.AsyncTrue(() => StatusAsync(silos), all => all.All(group => group.Leader is "s1" or "s2"));
        await silos.StartAsync(2);
        await BalancedAsync(silos);
    }

    private static Task<RaftGroupStatus[]> BalancedAsync(SiloSet silos) =>
        Until.AsyncTrue(
            () => StatusAsync(silos),
            all =>
                all.Length == Groups + 1
                && all.All(group => group.IsWhole)
                && SiloSet
                    .Names(3)
                    .All(silo => all.Count(group => group.Leader == silo) is Groups / 3 or (Groups / 3) + 1)
        );

    private static async Task<RaftGroupStatus[]> StatusAsync(SiloSet silos) =>
        [.. await silos.Management(0).GetGroupsAsync()];
}
