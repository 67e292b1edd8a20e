using Orleans.Configuration;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Backup;

/// <summary>The decisions about increments, and the eras that the catalog and the groups keep.</summary>
public sealed class IncrementScheduleTests
{
    private static readonly DateTimeOffset Start = ChainWriter.Start;
    private static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);
    private static readonly Guid Cluster = Guid.NewGuid();

    [Theory]
    [InlineData(null, "s1", "s1", 59, false)]
    [InlineData(null, "s1", "s1", 60, true)]
    [InlineData(null, "s1", "s2", 89, false)]
    [InlineData(null, "s1", "s2", 90, true)]
    [InlineData("down", "s1", "s1", 59, false)]
    [InlineData("down", "s1", "s2", 45, true)]
    [InlineData("not found", "s2", "s1", 30, true)]
    [InlineData("not found", "s2", "s3", 44, false)]
    [InlineData(null, "s1", "s2", -3600, true)]
    public void The_writer_of_the_last_link_goes_first_unless_it_has_failed(
        string? failure,
        string last,
        string silo,
        int seconds,
        bool isDue
    )
    {
        var chain = new ChainState(2, 1)
        {
            Last = Link("full", 0, 1),
            Lease = new(Start, last, default, Start, failure),
        };
        Assert.Equal(isDue, IncrementSchedule.IsDue(chain, silo, Start.AddSeconds(seconds), Minute));
        Assert.False(IncrementSchedule.IsDue(chain.End(), silo, Start.AddSeconds(seconds), Minute));
    }

    [Fact]
    public void Each_extra_full_backup_of_a_period_waits_twice_as_long()
    {
        int[] waits =
        [
            .. Enumerable
                .Range(0, 4)
                .Select(extras =>
                    Enumerable
                        .Range(0, 1000)
                        .First(seconds =>
                            IncrementSchedule.NeedsBase(
                                new() { Lease = new(Start, "s1", default, Start, null) { Extras = extras } },
                                "s1",
                                Start.AddSeconds(seconds),
                                Minute
                            )
                        )
                ),
        ];
        Assert.Equal([30, 60, 120, 240], waits);
    }

    [Fact]
    public void The_change_records_of_a_full_backup_are_kept_while_it_is_written_even_if_the_old_chain_ends()
    {
        var (old, next) = (Link("old", 0, 1), Link("old", 1, 5));
        var pinned = ChainState.None.Pin(Minute).Unpin(old).Pin(Minute);
        var full = Link("new", 0, pinned.Era);
        foreach (var meanwhile in new[] { pinned.Extend(old, next), pinned.Drop() })
        {
            Assert.Equal(full, meanwhile.Unpin(full).Last);
        }

        Assert.Equal(5u, pinned.Unpin(link: null).Extend(old, next).Kept);
        Assert.Null(pinned.End().Unpin(full).Last);
        Assert.Equal(pinned.Unpin(full), pinned.Unpin(full).Extend(old, next));
        var notes = new BackupMetadata { Chain = pinned };
        Assert.Equal(notes, BackupMetadata.Parse(notes.Encode()));
    }

    [Fact]
    public void A_group_claims_only_eras_throughout_which_it_was_recording()
    {
        var noting = ChangeEras.Never.RaisedTo(Eras(3, 3)).RaisedTo(Eras(5, 3));
        Assert.Equal(Eras(5, 3), noting);
        Assert.Equal(noting, noting.RaisedTo(Eras(4, 2)));
        Assert.False(ChangeEras.Never.RaisedTo(Eras(5, 3)).Cover(3));
        Assert.False(noting.RaisedTo(Eras(0, 6)).RaisedTo(Eras(5, 3)).IsRecording);

        static ChangeEras Eras(uint era, uint kept) => new() { Era = era, Kept = kept };
    }

    [Fact]
    public void Retention_keeps_every_promised_restore_point_and_a_backup_of_each_kept_period()
    {
        for (var seed = 0; seed < 300; seed++)
        {
            var random = new Random(seed);
            var options = new RaftBackupOptions
            {
                Interval = TimeSpan.FromHours(6),
                IncrementInterval = Minute,
                Keep = random.Next(1, 4),
                KeepIncrements = random.Next(3) == 0 ? null : TimeSpan.FromHours(random.Next(1, 30)),
            };
            var (taken, stored, now) = (new List<RaftBackup>(), new List<RaftBackup>(), Start);
            while (taken.Count < 30)
            {
                var until = now + (random.Next(3) == 0 ? TimeSpan.Zero : random.Next(1, 360) * Minute);
                taken.Add(Backup(now, until));
                stored.Add(taken[^1]);
                now = until + Minute;
                var notes = new BackupMetadata { Chain = new(2, 1) { Last = Link(taken[^1].Name, 0, 1) } };
                var (expired, trimmed) = BackupSchedule.Retain(stored, Cluster, taken[^1].Id, notes, now, options);
                stored =
                [
                    .. stored.Except(expired).Select(one => trimmed.Contains(one) ? one with { Chain = null } : one),
                ];

                var promised = taken
                    .Where(one => now - (one.Chain?.Until ?? one.Time) <= options.KeepIncrements)
                    .Append(taken[^1]);
                var periods = taken.Select(PeriodOf).Distinct().TakeLast(options.Keep).ToArray();
                Assert.True(promised.All(stored.Contains), $"seed {seed} loses a promised restore point");
                Assert.True(periods.All(stored.Select(PeriodOf).Contains), $"seed {seed} loses a period");
                Assert.True(
                    stored.All(one => promised.Contains(one) || periods.Contains(PeriodOf(one))),
                    $"seed {seed} keeps too much"
                );
                Assert.True(
                    options.KeepIncrements is null || stored.All(one => one.Chain is null || promised.Contains(one)),
                    $"seed {seed} keeps old increments"
                );
            }

            DateTimeOffset PeriodOf(RaftBackup backup) => BackupSchedule.PeriodOf(backup.Time, options);
        }
    }

    [Theory]
    [InlineData(1, null, 0, false)]
    [InlineData(1, null, 1, true)]
    [InlineData(1, 24, 1, false)]
    [InlineData(2, null, 1, false)]
    [InlineData(2, 1, 2, true)]
    public void A_chain_without_its_full_backup_expires_like_others_but_not_before_it_is_replaced(
        int keep,
        int? hours,
        int later,
        bool isExpired
    )
    {
        var options = new RaftBackupOptions { Keep = keep, KeepIncrements = hours * 60 * Minute };
        RaftBackup[] good =
        [
            .. Enumerable.Range(0, later + 1).Select(day => Backup(Start.AddDays(day), Start.AddDays(day))),
        ];
        var lost = Backup(Start.AddHours(12), Start.AddHours(12)) with { Id = Guid.Empty, Problem = "It is missing." };
        var (expired, _) = BackupSchedule.Retain(
            [.. good, lost],
            Cluster,
            good[^1].Id,
            BackupMetadata.None,
            Start.AddDays(Math.Max(later, 1)),
            options
        );
        Assert.Equal(isExpired, expired.Contains(lost));
    }

    private static ChainLink Link(string name, int number, uint era) =>
        new(name, default, number, Start, "s1", era, new(Cluster, 0, "shop@1", IsEncrypted: false));

    private static RaftBackup Backup(DateTimeOffset time, DateTimeOffset until) =>
        new()
        {
            Name = BackupNames.New(time),
            Id = Guid.NewGuid(),
            Time = time,
            Cluster = Cluster,
            IsScheduled = true,
            Chain = until == time ? null : new() { Until = until },
        };
}
