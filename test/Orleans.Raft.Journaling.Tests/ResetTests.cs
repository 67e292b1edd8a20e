using Microsoft.Extensions.DependencyInjection;
using Orleans.DurableJobs;
using Orleans.Hosting;
using Orleans.Journaling;
using Orleans.Journaling.Json;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>Journals and jobs in the test cluster for applications.</summary>
public sealed class ResetTests
{
    [Fact]
    public async Task A_reset_deletes_the_journals_of_grains_and_cancels_their_jobs()
    {
        await using var test = await RaftTestCluster.StartAsync(1, static silo =>
            silo.AddRaftJournalStorage(static journals => journals.Groups = 2)
                .UseJsonJournalFormat(LedgerJson.Default)
                .UseRaftDurableJobs()
        );
        var ledger = test.Client.GetGrain<ILedgerGrain>("a");
        await ledger.AddAsync(1);
        await test.ResetAsync();
        Assert.Empty(await test.Services.GetRequiredService<IJournalStorageCatalog>().ListAsync().ToListAsync());
        await ledger.AddAsync(2);
        await test.DeactivateAsync(ledger);
        Assert.Equal("2;2;2", await ledger.DescribeAsync());

        var jobs = test.Services.GetRequiredService<ILocalDurableJobManager>();
        var pending = await jobs.ScheduleJobAsync(JobOf(ledger, "3", TimeSpan.FromDays(1)), CancellationToken.None);
        await test.ResetAsync();
        Assert.False(await jobs.CancelAsync(pending, CancellationToken.None));

        // Jobs still run, and one that has run does not disturb the next reset.
        foreach (var name in new[] { "4", "5" })
        {
            await jobs.ScheduleJobAsync(JobOf(ledger, name, TimeSpan.Zero), CancellationToken.None);
            await Until.AsyncTrue(ledger.DescribeAsync, found => found == $"{name};{name};{name}");
            await test.ResetAsync();
        }

        var scheduled = true;
        await test.ReplayAsync(
            "scheduling/a job 1: Unavailable",
            async () => scheduled = await test.Client.GetGrain<ISchedulingGrain>("a").TryScheduleAsync(),
            () => Task.Run(() => Assert.False(scheduled))
        );
    }

    [Fact]
    public async Task A_reset_refuses_jobs_that_it_cannot_cancel()
    {
        await using var test = await RaftTestCluster.StartAsync(1, static silo =>
            silo.AddRaftJournalStorage(static journals => journals.Groups = 1).UseJournaledDurableJobs()
        );
        var request = JobOf(test.Client.GetGrain<ILedgerGrain>("a"), "1", TimeSpan.FromDays(1));
        await test
            .Services.GetRequiredService<ILocalDurableJobManager>()
            .ScheduleJobAsync(request, CancellationToken.None);
        var refusal = await Assert.ThrowsAsync<NotSupportedException>(() => test.ResetAsync());
        Assert.Contains("UseRaftDurableJobs", refusal.Message, StringComparison.Ordinal);
    }

    private static ScheduleJobRequest JobOf(ILedgerGrain ledger, string name, TimeSpan delay) =>
        new()
        {
            Target = ledger.GetGrainId(),
            JobName = name,
            DueTime = TimeProvider.System.GetUtcNow() + delay,
        };
}

public interface ISchedulingGrain : IGrainWithStringKey
{
    Task<bool> TryScheduleAsync();
}

public sealed class SchedulingGrain(ILocalDurableJobManager jobs) : Grain, ISchedulingGrain
{
    public async Task<bool> TryScheduleAsync()
    {
        var request = new ScheduleJobRequest
        {
            Target = this.GetGrainId(),
            JobName = "later",
            DueTime = TimeProvider.System.GetUtcNow().AddDays(1),
        };
        return (await Task.WhenAny(jobs.ScheduleJobAsync(request, CancellationToken.None))).Exception is null;
    }
}
