using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Orleans.DurableJobs;
using Orleans.Hosting;
using Orleans.Journaling;
using Orleans.Journaling.Json;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Rows;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>Jobs whose silo or cluster is gone, or whose grain can't reach its state.</summary>
public sealed class JobTests
{
    private static readonly CancellationToken None = CancellationToken.None;

    [Fact]
    public async Task A_job_far_ahead_from_a_cluster_with_a_longer_history_is_adopted_and_can_be_cancelled()
    {
        using var folder = new TemporaryDirectory();
        var sink = new RaftBackupDirectory(folder.Path);
        var (source, target) = (NewSilo(), NewSilo());
        await Task.WhenAll(source.InitializeAsync(), target.InitializeAsync());
        try
        {
            var request = new ScheduleJobRequest
            {
                Target = GrainId.Create("ledger", "a"),
                JobName = "1",
                DueTime = TimeProvider.System.GetUtcNow().AddDays(400),
            };
            var job = await JobsOf(source).ScheduleJobAsync(request, None);
            var shard = await source.Services.GetRequiredService<IJournalStorageCatalog>().ListAsync().SingleAsync();
            Assert.True(JobShards.Contains(shard.Id.Value));
            await source
                .Open(shard.Id.Value)
                .UpdateMetadataAsync(new Dictionary<string, string> { ["DurableJobsMembershipVersion"] = "1000" });
            await source.Services.GetRequiredService<IRaftBackups>().CreateAsync("b", sink);
            await target.Services.GetRequiredService<IRaftBackups>().RestoreAsync("b", sink);

            await Until.TrueAsync(() => JobsOf(target).CancelAsync(job, None), "the restored job is cancelled");
            Assert.False(await JobsOf(target).CancelAsync(job, None));
        }
        finally
        {
            await Task.WhenAll(source.DisposeAsync(), target.DisposeAsync());
        }
    }

    [Fact]
    [Trait("Suite", "Quick")]
    public async Task Jobs_that_were_scheduled_before_a_split_can_be_cancelled_after_it_and_new_ones_run()
    {
        var silo = NewSilo();
        await silo.InitializeAsync();
        try
        {
            // A shard for each day, so that both groups get some.
            var now = TimeProvider.System.GetUtcNow();
            var jobs = await Task.WhenAll(Enumerable.Range(1, 20).Select(day => ScheduleAsync(now.AddDays(day))));
            var grains = silo.Services.GetRequiredService<IGrainFactory>();
            var management = grains.GetGrain<IRaftManagementGrain>(0);
            await management.SplitGroupAsync(FamilySettings.Journals, 0);
            await Until.TrueAsync(
                async () =>
                    (await management.GetEventsAsync()).Count(static step => step.Kind is RaftPlanStepKind.Split) >= 2,
                "the split is complete"
            );

            Assert.Equal(20, await silo.Services.GetRequiredService<IJournalStorageCatalog>().ListAsync().CountAsync());
            await Assert.AllAsync(jobs, async job => Assert.True(await JobsOf(silo).CancelAsync(job, None)));
            await ScheduleAsync(TimeProvider.System.GetUtcNow());
            await Until.TrueAsync(
                async () => await grains.GetGrain<ILedgerGrain>("a").DescribeAsync() == "1;1;1",
                "the new job has run"
            );
        }
        finally
        {
            await silo.DisposeAsync();
        }

        Task<DurableJob> ScheduleAsync(DateTimeOffset due) =>
            JobsOf(silo)
                .ScheduleJobAsync(
                    new ScheduleJobRequest
                    {
                        Target = GrainId.Create("ledger", "a"),
                        JobName = "1",
                        DueTime = due,
                    },
                    None
                );
    }

    [Fact]
    public async Task Jobs_of_many_hours_share_a_journal_for_each_day_and_are_cancelled_before_anything_has_adopted_those()
    {
        using var folder = new TemporaryDirectory();
        var sink = new RaftBackupDirectory(folder.Path);
        var (source, target) = (NewSilo(), NewSilo(checkInterval: TimeSpan.FromHours(1)));
        await Task.WhenAll(source.InitializeAsync(), target.InitializeAsync());
        try
        {
            var first = new DateTimeOffset(TimeProvider.System.GetUtcNow().Date, TimeSpan.Zero).AddDays(2);
            var jobs = await Task.WhenAll(
                from hour in Enumerable.Range(0, 240)
                let request = new ScheduleJobRequest
                {
                    Target = GrainId.Create("ledger", "a"),
                    JobName = "1",
                    DueTime = first.AddHours(hour),
                }
                select JobsOf(source).ScheduleJobAsync(request, None)
            );
            Assert.Equal(10, jobs.DistinctBy(static job => job.ShardId).Count());

            // The restored journals name an owner that the new cluster does not have.
            await source.Services.GetRequiredService<IRaftBackups>().CreateAsync("b", sink);
            await target.Services.GetRequiredService<IRaftBackups>().RestoreAsync("b", sink);
            var far = target.Services.GetRequiredService<AdoptingJobManager>().Far;
            Assert.Empty(far.Cache!);

            // One job of each day, so that most journals are released and must be opened again.
            far.Limit = 3;
            foreach (var day in jobs.Chunk(24))
            {
                Assert.True(await JobsOf(target).CancelAsync(day[0], None));
                Assert.InRange(far.Cache!.Count, 1, far.Limit);
            }

            far.Limit = 100;
            Assert.All(
                await Task.WhenAll(
                    jobs.Where(static (_, hour) => hour % 24 > 0).Select(job => JobsOf(target).CancelAsync(job, None))
                ),
                Assert.True
            );
            Assert.False(await JobsOf(target).CancelAsync(jobs[0], None));
        }
        finally
        {
            await Task.WhenAll(source.DisposeAsync(), target.DisposeAsync());
        }
    }

    [Fact]
    public async Task A_silo_continues_a_small_journal_that_was_released_and_runs_its_old_and_new_jobs()
    {
        var clock = new LaterDates();
        var silo = NewSilo(clock: clock);
        await silo.InitializeAsync();
        try
        {
            Assert.Empty(ContinuedShards.FindDifferences(silo.Services));
            var day = new DateTimeOffset(clock.GetUtcNow().Date, TimeSpan.Zero).AddDays(2);
            var (old, large, shorter) = (
                await LeaveAsync(silo, RequestOf("old", day), hours: 24),
                await LeaveAsync(silo, RequestOf("large", day.AddDays(10), new string('1', 70_000)), hours: 24),
                await LeaveAsync(silo, RequestOf("shorter", day.AddDays(11)), hours: 1)
            );

            var added = await Task.WhenAll(ScheduleAsync("new", day), ScheduleAsync("cancelled", day.AddHours(5)));
            Assert.All(added, job => Assert.Equal(old.ShardId, job.ShardId));
            Assert.True(await JobsOf(silo).CancelAsync(added[1], None));
            Assert.NotEqual(large.ShardId, (await ScheduleAsync("later", large.DueTime)).ShardId);
            Assert.NotEqual(shorter.ShardId, (await ScheduleAsync("later", shorter.DueTime)).ShardId);

            clock.Days = 4;
            await Until.TrueAsync(
                async () => await silo.Open(JobShards.IdOf(old.ShardId).Value).GetMetadataAsync(None) is null,
                "the journal is deleted after its day"
            );
            Assert.Equal(
                (true, true, false),
                (await HasRunAsync("old"), await HasRunAsync("new"), await HasRunAsync("cancelled"))
            );
        }
        finally
        {
            await silo.DisposeAsync();
        }

        Task<DurableJob> ScheduleAsync(string key, DateTimeOffset due) =>
            JobsOf(silo).ScheduleJobAsync(RequestOf(key, due), None);

        async Task<bool> HasRunAsync(string key) =>
            await silo.Services.GetRequiredService<IGrainFactory>().GetGrain<ILedgerGrain>(key).DescribeAsync()
            == "1;1;1";
    }

    [Fact]
    public async Task A_silo_continues_the_journal_of_a_crashed_silo_and_gives_back_one_that_it_cannot_read()
    {
        var silo = NewSilo();
        await silo.InitializeAsync();
        try
        {
            var day = new DateTimeOffset(TimeProvider.System.GetUtcNow().Date, TimeSpan.Zero).AddDays(3);
            var request = RequestOf("a", day);
            var crashed = await LeaveAsync(silo, request, hours: 24);

            // An earlier start at this address, after which one more adoption would be too many.
            var self = silo.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
            var owned = new Dictionary<string, string>
            {
                ["DurableJobsOwner"] = SiloAddress.New(self.Endpoint, self.Generation - 1).ToParsableString(),
                ["DurableJobsAdoptedCount"] = "1000000",
            };
            await JournalOf(crashed).UpdateMetadataAsync(owned);
            Assert.Equal(crashed.ShardId, (await JobsOf(silo).ScheduleJobAsync(request, None)).ShardId);
            Assert.True(await JobsOf(silo).CancelAsync(crashed, None));

            request = RequestOf("a", day.AddDays(1));
            var damaged = await LeaveAsync(silo, request, hours: 24);
            await JournalOf(damaged).ReplaceAsync(JournalSilo.Bytes("no journal\n"), None);
            Assert.NotEqual(damaged.ShardId, (await JobsOf(silo).ScheduleJobAsync(request, None)).ShardId);
            Assert.Null(JobShards.OwnerOf((await JournalOf(damaged).GetMetadataAsync(None))!.Properties));
        }
        finally
        {
            await silo.DisposeAsync();
        }

        IJournalStorage JournalOf(DurableJob job) => silo.Open(JobShards.IdOf(job.ShardId).Value);
    }

    [Fact]
    public async Task A_job_gets_a_new_journal_if_a_claim_takes_too_long_and_the_late_claim_is_served()
    {
        var silo = NewSilo();
        await silo.InitializeAsync();
        try
        {
            var day = new DateTimeOffset(TimeProvider.System.GetUtcNow().Date, TimeSpan.Zero).AddDays(3);
            var old = await LeaveAsync(silo, RequestOf("a", day), hours: 24);
            var self = silo.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
            var crashed = SiloAddress.New(self.Endpoint, self.Generation - 1).ToParsableString();
            await silo.Open(JobShards.IdOf(old.ShardId).Value)
                .UpdateMetadataAsync(new Dictionary<string, string> { ["DurableJobsOwner"] = crashed });

            var (clock, release) = (new FakeTimeProvider(), new TaskCompletionSource());
            var local = silo.Services.GetRequiredService<LocalRaft>();
            var groups = new InterruptedJournalTests.WatchedGroups(local.Groups) { Before = HoldAsync };
            var rows = new RowFamily(FamilySettings.Journals, groups, null);
            var storage = new RaftJournalStorage("watched", rows, "json", clock, silo.Services);
            var manager = silo.Services.GetRequiredService<AdoptingJobManager>();
            var preparing = manager.Continued.PrepareAsync(storage, day);
            await Until.TrueAsync(() => preparing.IsCompleted);
            var added = await manager.ScheduleJobAsync(RequestOf("b", day), None);
            Assert.NotEqual(old.ShardId, added.ShardId);

            release.SetResult();
            await Until.TrueAsync(() => manager.Far.Cache!.ContainsKey(old.ShardId));
            Assert.True(await manager.CancelAsync(old, None));
            Assert.Equal(added.ShardId, (await manager.ScheduleJobAsync(RequestOf("c", day), None)).ShardId);

            // The listing and a read come before the removal of the crashed owner.
            async Task HoldAsync(int request, Func<Task> _)
            {
                if (request == 3)
                {
                    clock.Advance(TimeSpan.FromSeconds(10));
                    await release.Task;
                }
            }
        }
        finally
        {
            await silo.DisposeAsync();
        }
    }

    [Fact]
    [Trait("Suite", "Quick")]
    public async Task Orleans_gives_its_shards_the_names_and_properties_and_its_errors_the_text_that_are_assumed()
    {
        var silo = NewSilo();
        await silo.InitializeAsync();
        try
        {
            var day = new DateTimeOffset(TimeProvider.System.GetUtcNow().Date, TimeSpan.Zero).AddDays(3);
            var job = await JobsOf(silo).ScheduleJobAsync(RequestOf("owned", day.AddHours(1)), None);
            var id = (await silo.Services.GetRequiredService<IJournalStorageCatalog>().ListAsync().SingleAsync()).Id;
            Assert.Equal((JobShards.IdOf(job.ShardId), job.ShardId), (id, JobShards.NameOf(id.Value)));
            Assert.StartsWith(JobShards.PrefixOf(day), id.Value, StringComparison.Ordinal);

            var shard = (await silo.Open(id.Value).GetMetadataAsync(None))!;
            var own = silo.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
            Assert.Equal((own, day), (JobShards.OwnerOf(shard.Properties), JobShards.StartOf(shard)));
            Assert.True(JobShards.RunsUntil(shard.Properties, day.AddDays(1)));
            Assert.Contains(JobShards.VersionProperty, shard.Properties.Keys);
            Assert.False(JobShards.IsClosed(shard));

            var left = await LeaveAsync(silo, RequestOf("left", day.AddDays(10)), hours: 24);
            Assert.True(
                JobShards.IsClosed((await silo.Open(JobShards.IdOf(left.ShardId).Value).GetMetadataAsync(None))!)
            );
        }
        finally
        {
            await silo.DisposeAsync();
        }

        // These appear only after a hundred adoptions, or after a response timeout.
        Assert.True(HasText(typeof(DurableJob), JobShards.PoisonedProperty));
        Assert.True(HasText(typeof(Silo), JobShards.Unplaced));

        static bool HasText(Type type, string text) =>
            File.ReadAllBytes(type.Assembly.Location).AsSpan().IndexOf(Encoding.Unicode.GetBytes(text)) >= 0;
    }

    [Fact]
    public void A_job_is_never_given_up_because_of_an_outage()
    {
        var options = new DurableJobsOptions();
        JobShards.SetDefaults(options, TimeProvider.System);
        var outage = new InvalidOperationException("no activation", new RaftUnavailableException("no majority"));
        Assert.NotNull(options.ShouldRetry(new Attempt(50), outage));
        Assert.NotNull(options.ShouldRetry(new Attempt(1), new FormatException()));
        Assert.Null(options.ShouldRetry(new Attempt(5), new FormatException()));

        var unplaced = new OperationCanceledException("Message expired before placement could complete for grain a.");
        Assert.NotNull(options.ShouldRetry(new Attempt(50), unplaced));
        Assert.Null(options.ShouldRetry(new Attempt(5), new OperationCanceledException()));
    }

    private static ScheduleJobRequest RequestOf(string key, DateTimeOffset due, string name = "1") =>
        new()
        {
            Target = GrainId.Create("ledger", key),
            JobName = name,
            DueTime = due,
        };

    // What a silo does between its start and its stop.
    private static async Task<DurableJob> LeaveAsync(JournalSilo silo, ScheduleJobRequest request, int hours)
    {
        var (manager, start) = (silo.Services.GetRequiredService<JobShardManager>(), request.DueTime);
        var left = await manager.CreateShardAsync(start, start.AddHours(hours), new Dictionary<string, string>(), None);
        var job = await left.TryScheduleJobAsync(request, None);
        await manager.UnregisterShardAsync(left, None);
        return job!;
    }

    private static JournalSilo NewSilo(TimeSpan? checkInterval = null, TimeProvider? clock = null) =>
        new()
        {
            Groups = 1,
            More = silo =>
                silo.UseJsonJournalFormat(LedgerJson.Default)
                    .UseRaftDurableJobs(jobs =>
                        jobs.ShardCheckInterval = checkInterval ?? TimeSpan.FromMilliseconds(200)
                    )
                    .Services.AddKeyedSingleton(DurableJobTimeProviderNames.DurableJobs, clock ?? TimeProvider.System),
        };

    private static ILocalDurableJobManager JobsOf(JournalSilo silo) =>
        silo.Services.GetRequiredService<ILocalDurableJobManager>();

    private sealed class LaterDates : TimeProvider
    {
        public int Days { get; set; }

        public override DateTimeOffset GetUtcNow() => base.GetUtcNow().AddDays(Days);
    }

    private sealed record Attempt(int DequeueCount) : IJobRunContext
    {
        public DurableJob Job => throw new NotSupportedException();

        public string RunId => "run";
    }
}
