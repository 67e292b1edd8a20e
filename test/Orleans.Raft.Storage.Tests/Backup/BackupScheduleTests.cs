using Microsoft.Extensions.Configuration;
using Orleans.Configuration;
using Orleans.Raft.Storage.Backup;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Backup;

/// <summary>When backups are due, expire and are too old, and which options are refused.</summary>
public sealed class BackupScheduleTests
{
    private static readonly DateTimeOffset Two = new(2026, 3, 2, 2, 0, 0, TimeSpan.Zero);
    private static readonly Guid Cluster = Guid.NewGuid();

    private readonly RaftBackupOptions _daily = new()
    {
        Interval = TimeSpan.FromDays(1),
        Offset = TimeSpan.FromHours(2),
    };

    [Theory]
    [InlineData("s1", 86_399, null, false)]
    [InlineData("s1", 86_400, null, true)]
    [InlineData("s2", 86_429, null, false)]
    [InlineData("s2", 86_430, null, true)]
    [InlineData("s2", 59, "full", false)]
    [InlineData("s2", 60, "full", true)]
    [InlineData("s1", 119, "full", false)]
    [InlineData("s1", 120, "full", true)]
    [InlineData("s2", -5, null, false)]
    [InlineData("s2", -200_000, null, true)]
    public void The_silo_that_succeeded_goes_first_and_one_that_failed_goes_last(
        string silo,
        int seconds,
        string? failure,
        bool isDue
    )
    {
        var last = new BackupLease(Two, "s1", Guid.NewGuid(), Ended: Two, failure);
        Assert.Equal(isDue, BackupSchedule.IsDue(last, silo, Two.AddSeconds(seconds), _daily));
    }

    [Fact]
    public void Only_this_clusters_scheduled_backups_expire_and_never_the_verified_one()
    {
        // The clock was set back, so the verified backup looks like the oldest.
        var verified = Backup("verified", day: 0);
        RaftBackup[] all =
        [
            verified,
            Backup("old", 1),
            Backup("newer", 2),
            Backup("manual", 1) with
            {
                IsScheduled = false,
            },
            Backup("of-the-lost-cluster", 1) with
            {
                Cluster = Guid.NewGuid(),
            },
            Backup("interrupted", 3) with
            {
                Problem = "incomplete",
            },
            new() { Name = "unreadable", Problem = "damaged" },
        ];

        Assert.Equal(["old", "interrupted"], Expired(keep: 2, BackupMetadata.None));
        Assert.Equal(["newer", "old", "interrupted"], Expired(keep: 1, BackupMetadata.None));
        Assert.Equal(["interrupted"], Expired(keep: 2, BackupMetadata.None.WithDamage("newer", isDamaged: true)));

        IEnumerable<string> Expired(int keep, BackupMetadata metadata) =>
            BackupSchedule.Expired(all, Cluster, verified.Id, keep, metadata).Select(one => one.Name);
    }

    [Fact]
    public void The_last_backup_of_a_family_that_later_ones_lack_does_not_expire()
    {
        RaftBackup[] all = [Of(1, "shop", "audit"), Of(2, "shop", "audit"), Of(3, "shop"), Of(4, "shop")];
        _daily.Keep = 1;

        var (expired, _) = BackupSchedule.Retain(all, Cluster, all[^1].Id, BackupMetadata.None, Two.AddDays(5), _daily);

        Assert.Equal(["day-3", "day-1"], expired.Select(static one => one.Name));

        static RaftBackup Of(int day, params string[] families) =>
            Backup($"day-{day}", day) with
            {
                Parts = [.. families.Select(static name => new RaftBackupPart { Name = name })],
            };
    }

    [Fact]
    public void Before_a_run_the_newest_good_backup_stays_even_if_the_last_good_one_is_elsewhere()
    {
        RaftBackup[] all =
        [
            Backup("old", 1),
            Backup("good", 2),
            Backup("bad", 3),
            Backup("cut", 4) with
            {
                Problem = "incomplete",
            },
        ];
        var metadata = BackupMetadata.None.WithDamage("bad", isDamaged: true);
        Assert.All([null, Guid.NewGuid(), all[1].Id], (Guid? lastGood) =>
            Assert.Equal(
                ["old", "cut"],
                BackupSchedule
                    .Expired(all, Cluster, lastGood, keep: 1, metadata)
                    .Select(one => one.Name)
                    .Except(["bad"])
            )
        );
    }

    [Fact]
    public void A_backup_is_overdue_after_two_intervals_or_when_the_first_has_failed()
    {
        var metadata = BackupMetadata.Parse(BackupMetadata.None.With(Backup("b", 0), Two).Encode());
        var failed = new BackupMetadata { Lease = new(Two, "s1", Guid.NewGuid(), Two, "The disk is full.") };

        Assert.False(BackupSchedule.Judge(metadata, Two.AddDays(2), default, _daily).IsOverdue);
        Assert.True(BackupSchedule.Judge(metadata, Two.AddDays(2).AddSeconds(1), default, _daily).IsOverdue);
        Assert.True(BackupSchedule.Judge(metadata, Two.AddYears(-1), default, _daily).IsOverdue);
        Assert.False(BackupSchedule.Judge(metadata, Two.AddYears(1), default, new()).IsOverdue);
        Assert.False(BackupSchedule.Judge(BackupMetadata.None, Two, TimeSpan.FromDays(2), _daily).IsOverdue);
        Assert.True(BackupSchedule.Judge(BackupMetadata.None, Two, TimeSpan.FromDays(3), _daily).IsOverdue);
        Assert.True(BackupSchedule.Judge(failed, Two, default, _daily) is { IsOverdue: true, Age: null });
    }

    [Theory]
    [InlineData("Interval=01:00:00", false, "nowhere to go")]
    [InlineData("Interval=01:00:00", true, null)]
    [InlineData("Directory=/backups", true, "Remove one")]
    [InlineData("Directory=/data/backups", false, "inside the data directory")]
    [InlineData("Directory=/data-backups Interval=1.00:00:00 Offset=02:00:00", false, null)]
    [InlineData("Directory=~/backups", false, "full path")]
    [InlineData("Interval=01:00:00 Offset=02:00:00", true, "Offset")]
    [InlineData("Interval=00:00:00", true, "Interval is")]
    [InlineData("Directory=s3://bucket/shop", false, "is a URL")]
    [InlineData("Directory=nas:/backups", false, "is a URL")]
    [InlineData("Directory=/mnt/s3://bucket", false, null)]
    [InlineData("Directory=C:/backups", false, null)]
    [InlineData("IncrementInterval=00:01:00", true, "Interval is not")]
    [InlineData("Interval=01:00:00 IncrementInterval=01:00:00", true, "less than Interval")]
    [InlineData("Interval=01:00:00 KeepIncrements=01:00:00", true, "IncrementInterval is not")]
    [InlineData("Interval=01:00:00 IncrementInterval=00:01:00 KeepIncrements=00:00:30", true, "KeepIncrements is")]
    [InlineData("Interval=01:00:00 IncrementInterval=00:01:00 KeepIncrements=2.00:00:00", true, null)]
    [InlineData("Keys:2027=abc EncryptWith=2027", false, "32 random bytes")]
    [InlineData("Keep=0", false, "at least 1")]
    [InlineData("MaxHold=00:00:00", false, "MaxHold")]
    [InlineData("MaxAge=00:00:00", false, "positive")]
    public void Bad_options_are_named(string settings, bool hasSink, string? expected)
    {
        var pairs = settings
            .Split(' ')
            .Select(pair => pair.Split('='))
            .ToDictionary(pair => pair[0], string? (pair) => pair[1]);
        var options = new ConfigurationBuilder().AddInMemoryCollection(pairs).Build().Get<RaftBackupOptions>()!;

        var mistake = RaftBackupOptionsValidator.FindMistake(options, hasSink, "/data");

        Assert.True(
            expected is null ? mistake is null : mistake?.Contains(expected, StringComparison.Ordinal),
            mistake
        );
    }

    private static RaftBackup Backup(string name, int day) =>
        new()
        {
            Name = name,
            Id = Guid.NewGuid(),
            Time = Two.AddDays(day),
            Cluster = Cluster,
            IsScheduled = true,
        };
}
