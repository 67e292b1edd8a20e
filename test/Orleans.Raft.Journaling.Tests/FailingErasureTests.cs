using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Rows;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>An erasure whose attempts fail. It waits for the time after which that is reported.</summary>
[Trait("Suite", "Nightly")]
public sealed class FailingErasureTests
{
    [Fact]
    public async Task An_erasure_that_keeps_failing_is_reported_with_its_cause_until_it_completes()
    {
        var list = new FailingList();
        var silo = new JournalSilo
        {
            Groups = 1,
            More = builder =>
                builder
                    .AddRaftGrainStorage("Default", static options => options.Groups = 1)
                    .Services.AddSingleton<IJournalList>(list),
        };
        await silo.InitializeAsync();
        try
        {
            var erasing = silo
                .Services.GetRequiredService<IRaftErasures>()
                .EraseAsync(RaftErasure.OfKeyPrefix("alice"));
            await Until.TrueAsync(() => Find().Any());
            Assert.Contains("The journals are away.", Assert.Single(Find()).Message, StringComparison.Ordinal);

            list.IsAway = false;
            await erasing.WaitAsync(Until.Limit);
            Assert.Empty(Find());
        }
        finally
        {
            await silo.DisposeAsync();
        }

        IEnumerable<Finding> Find() =>
            silo
                .Services.GetServices<IHealthFindings>()
                .SelectMany(static feature => feature.Find())
                .Where(static finding => finding.Message.StartsWith("The erasure", StringComparison.Ordinal));
    }

    private sealed class FailingList : IJournalList
    {
        public bool IsAway { get; set; } = true;

        public string Name => "failing";

        public IAsyncEnumerable<JournalSummary> SummarizeAsync(
            string? prefix,
            string? first,
            CancellationToken cancellationToken
        ) => AsyncEnumerable.Empty<JournalSummary>();

        public IAsyncEnumerable<GrainItem> ReadItemsAsync(CancellationToken cancellationToken) =>
            AsyncEnumerable.Empty<GrainItem>();

        public Task RemoveLeftoversAsync(Func<GrainId, bool> isErased, CancellationToken cancellationToken) =>
            IsAway ? throw new RaftUnavailableException("The journals are away.") : Task.CompletedTask;

        public Task<(List<GrainId> Journals, List<GrainItem> Jobs)> EraseRestoredAsync(
            Func<GrainId, bool> isErased,
            Func<RaftGroupId, bool> isRestored,
            CancellationToken cancellationToken
        ) => throw new NotSupportedException();

        public Task<bool> TryDeleteAllAsync(CancellationToken cancellationToken) => Task.FromResult(true);
    }
}
