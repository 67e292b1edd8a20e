using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// The planner in model clusters to which random things happen, often before the last one is dealt with. In the end
/// every group is whole, spread and even, and the plan is empty.
/// </summary>
public sealed class PlannerSeedTests(ITestOutputHelper output)
{
    [Fact]
    public void Small_clusters_come_to_rest_at_full_strength()
    {
        for (var seed = 1; seed <= 24; seed++)
        {
            Run(
                seed,
                silos: 6 + (seed % 6),
                groups: 20,
                zones: ((string[])["", "abc", "abcd", "aabcd"])[seed % 4],
                events: 10
            );
        }
    }

    [Theory]
    [Trait("Suite", "Slow")]
    [InlineData(103, "abcde")]
    public void Thirty_silos_with_a_thousand_groups_come_to_rest_at_full_strength(int seed, string zones) =>
        Run(seed, silos: 30, groups: 1000, zones, events: 6);

    [Fact]
    [Trait("Suite", "Nightly")]
    public void Thirty_silos_without_zones_come_to_rest_at_full_strength() =>
        Thirty_silos_with_a_thousand_groups_come_to_rest_at_full_strength(101, "");

    private void Run(int seed, int silos, int groups, string zones, int events)
    {
        output.WriteLine($"seed {seed}");
        var cluster = new ModelCluster(seed, silos, zones) { MovesPerSilo = groups > 100 ? 16 : 1 + (seed % 3) };
        cluster.Create("orders", groups * 4 / 5, 3);
        cluster.Create("carts", groups / 5, 3);
        var factor = 3;
        for (var i = 0; i < events; i++)
        {
            Disturb(cluster, ref factor);
            Damage(cluster);
            cluster.Run(ModelCluster.Round * cluster.Random.Next(1, 40));
        }

        cluster.Settle();
        Assert.Empty(cluster.Plan!.Steps);
        cluster.AssertWhole("orders", 3);
        cluster.AssertWhole("carts", factor);
        cluster.AssertWhole("$meta", factor);
        cluster.AssertEven("orders", byZone: true);
        cluster.AssertEven("carts", byZone: true);
        Assert.All(cluster.Silos.Where(static silo => silo.HolderSetting != HolderSetting.Holds), silo =>
            Assert.Equal(0, cluster.LoadOf(silo.Name))
        );
        if (zones.Length > 0)
        {
            cluster.AssertSpread(family: "orders");
        }

        output.WriteLine($"{cluster.Moves.Count()} moves in {cluster.Now}");
    }

    // Replicas of a few groups, the control group among them, are found to differ or can't be read.
    private static void Damage(ModelCluster cluster)
    {
        var groups = new ObservedCluster(cluster.Catalog, cluster.Observe()).Groups;
        foreach (var group in cluster.Random.GetItems(groups, 3).Distinct())
        {
            var silo = group.Staying[cluster.Random.Next(group.Staying.Length)].Name;
            if (!group.IsSafeWithout(silo, static other => other.IsRunning) || group.Replicas.Any(group.IsMarked))
            {
                continue;
            }

            if (group.IsMoving || cluster.Random.Next(2) == 0)
            {
                cluster.MakeUnreadable(group.Id, silo);
            }
            else
            {
                cluster.Audit(group.Id, AuditOutcome.Damaged, silo);
            }
        }
    }

    // No group loses its majority for good: a silo dies or is wiped only when it could be stopped. Each silo that goes
    // has a successor in its zone.
    private static void Disturb(ModelCluster cluster, ref int factor)
    {
        var holders = cluster
            .Silos.Where(static silo => silo is { Works: true, HolderSetting: HolderSetting.Holds })
            .ToArray();
        var silo = holders[cluster.Random.Next(holders.Length)];
        var canStop = !DepartureRules
            .WhyNotStop(cluster.Catalog, cluster.Observe(), silo.Name, static _ => false)
            .Any();
        switch (cluster.Random.Next(8))
        {
            case 0:
                cluster.Add(silo.Zone);
                break;
            case 1 or 2 when canStop:
                cluster.Stop(silo.Name);
                cluster.Add(silo.Zone);
                break;
            case 3:
                cluster.Drain(silo.Name);
                cluster.Add(silo.Zone);
                break;
            case 4 when cluster.Silos.FirstOrDefault(static other => !other.IsUp) is { } lost:
                cluster.Start(lost.Name, isWiped: cluster.Random.Next(2) == 0);
                break;
            case 5:
                cluster.Configure("carts", factor = 8 - factor);
                break;
            default:
                cluster.Start(silo.Name);
                break;
        }
    }
}
