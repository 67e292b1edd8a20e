using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>The verdict and "can-stop", on the same reports.</summary>
public sealed class StopCheckTests
{
    private static readonly Dictionary<string, Action<SiloReport>> Troubles = new()
    {
        ["well"] = static _ => { },
        ["down"] = static _ => { },
        ["full"] = static report => report.Facts.IsShort = true,
        ["no files"] = static report => (report.Facts.IsShort, report.Facts.LacksFiles) = (true, true),
        ["disk hangs"] = static report => report.Facts.IsHanging = true,
        ["stalled"] = static report => (report.Stall, report.Replicas[^1].Fault) = ("has stalled", WireTexts.Hangs),
        ["lags"] = static report => report.Replicas[^1].HeldUp = "is behind",
        ["calls fail"] = static report =>
            report.FailedCalls.Add(
                new FailedCalls
                {
                    Family = "orders",
                    Indexes = { 0 },
                    IsWrite = true,
                    Error = "No.",
                }
            ),
        ["unregistered"] = static report =>
        {
            report.Facts.Factors.Clear();
            report.Replicas.RemoveAt(1);
        },
    };

    private readonly CatalogScene _scene = new();

    public StopCheckTests() => _scene.Create("orders", 1, 3, "db-0 db-1 db-2");

    [Fact]
    public void A_stop_that_is_permitted_never_leaves_the_cluster_unavailable()
    {
        var permitted = (
            from first in Troubles.Keys
            from second in Troubles.Keys
            from third in Troubles.Keys
            where !WhyNotStop("db-0", first, second, third).Any()
            select (first, second, third)
        ).ToArray();
        Assert.Contains(("full", "well", "well"), permitted);
        Assert.Contains(("unregistered", "unregistered", "well"), permitted);

        // A replica that is not registered does not run, so its group loses nothing by the stop.
        Assert.DoesNotContain(permitted.Where(static one => one.first != "unregistered"), one =>
            Judge("down", one.second, one.third)
                .Any(finding =>
                    finding.Severity is HealthLevel.Unavailable
                    && (finding.Kind, one.first) is not ("calls-fail", "calls fail" or "down")
                )
        );
    }

    [Fact]
    public void The_silo_whose_calls_fail_may_stop_and_the_others_may_not()
    {
        Assert.StartsWith(
            "without it, the status would be: Writes to orders/0 keep failing on db-1.",
            Assert.Single(WhyNotStop("db-0", "well", "calls fail", "well")),
            StringComparison.Ordinal
        );
        Assert.Empty(WhyNotStop("db-1", "well", "calls fail", "well"));

        // A release that fails on all silos can be rolled back.
        Assert.Empty(WhyNotStop("db-0", "calls fail", "calls fail", "calls fail"));

        // Only further restarts bring a provider back that the first silo registers again.
        Assert.Empty(WhyNotStop("db-0", "unregistered", "unregistered", "calls fail"));
    }

    [Theory]
    [InlineData("full")]
    [InlineData("no files")]
    [InlineData("disk hangs")]
    public void A_voter_that_cannot_write_is_not_counted_on(string trouble) =>
        Assert.Contains(
            "without it, only 1 of the 3 voters of the membership table would work",
            WhyNotStop("db-0", "well", trouble, "well")
        );

    [Fact]
    public void The_health_status_on_silos_without_file_descriptors_names_that_limit_and_not_the_volume()
    {
        var worst = Judge("well", "no files", "no files")[0];
        Assert.Equal(HealthLevel.Unavailable, worst.Severity);
        Assert.Matches($"^Writes fail in 2 groups.*db-1 can't be used, since {WireTexts.NoFiles}", worst.Message);
        Assert.Equal(Remedies.OpenFiles("db-1").Text, worst.Remedy);
        Assert.Contains(
            WireTexts.NoFiles,
            Assert.Single(Judge("well", "well", "no files")).Message,
            StringComparison.Ordinal
        );
    }

    private Finding[] Judge(params string[] troubles)
    {
        var reports = ReportsOf(troubles);
        var copies = ReplicaFindings.Of(_scene.Catalog, silo =>
            reports[silo] is { } report ? new PeerAnswer { Report = report } : new PeerAnswer { Failure = "dead" }
        );
        return Diagnosis.Of(HealthInput.Of(copies, null, []));
    }

    private IEnumerable<string> WhyNotStop(string silo, params string[] troubles)
    {
        var seen = ReportsOf(troubles)
            .ToDictionary(static one => one.Key, static one => new SiloObservation(one.Value, IsGone: false));
        return DepartureRules.WhyNotStop(_scene.Catalog, new Observations(seen), silo, static _ => false);
    }

    private Dictionary<string, SiloReport?> ReportsOf(string[] troubles) =>
        troubles.Index().ToDictionary(static one => $"db-{one.Index}", one => ReportOf($"db-{one.Index}", one.Item));

    private SiloReport? ReportOf(string silo, string trouble)
    {
        var report = new SiloReport
        {
            Facts = new()
            {
                IsInService = true,
                Factors = { ["orders"] = 3 },
                Vote = new()
                {
                    Name = silo,
                    IsWorking = true,
                    Voters = { "db-0", "db-1", "db-2" },
                },
            },
        };
        report.Replicas.Add(
            CatalogGroups
                .Placements(_scene.Catalog)
                .OrderBy(static placement => placement.Group != CatalogGroups.MetaId)
                .Select(placement => new ReplicaReport
                {
                    Group = $"{placement.Group}",
                    Replica = placement.Replicas.Single(replica => replica.Silo == silo).Replica.Value,
                    Voters = { placement.Replicas.Select(static replica => replica.Replica.Value) },
                })
        );
        Troubles[trouble](report);
        return trouble == "down" ? null : report;
    }
}
