using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>A group with five replicas, numbered 1 to 5 on db-0 to db-4.</summary>
public sealed class RecoveryPlannerTests : IFrameSender
{
    private static readonly RaftGroupId Orders = new("orders", 0);
    private readonly CatalogScene _scene = new("db-0 db-1 db-2 db-3 db-4 db-5");
    private readonly Dictionary<string, SiloReport> _reports = new() { ["db-5"] = new SiloReport() };
    private readonly List<ChannelItem> _sent = [];

    public RecoveryPlannerTests() => _scene.Create("orders", 1, 5, "db-0 db-1 db-2 db-3 db-4");

    [Fact]
    public void A_group_with_a_majority_is_not_recovered()
    {
        Report(1, 3, 10);
        Report(2, 3, 10);
        Report(3, 3, 10);
        Assert.Null(Plan());
    }

    [Fact]
    public void The_log_of_the_higher_term_survives_and_all_other_replicas_are_removed_for_good()
    {
        Report(1, 3, 90);
        Report(2, 4, 80);
        var plan = Plan()!;
        Assert.Equal("recover orders/0 from db-1 at 4/80", plan.Confirmation);

        _scene.Do(plan.Steps);
        var placement = _scene.Catalog.PlacementOf(Orders)!;
        Assert.Equal(
            ["2@db-1", "6@db-5", "7@db-0"],
            placement.Replicas.Select(static replica => $"{replica.Replica}@{replica.Silo}")
        );
        Assert.Equal([1, 3, 4, 5], placement.Removed.Select(static replica => replica.Value));
        Assert.Equal(
            _scene.Catalog.Version,
            MetaCodec.ReadCatalog(MetaCodec.Encode(_scene.Catalog)).PlacementOf(Orders)!.RecoveredAt
        );
    }

    [Fact]
    public void A_copy_that_lacks_payloads_or_is_empty_is_the_last_choice_and_the_plan_says_so()
    {
        Report(1, 0, 0);
        Assert.Contains("EMPTY", Plan()!.Description, StringComparison.Ordinal);
        Report(2, 4, 80).IsPartial = true;
        Assert.Equal("recover orders/0 from db-1 at 4/80 without what is missing", Plan()!.Confirmation);
        Report(1, 3, 10);
        Assert.Equal("db-0", Plan()!.Survivor!.Silo);
    }

    [Fact]
    public void Nothing_is_recovered_while_a_silo_may_still_answer_or_the_state_machine_is_the_cause()
    {
        Assert.Contains("none of its replicas runs", Plan()!.Description, StringComparison.Ordinal);
        Report(1, 3, 10);
        Assert.Contains(
            "db-4 is in membership and does not answer",
            Plan(silent: "db-4")!.Description,
            StringComparison.Ordinal
        );
        Assert.Null(Plan(silent: "db-4")!.Confirmation);

        var stopped = Report(2, 3, 10);
        (stopped.Fault, stopped.StoppedEntry) = ("threw", 9);
        Assert.Contains("SkipCommandAsync", Plan()!.Description, StringComparison.Ordinal);
    }

    [Fact]
    public void An_empty_replica_is_not_chosen_while_the_one_with_the_data_restarts_and_a_faulted_one_is_named()
    {
        Report(1, 0, 0);
        var other = Report(2, 0, 0);
        (other.Fault, other.IsPaused) = ("has stopped", true);
        Assert.Null(Plan()!.Confirmation);
        other.IsPaused = false;
        Assert.Null(Plan()!.Confirmation);
        Report(1, 3, 10);
        Assert.EndsWith("try a restart of db-1 first.", Plan()!.Description, StringComparison.Ordinal);
    }

    [Fact]
    public void A_repeated_recovery_is_a_new_placement_and_no_command_beyond_the_survivors_log_stays_skipped()
    {
        _scene.Machine.Change(_scene.Catalog with { Skipped = [new(Orders, 9, 0), new(Orders, 11, 0)] });
        var step = new CatalogStep.Recover(Orders, new ReplicaId(1), 10);
        _scene.Do(step);
        var first = _scene.Catalog.PlacementOf(Orders)!;
        _scene.Do(step);
        Assert.False(CatalogGroups.IsSame(first, _scene.Catalog.PlacementOf(Orders)!));
        Assert.Equal(9, Assert.Single(_scene.Catalog.Skipped).Index);
    }

    [Fact]
    public async Task A_client_takes_no_session_into_a_recovered_group_where_its_number_may_be_given_out_again()
    {
        var (scheduler, family) = (new ManualScheduler(), _scene.Catalog.Families[0]);
        var settings = new GroupClientSettings { Silo = "db-5", Errors = RaftErrors.Instance };
        var group = new GroupRuntime(
            CatalogGroups.Group(family, 0),
            settings,
            this,
            default,
            scheduler,
            new ManualClock()
        );
        var before = group.Client.ProposeAsync(new byte[] { 1 }, default);
        scheduler.Run();
        group.Client.OnRegistered(CommandCodec.Decode(_sent[^1].Body).Registration!.Nonce, 500);
        scheduler.Run();
        Assert.Equal(500, CommandCodec.Decode(_sent[^1].Body).Commands[0].Session);

        Report(1, 3, 490);
        _scene.Do(Plan()!.Steps);
        group.Update(CatalogGroups.Describe(_scene.Catalog.PlacementOf(Orders)!, family.Incarnation));
        _ = group.Client.ProposeAsync(new byte[] { 2 }, default);
        scheduler.Run();
        Assert.NotNull(CommandCodec.Decode(_sent[^1].Body).Registration);
        Assert.NotEqual(_sent[0].GroupIncarnation, _sent[^1].GroupIncarnation);
        await Assert.ThrowsAsync<OutcomeUnknownException>(() => before);
    }

    bool IFrameSender.TrySend(string silo, in ChannelFrame frame)
    {
        _sent.Add(frame.Item);
        return true;
    }

    private RecoveryPlan? Plan(string silent = "") =>
        RecoveryPlanner.Plan(_scene.Catalog, _scene.Catalog.PlacementOf(Orders)!, _reports, silo => silo != silent);

    private ReplicaReport Report(int replica, long term, long index)
    {
        var report = new ReplicaReport
        {
            Group = Orders.ToString(),
            Replica = replica,
            Role = (int)RaftRole.Follower,
            Voters = { 1, 2, 3, 4, 5 },
            LastTerm = term,
            LastIndex = index,
        };
        _reports[$"db-{replica - 1}"] = new SiloReport { Replicas = { report } };
        return report;
    }
}
