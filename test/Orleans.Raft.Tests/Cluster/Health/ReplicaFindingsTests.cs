using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

public sealed class ReplicaFindingsTests
{
    private static readonly RaftGroupId Orders = new("orders", 0);
    private readonly CatalogScene _scene = new();

    public ReplicaFindingsTests()
    {
        _scene.Start("db-3", HolderSetting.Holds);
        _scene.Start("db-4", HolderSetting.Holds);
        _scene.Create("orders", 5, 3, "db-0 db-1 db-2 db-3 db-4");
    }

    [Fact]
    public void Dead_silos_are_named_with_the_groups_that_lack_a_copy_or_a_majority()
    {
        Assert.Empty(Messages(Judge()));
        Assert.Equal(
            ["The silo db-4 is down.", "A working copy is missing in 3 groups: orders/2, orders/3, orders/4."],
            Messages(Judge(dead: "db-4"))
        );
        var two = Judge(dead: "db-3 db-4");
        Assert.Equal("orders/2 orders/3", string.Join(' ', two.WithoutMajority));
        Assert.Equal(4, two.UnderReplicated.Length);
    }

    [Fact]
    public void A_faulted_replica_on_a_running_silo_is_no_copy_and_has_no_vote_but_one_that_lags_has_a_vote()
    {
        var faulted = Judge("db-1", static report => report.Fault = "has faulted");
        Assert.Contains(Orders, faulted.WithoutMajority);
        Assert.Equal("has a replica of orders/0 that is not working: has faulted", faulted.Silos["db-0"]);

        var lagging = Judge("db-1", static report => report.HeldUp = "is 5000 entries behind");
        Assert.Contains(Orders, lagging.UnderReplicated);
        Assert.Empty(lagging.WithoutMajority);
    }

    [Fact]
    public void A_replica_that_moves_is_no_lack_and_further_copies_that_still_learn_are_no_lost_majority()
    {
        _scene.Do(new CatalogStep.Move(new PlacementChange(Orders, ["db-3"], ["db-2"])));
        Assert.Empty(Messages(Judge()));

        _scene.Create("carts", 1, 1, "db-0");
        _scene.Do(new CatalogStep.Move(new PlacementChange(new RaftGroupId("carts", 0), ["db-1", "db-2"], [])));
        Assert.Equal("carts/0", Assert.Single(Judge().UnderReplicated).ToString());
        Assert.Empty(Judge().WithoutMajority);
    }

    [Fact]
    public void A_silo_with_replicas_that_is_no_holder_is_named_until_it_is_added()
    {
        _scene.Start("web-a");
        _scene.Start("web-b");
        _scene.Create("carts", 1, 3, "db-0 db-1 web-a");
        Assert.Equal(["The silo web-a has replicas and is not a holder."], Messages(Judge()));
        _scene.Do(new CatalogStep.Admit("web-a"));
        Assert.Empty(Messages(Judge()));
    }

    [Fact]
    public void A_group_that_the_catalog_lacks_is_judged_and_one_whose_silos_were_not_asked_yet_has_lost_no_majority()
    {
        var unlisted = _scene.Catalog.PlacementOf(Orders)! with { Group = new("carts", 0) };
        Assert.Contains(
            unlisted.Group,
            ReplicaFindings.Of(_scene.Catalog, Silent, unlisted: [unlisted]).WithoutMajority
        );
        Assert.Empty(ReplicaFindings.Of(_scene.Catalog, Silent, isEarly: static _ => true).WithoutMajority);

        static PeerAnswer Silent(string silo) => new() { Failure = "it has not answered yet" };
    }

    private static IEnumerable<string> Messages(ReplicaFindings findings) =>
        Diagnosis.Of(HealthInput.Of(findings, null, [])).Select(static finding => finding.Message);

    // The first replicas of each group vote. The report of db-0 on orders/0 may be changed.
    private ReplicaFindings Judge(string dead = "", Action<ReplicaReport>? change = null) =>
        ReplicaFindings.Of(_scene.Catalog, silo =>
        {
            var reports = CatalogGroups
                .Placements(_scene.Catalog)
                .Where(placement => placement.IsOn(silo))
                .Select(placement => new ReplicaReport
                {
                    Group = placement.Group.ToString(),
                    Replica = placement.Replicas.Single(replica => replica.Silo == silo).Replica.Value,
                    Voters =
                    {
                        (_scene.Catalog with { Placements = [] })
                            .PlacementOf(placement.Group)!
                            .Replicas.Select(static replica => replica.Replica.Value),
                    },
                })
                .ToArray();
            if (silo == "db-0")
            {
                change?.Invoke(reports.Single(static report => report.Group == "orders/0"));
            }

            return dead.Split(' ').Contains(silo)
                ? new PeerAnswer { Failure = "dead" }
                : new PeerAnswer { Report = new SiloReport { Replicas = { reports } } };
        });
}
