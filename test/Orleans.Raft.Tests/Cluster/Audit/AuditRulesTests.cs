using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// What digests prove (docs/safety/damage.md#audits). A scene has one letter for each replica, in the catalog's
/// order: its state, or a dash if it does not answer.
/// </summary>
public sealed class AuditRulesTests
{
    private static readonly RaftGroupId Group = new("orders", 0);
    private static readonly DateTimeOffset Now = DateTimeOffset.UnixEpoch + TimeSpan.FromDays(1000);
    private static readonly TimeSpan Day = TimeSpan.FromDays(1);

    private ModelCluster _cluster = NewCluster(3);

    [Theory]
    [InlineData("aaa", "Identical")]
    [InlineData("aa-", "Identical")]
    [InlineData("a--", "none")]
    [InlineData("baa", "Damaged 1")]
    [InlineData("aab", "Damaged 3")]
    [InlineData("abc", "Disputed")]
    [InlineData("ab-", "Disputed")]
    [InlineData("aabca", "Damaged 3 4")]
    [InlineData("aab--", "Disputed")]
    public void Only_a_majority_of_all_voting_replicas_outvotes_another_and_the_leader_has_no_special_say(
        string states,
        string verdict
    )
    {
        _cluster = NewCluster(states.Length);
        Assert.Equal("s0", _cluster.Picture(Group).Leader!.Name);
        Assert.Equal(verdict, Audit(states));
    }

    [Fact]
    public void A_damage_flag_stays_until_its_replica_is_heard_to_agree()
    {
        Assert.Equal("Damaged 1", Audit("baa"));
        Assert.Equal("none", Audit("-aa"));
        Assert.Equal("none", Audit("ba-"));
        Assert.False(AuditRules.IsNews(_cluster.Picture(Group), Judge("baa")!));
        Assert.Equal("Identical", Audit("aaa"));
    }

    [Fact]
    public void A_dispute_ends_with_a_replica_that_returns_but_not_with_a_copy_of_the_leader()
    {
        Assert.Equal("Disputed", Audit("ab-"));
        Assert.Equal("none", Audit("a-a"));
        Assert.Equal("Damaged 2", Audit("aba"));

        _cluster = NewCluster(3);
        Assert.Equal("Disputed", Audit("abc"));
        _cluster.Start("s2", isWiped: true);
        _cluster.Settle();
        Assert.Equal("Disputed", Audit("aba"));
        Assert.Equal("Identical", Audit("aaa"));
    }

    [Fact]
    public void Replicas_that_differ_again_after_each_rebuild_are_given_up_as_disputed()
    {
        for (var i = 0; i < AuditRules.MaxStrikes; i++)
        {
            Assert.StartsWith("Damaged", Audit("aab"));
            Assert.DoesNotContain(Group, FindDue(Now));
            _cluster.Settle();
            Assert.Contains(Group, FindDue(Now));
        }

        Assert.Equal("Disputed", Audit("aab"));
        Assert.Contains("may not be deterministic", _cluster.Catalog.Audits[Group].Detail);
        Assert.Equal("Disputed", Audit("aab"));
    }

    [Fact]
    public void Rows_with_and_without_payloads_are_not_compared()
    {
        var digests = Digests("baa");
        digests[0].Digest.Form = (int)ComparedRowFormat.WithoutPayloads;
        Assert.Equal(
            AuditOutcome.NotComparable,
            AuditRules.Judge(_cluster.Picture(Group), digests, Now, AutopilotMode.On)?.Outcome
        );
    }

    [Theory]
    [InlineData(true, "Damaged")]
    [InlineData(false, "Disputed")]
    public void A_snapshot_that_differs_takes_its_replica_out_of_service_only_if_it_will_be_rebuilt(
        bool isOn,
        string outcome
    )
    {
        var digests = Digests("baa");
        Array.ForEach(digests, static one => one.Digest.Form = (int)ComparedRowFormat.Snapshot);
        var found = AuditRules.Judge(
            _cluster.Picture(Group),
            digests,
            Now,
            isOn ? AutopilotMode.On : AutopilotMode.Advise
        )!;
        Assert.Equal(outcome, $"{found.Outcome}");
        _cluster.Scene.Do(new CatalogStep.SetAudit(found));
        Assert.Null(RenewalCheck.Judge(_cluster.Catalog, _cluster.Observe(), "s0"));
    }

    [Fact]
    public void A_group_is_due_an_interval_after_its_last_audit_whichever_way_the_clock_has_jumped()
    {
        Assert.Empty(AuditRules.FindDue(_cluster.Catalog, Now, Day, uptime: TimeSpan.FromMinutes(59)));
        Audit("aaa");
        Assert.Equal([CatalogGroups.MetaId], FindDue(Now + (Day / 2)));
        Assert.Equal([CatalogGroups.MetaId, Group], FindDue(Now + Day));
        Assert.Contains(Group, FindDue(Now - (2 * Day)));
    }

    [Fact]
    public void The_catalog_keeps_an_audit_and_a_clean_one_is_no_event()
    {
        Audit("aaa");
        Assert.Empty(_cluster.Catalog.Events);
        Audit("aba");
        var (kept, read) = (_cluster.Catalog, MetaCodec.ReadCatalog(MetaCodec.Encode(_cluster.Catalog)));
        Assert.Equal(kept.Audits[Group] with { Damaged = [] }, read.Audits[Group] with { Damaged = [] });
        Assert.Equal([2], read.Audits[Group].Damaged.Select(static replica => replica.Value));
    }

    [Fact]
    public void The_evidence_names_the_row_that_differs_among_thousands()
    {
        var differing = RowDigest.FindDifferences([.. Digests("aba", rows: 5000).Select(static one => one.Digest)]);
        var digests = Digests("aba", rows: 5000, listed: [Assert.Single(differing)]);
        var evidence = DamageReportWriter.Describe(Judge("aba")!, digests);
        Assert.Equal("key0", Assert.Single(evidence.Keys).ToStringUtf8());
        Assert.Matches("replica 2 on s1: 1 bytes, hash \\w+, begins \"b\"", evidence.Report);
    }

    private static ModelCluster NewCluster(int silos)
    {
        var cluster = new ModelCluster(seed: 18, silos, founders: silos);
        cluster.Create(Group.Name, 1, silos);
        cluster.Settle();
        return cluster;
    }

    private IEnumerable<RaftGroupId> FindDue(DateTimeOffset now) => AuditRules.FindDue(_cluster.Catalog, now, Day, Day);

    private GroupAudit? Judge(string states) =>
        AuditRules.Judge(_cluster.Picture(Group), Digests(states), Now, AutopilotMode.On);

    // Records the result, as the auditor does.
    private string Audit(string states)
    {
        if (Judge(states) is not { } found)
        {
            return "none";
        }

        _cluster.Scene.Do(new CatalogStep.SetAudit(found));
        return found.Outcome + string.Concat(found.Damaged.Select(static replica => $" {replica.Value}"));
    }

    private ReplicaDigest[] Digests(string states, int rows = 1, int[]? listed = null) =>
        [
            .. _cluster
                .Catalog.PlacementOf(Group)!
                .Replicas.Zip(states)
                .Where(static one => one.Second != '-')
                .Select(one => new ReplicaDigest(one.First, DigestOf(one.Second, rows, listed ?? []))),
        ];

    private static Digest DigestOf(char state, int rows, int[] listed)
    {
        using var digest = new RowDigest(listed, listBytes: 10_000);
        for (var i = 0; i < rows; i++)
        {
            digest.Add(new StateRow(System.Text.Encoding.UTF8.GetBytes($"key{i}"), [i == 0 ? (byte)state : (byte)0]));
        }

        var done = digest.Finish();
        done.Form = (int)ComparedRowFormat.Stored;
        return done;
    }
}
