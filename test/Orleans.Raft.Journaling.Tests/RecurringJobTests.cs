using Orleans.Hosting;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>The example of docs/journals.md#a-recurring-job.</summary>
public sealed class RecurringJobTests
{
    [Fact]
    public void The_page_shows_the_code_that_is_tested()
    {
        var code = File.ReadAllText($"{Programs.Repository}/test/Orleans.Raft.Journaling.Tests/SubscriptionGrain.cs");

        // The page's grains use the default provider, and the tests' silos name theirs.
        code = code.Replace(", \"raft\")]", ")]", StringComparison.Ordinal);
        Assert.Contains(
            code[code.IndexOf("public", StringComparison.Ordinal)..],
            File.ReadAllText($"{Programs.Repository}/docs/journals.md"),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_series_that_is_started_twice_bills_each_period_once()
    {
        await using var test = await RaftTestCluster.StartAsync(1, static silo =>
            silo.AddRaftGrainStorage("raft", static options => options.Groups = 1)
                .AddRaftJournalStorage(static journals => journals.Groups = 1)
                .UseRaftDurableJobs()
        );
        var grain = test.Client.GetGrain<ISubscriptionGrain>("a");
        var first = TimeProvider.System.GetUtcNow().AddDays(-70);
        await Task.WhenAll(grain.StartAsync(first), grain.StartAsync(first));

        var stored = await Until.AsyncTrue(
            () => test.ReadStateAsync<Subscription>(grain),
            found => found?.NextDue == first.AddDays(90)
        );
        Assert.Equal(3, stored!.BilledPeriods);
    }
}
