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
    public async Task A_reset_deletes_the_journals_of_grains_and_refuses_once_a_job_was_scheduled()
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

        var request = new ScheduleJobRequest
        {
            Target = ledger.GetGrainId(),
            JobName = "3",
            DueTime = TimeProvider.System.GetUtcNow().AddDays(1),
        };
        await test
            .Services.GetRequiredService<ILocalDurableJobManager>()
            .ScheduleJobAsync(request, CancellationToken.None);
        var refusal = await Assert.ThrowsAsync<NotSupportedException>(() => test.ResetAsync());
        Assert.Contains("durable jobs", refusal.Message, StringComparison.Ordinal);
    }
}
