using Orleans.Raft.Storage.Backup;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Backup;

/// <summary>Which cluster a time means. Clusters are numbered, and times are minutes.</summary>
public sealed class RestorePointChoiceTests
{
    private const int Now = 1000;

    [Fact]
    public void Clusters_without_a_lineage_are_never_chosen_by_the_clock() => AssertAsks([Chain(1, 10), Chain(2, 20)]);

    [Fact]
    public void A_restored_cluster_replaces_its_origin_only_if_that_has_written_nothing_since()
    {
        var restored = Chain(2, 50, From(1, restorePoint: 10, since: 30));
        Assert.Equal(2, ClusterOf([Chain(1, 29), restored]));
        AssertAsks([Chain(1, 31), restored]);
    }

    [Fact]
    public void An_origin_that_wrote_only_after_the_time_was_running_at_that_time() =>
        AssertAsks([Chain(1, 10) with { LastWrite = At(900) }, Chain(2, 50, From(1, 10, 30))], time: 60);

    [Fact]
    public void Two_clusters_that_were_restored_from_one_are_both_candidates() =>
        AssertAsks([Chain(1, 20), Chain(2, 40, From(1, 10, 30)), Chain(3, 60, From(1, 20, 50))]);

    [Fact]
    public void A_recovered_cluster_replaces_the_one_that_it_was() =>
        Assert.Equal(2, ClusterOf([Chain(1, 20), Chain(2, 50, From(1, 30, 30) with { Mark = null })]));

    [Fact]
    public void A_copy_under_another_service_does_not_replace_its_origin()
    {
        RestorePointSearchResult[] traces =
        [
            Chain(1, 20),
            Chain(2, 50, From(1, 20, 30)) with
            {
                ServiceId = "staging",
            },
        ];
        Assert.Equal(1, ClusterOf(traces));
        Assert.Throws<RaftException>(() => RestorePointChoice.Of(traces, new(), own: null));
    }

    [Fact]
    public void A_cluster_gets_its_own_restore_points_unless_it_is_empty()
    {
        Assert.Equal(1, ClusterOf([Chain(1, 10), Chain(2, 20)], own: 1));
        Assert.Equal(2, ClusterOf([Chain(1, 30, records: 0), Chain(2, 20)], own: 1));
    }

    [Fact]
    public void A_cluster_that_was_emptied_does_not_fall_back_to_a_restore_point_with_data() =>
        Assert.Equal(
            At(20),
            RestorePointChoice.Of([Chain(1, 10), Chain(1, 20, records: 0)], new(), own: null).RestorePoint!.Time
        );

    [Fact]
    public void The_record_of_a_rehearsal_counts_for_as_long_as_the_backup_that_it_got_is_kept()
    {
        var record = new RestorePointSearchResult(Id(2), At(30)) { ServiceId = "shop", Origin = From(1, 10, 30) };
        AssertAsks([Chain(1, 10), Chain(1, 90), record]);
        Assert.Equal(1, ClusterOf([Chain(1, 90), record]));
    }

    [Fact]
    public void A_record_that_cannot_be_read_counts_only_while_its_cluster_may_have_the_newest_data()
    {
        var record = new RestorePointSearchResult(Id(2), At(30)) { Lost = new(At(30), "It is archived.") };
        Assert.Equal(3, ClusterOf([record, Chain(3, 90, From(2, 40, 50)), Chain(4, 10, records: 0)]));
        Assert.Equal(1, ClusterOf([record, Chain(1, 90)]));
        AssertAsks([record, Chain(1, 10)]);
        AssertAsks([record, Chain(1, 10), Chain(1, 90)]);
    }

    [Fact]
    public void The_empty_backups_of_a_replacement_hide_no_lost_ones_and_are_restored_only_by_name()
    {
        var empty = Chain(2, 50, records: 0);
        var unreadable = new RestorePointSearchResult(Cluster: null, At(20)) { Lost = new(At(20), "It is archived.") };
        var hidden = Assert.Throws<RaftException>(() => RestorePointChoice.Of([unreadable, empty], new(), own: null));
        Assert.Contains("It is archived.", hidden.Message, StringComparison.Ordinal);
        Assert.Throws<RaftException>(() => RestorePointChoice.Of([empty], new(), own: null).RequireData());
        Assert.NotNull(
            RestorePointChoice.Of([empty], new() { Cluster = $"{Id(2)}" }, own: null).RequireData().RestorePoint
        );
    }

    [Fact]
    public void A_name_must_fit_one_cluster() =>
        Assert.All(["0000000", "00000003"], named =>
            Assert.Throws<RaftException>(() =>
                RestorePointChoice.Of([Chain(1, 10)], new() { Cluster = named }, own: null)
            )
        );

    private static Guid Id(int cluster) => new(cluster, 0, 0, new byte[8]);

    private static DateTimeOffset At(int minute) => ChainWriter.Start.AddMinutes(minute);

    private static RaftBackupOrigin From(int cluster, int restorePoint, int since) =>
        new()
        {
            Cluster = Id(cluster),
            Mark = $"{cluster}-{restorePoint}",
            Time = At(restorePoint),
            Since = At(since),
        };

    private static RestorePointSearchResult Chain(
        int cluster,
        int minute,
        RaftBackupOrigin? origin = null,
        int records = 1
    )
    {
        var restorePoint = new RaftBackup
        {
            Name = $"{cluster}-{minute}",
            Cluster = Id(cluster),
            ServiceId = "shop",
            Time = At(minute),
            Origin = origin,
            Parts = [new() { Records = records }],
        };
        return RestorePointSearchResult.Of(restorePoint) with { RestorePoint = restorePoint };
    }

    private static int ClusterOf(RestorePointSearchResult[] traces, int time = Now, int? own = null) =>
        RestorePointChoice
            .Of(traces, new() { Time = At(time), ServiceId = "shop" }, own is { } asking ? Id(asking) : null)
            .RestorePoint!.Cluster.ToByteArray()[0];

    private static void AssertAsks(RestorePointSearchResult[] traces, int time = Now) =>
        Assert.Contains(
            "--cluster",
            Assert.Throws<RaftException>(() => ClusterOf(traces, time)).Message,
            StringComparison.Ordinal
        );
}
