using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.DurableJobs;
using Orleans.Hosting;
using Orleans.Journaling;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Xunit;
using static Orleans.Raft.Journaling.Tests.JournalSilo;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>Journals in backups, in the tool, in the health checks and in the sample.</summary>
public sealed class OperatingTests : IAsyncLifetime
{
    private static readonly CancellationToken None = CancellationToken.None;

    private readonly List<JournalSilo> _silos = [];

    [Fact]
    public async Task A_backup_brings_journals_and_their_properties_into_a_cluster_with_other_groups()
    {
        using var folder = new TemporaryDirectory();
        var (sink, large) = (new RaftBackupDirectory(folder.Path), new string('x', 3 * JournalParts.MaxBytes));
        var (source, target) = (await StartAsync(groups: 4), await StartAsync(groups: 3));
        for (var number = 0; number < 20; number++)
        {
            var journal = source.Open($"j{number}");
            await journal.CreateIfNotExistsAsync(new Dictionary<string, string> { ["n"] = $"{number}" });
            await journal.ReplaceAsync(Bytes(number == 0 ? large : "a"), None);
            await journal.AppendAsync(Bytes($"{number}"), None);
        }

        await source.Services.GetRequiredService<IRaftBackups>().CreateAsync("b", sink);
        var backups = target.Services.GetRequiredService<IRaftBackups>();
        await backups.RestoreAsync("b", sink);
        for (var number = 0; number < 20; number++)
        {
            var journal = target.Open($"j{number}");
            Assert.Equal($"{number}", (await ReadAsync(journal)).Metadata!.Properties["n"]);
            await journal.AppendAsync(Bytes("!"), None);
            Assert.Equal($"{(number == 0 ? large : "a")}{number}!", await target.TextOfAsync($"j{number}"));
        }

        var error = await Assert.ThrowsAsync<RaftException>(() => backups.RestoreAsync("b", sink));
        Assert.Contains("empty cluster", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Verdict", "Safety")]
    public async Task Emptied_groups_refuse_their_journals_and_reminders_until_just_these_are_restored()
    {
        using var folder = new TemporaryDirectory();
        var (sink, large) = (new RaftBackupDirectory(folder.Path), new string('x', 2 * JournalParts.MaxBytes));
        var (source, target) = (await StartAsync(2, AddReminders), await StartAsync(2, AddReminders));
        var ids = Enumerable.Range(0, 12).Select(static number => $"j{number}").ToArray();
        foreach (var id in ids)
        {
            await source.Open(id).ReplaceAsync(Bytes(large), None);
            await TableOf(source)
                .UpsertRow(
                    new()
                    {
                        GrainId = GrainId.Create("clock", id),
                        ReminderName = "ring",
                        StartAt = DateTime.UtcNow.AddDays(1),
                        Period = TimeSpan.FromDays(1),
                    }
                );
        }

        await source.Services.GetRequiredService<IRaftBackups>().CreateAsync("b", sink);
        Assert.All(await ReadAllAsync(), static found => Assert.False(found));
        var raft = target.Services.GetRequiredService<LocalRaft>().Opened;
        CatalogStep[] steps =
        [
            new CatalogStep.SetEmptied(new(FamilySettings.Journals, 1), true),
            new CatalogStep.SetEmptied(new(FamilySettings.Reminders, 1), true),
        ];
        await raft.Control.ChangeAsync<bool>(
            _ => new(new CatalogPlan<bool>(true, [.. steps])),
            Deadline.After(TimeSpan.FromMinutes(1), TimeProvider.System),
            "The catalog keeps changing.",
            None
        );
        await Until.TrueAsync(() => EmptiedGroups.Of(raft.Catalog.Current!).Length == 2, "the groups are emptied");

        var before = await ReadAllAsync();
        Assert.All(before.Chunk(ids.Length), static kind => Assert.Equal([null, false], kind.Distinct().Order()));
        await target.Services.GetRequiredService<IRaftBackups>().RestoreAsync("b", sink);
        Assert.Equal(before.Select(static found => (bool?)(found is null)), await ReadAllAsync());

        static void AddReminders(ISiloBuilder orleans) =>
            orleans.UseRaftReminderService(static (RaftReminderOptions reminders) => reminders.Groups = 2);

        static IReminderTable TableOf(JournalSilo silo) => silo.Services.GetRequiredService<IReminderTable>();

        // Whether the target has each journal, and then each reminder; null where it refuses to tell.
        Task<bool?[]> ReadAllAsync() =>
            Task.WhenAll([
                .. ids.Select(id => AskAsync(async () => await target.TextOfAsync(id) == large)),
                .. ids.Select(id =>
                    AskAsync(async () => await TableOf(target).ReadRow(GrainId.Create("clock", id), "ring") is not null)
                ),
            ]);

        static async Task<bool?> AskAsync(Func<Task<bool>> read)
        {
            try
            {
                return await read();
            }
            catch (RaftUnavailableException error)
                when (error.Message.Contains("has lost its data", StringComparison.Ordinal))
            {
                return null;
            }
        }
    }

    [Fact]
    [Trait("Verdict", "Safety")]
    public async Task Journals_keep_their_content_their_writers_and_their_place_in_listings_while_groups_split()
    {
        var (silo, large) = (await StartAsync(groups: 1), new string('x', 3 * JournalParts.MaxBytes));
        var ids = Enumerable.Range(0, 30).Select(static number => $"j{number:d2}").ToArray();
        var journals = Array.ConvertAll(ids, silo.Open);
        await Task.WhenAll(journals.Select(journal => journal.ReplaceAsync(Bytes(large), None).AsTask()));
        var management = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);
        var (list, appended) = (silo.Services.GetRequiredService<IJournalList>(), "");
        Assert.Equal(1, await management.SplitGroupAsync(FamilySettings.Journals, 0));
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        while ((await management.GetEventsAsync()).Count(static step => step.Kind is RaftPlanStepKind.Split) < 2)
        {
            await Task.WhenAll(journals.Select(journal => journal.AppendAsync(Bytes("a"), limit.Token).AsTask()));
            appended += "a";
            Assert.Equal(ids, await list.SummarizeAsync(null, null, None).Select(static one => one.Id).ToArrayAsync());
        }

        foreach (var (id, journal) in ids.Zip(journals))
        {
            await journal.AppendAsync(Bytes("!"), None);
            Assert.Equal($"{large}{appended}!", await silo.TextOfAsync(id));
        }

        using var folder = new TemporaryDirectory();
        var (sink, target) = (new RaftBackupDirectory(folder.Path), await StartAsync(groups: 3));
        await silo.Services.GetRequiredService<IRaftBackups>().CreateAsync("b", sink);
        await target.Services.GetRequiredService<IRaftBackups>().RestoreAsync("b", sink);
        Assert.All(await Task.WhenAll(ids.Select(target.TextOfAsync)), text =>
            Assert.Equal($"{large}{appended}!", text)
        );
    }

    [Fact]
    public async Task The_tool_lists_the_journals_of_each_storage()
    {
        var url = $"http://127.0.0.1:{LoopbackPorts.Take(1)[0]}/admin";
        var silo = await StartAsync(2, orleans =>
            orleans.AddRaftJournalStorage("other", other => other.Groups = 1).AddRaftAdmin(admin => admin.Url = url)
        );
        foreach (var some in Enumerable.Range(0, 1200).Chunk(600))
        {
            await Task.WhenAll(some.Select(n => silo.Open($"j/{n:d4}").AppendAsync(Bytes("abc"), None).AsTask()));
        }

        var other = silo.Services.GetRequiredKeyedService<IJournalStorageProvider>("other");
        await other.CreateStorage(new JournalId("\u001b[2Jelse")).CreateIfNotExistsAsync();

        var json = JsonNode.Parse(
            await Child.RunAsync(Programs.Tool, "journal", "list", "--limit", "0", "--json", "--url", url)
        );
        Assert.Equal(
            Enumerable.Range(0, 1200).Select(static n => $"j/{n:d4} 3 json"),
            json!["journals"]!.AsArray().Select(static one => $"{one!["id"]} {one["bytes"]} {one["format"]}")
        );
        var meter = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IMeterGrain>(42).GetGrainId();
        await other.CreateStorage(JournalId.FromGrainId(meter)).CreateIfNotExistsAsync();
        Assert.Matches(
            @"key +id .* format\s+42 +meter/2A [^\n]*\s*$",
            await Child.RunAsync(
                Programs.Tool,
                "journal",
                "list",
                "--storage",
                "other",
                "--program-key",
                "42",
                "--url",
                url
            )
        );
        var text = await Child.RunAsync(Programs.Tool, "journal", "list", "--storage", "other", "--url", url);
        Assert.Contains("[2Jelse", text, StringComparison.Ordinal);
        Assert.DoesNotContain('\u001b', text);
    }

    [Fact]
    [Trait("Remedy", "jobs-orphaned: journal drop-jobs")]
    public async Task The_jobs_of_a_removed_class_are_reported_and_cancelled_by_the_remedy()
    {
        var url = $"http://127.0.0.1:{LoopbackPorts.Take(1)[0]}/admin";
        var silo = await StartAsync(1, orleans => orleans.UseRaftDurableJobs().AddRaftAdmin(admin => admin.Url = url));
        var jobs = silo.Services.GetRequiredService<ILocalDurableJobManager>();
        var due = TimeProvider.System.GetUtcNow().AddDays(3);
        var kept = await ScheduleAsync("meter");

        // So many that the journal is replaced by a snapshot, and has appends after that.
        for (var number = 0; number < 1100; number++)
        {
            await ScheduleAsync("trial");
        }

        Assert.True(await jobs.CancelAsync(await ScheduleAsync("trial"), None));
        var shard = await silo
            .Services.GetRequiredService<IJournalList>()
            .SummarizeAsync(null, null, None)
            .SingleAsync();
        Assert.InRange(shard.Appends, 1, 999);

        var monitor = silo.Services.GetRequiredService<OrphanMonitor>();
        silo.Services.GetRequiredService<GrainClasses>().Grace = TimeSpan.FromTicks(1);
        await Until.TrueAsync(() => monitor.Find().Any(), "the jobs are reported");
        var finding = Assert.Single(monitor.Find());
        Assert.EndsWith("trial, which still has 1100 durable jobs.", finding.Message, StringComparison.Ordinal);
        var output = await Child.RunAsync(Programs.Tool, [.. finding.Command!.Split(' ')[1..], "--yes", "--url", url]);
        Assert.Contains("Deleted 1100 durable jobs", output, StringComparison.Ordinal);
        Assert.Empty(monitor.Find());
        Assert.Single(await silo.Services.GetRequiredService<IOrphanSource>().ReadAsync(None).ToListAsync());
        Assert.True(await jobs.CancelAsync(kept, None));

        Task<DurableJob> ScheduleAsync(string type) =>
            jobs.ScheduleJobAsync(
                new()
                {
                    Target = GrainId.Create(type, "1"),
                    JobName = "end",
                    DueTime = due,
                },
                None
            );
    }

    [Fact]
    public async Task The_health_check_reports_jobs_that_Orleans_has_given_up()
    {
        var silo = await StartAsync(1, orleans =>
            orleans.UseRaftDurableJobs().Services.AddHealthChecks().AddRaftDurableJobs()
        );
        var services = silo.Services;
        Assert.Equal(
            30,
            services.GetRequiredService<IOptions<DurableJobsOptions>>().Value.ShardCheckInterval.TotalSeconds
        );
        var request = new ScheduleJobRequest
        {
            Target = GrainId.Create("ledger", "a"),
            JobName = "1",
            DueTime = TimeProvider.System.GetUtcNow().AddDays(1),
        };
        await services.GetRequiredService<ILocalDurableJobManager>().ScheduleJobAsync(request, None);
        Assert.Equal(HealthStatus.Healthy, await CheckAsync());

        var entry = await services.GetRequiredService<IJournalStorageCatalog>().ListAsync().SingleAsync();
        await silo.Open(entry.Id.Value)
            .UpdateMetadataAsync(new Dictionary<string, string> { ["DurableJobsPoisoned"] = "True" });
        Assert.Equal(HealthStatus.Degraded, await CheckAsync());

        async Task<HealthStatus> CheckAsync() =>
            (
                await services.GetRequiredService<HealthCheckService>().CheckHealthAsync(one => one.Name == "raft-jobs")
            ).Status;
    }

    [Fact]
    public async Task An_option_out_of_range_fails_the_start_and_is_named()
    {
        var error = await Assert.ThrowsAsync<OrleansConfigurationException>(
            new JournalSilo { Groups = 0 }.InitializeAsync
        );
        Assert.Contains($"{nameof(RaftJournalOptions)}: Groups is 0", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task The_sample_finishes_the_order_that_its_last_run_left()
    {
        using var folder = new TemporaryDirectory();
        var port = $"{LoopbackPorts.TakeAt([0, 1, 2, 100, 101, 102, 200, 201, 202])}";
        var first = await Child.RunAsync(Programs.Sample("Journals"), folder.Path, port);
        Assert.Contains("At the end: 1 is ready, 2 is baking.", first, StringComparison.Ordinal);
        var second = await Child.RunAsync(Programs.Sample("Journals"), folder.Path, port);
        Assert.Contains("At the end: 1 is ready, 2 is ready, 3 is ready, 4 is", second, StringComparison.Ordinal);
    }

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => Task.WhenAll(_silos.Select(static silo => silo.DisposeAsync()));

    private async Task<JournalSilo> StartAsync(int groups, Action<ISiloBuilder>? more = null)
    {
        var silo = new JournalSilo { Groups = groups, More = more };
        await silo.InitializeAsync();
        _silos.Add(silo);
        return silo;
    }
}

public interface IMeterGrain : IGrainWithIntegerKey;

public sealed class MeterGrain : Grain, IMeterGrain;
