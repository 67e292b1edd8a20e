using Microsoft.Extensions.DependencyInjection;
using Orleans.DurableJobs;
using Orleans.Hosting;
using Orleans.Journaling;
using Orleans.Journaling.Json;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Erasure;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>What an erasure leaves in a storage of journals, and how its calls end.</summary>
[Trait("Verdict", "Safety")]
public sealed class ErasedJournalTests(ErasedJournalTests.Shared shared) : IClassFixture<ErasedJournalTests.Shared>
{
    private static readonly CancellationToken None = CancellationToken.None;

    private JournalSilo Silo => shared.Silo;

    private IRaftErasures Erasures => Silo.Services.GetRequiredService<IRaftErasures>();

    private ILocalDurableJobManager Jobs => Silo.Services.GetRequiredService<ILocalDurableJobManager>();

    [Fact]
    public async Task Ended_jobs_lose_their_content_and_their_shard_keeps_working()
    {
        // The first one spans two parts.
        var canceled = await ScheduleAsync("alice", $"secret {new string('é', JournalParts.MaxBytes / 4)} secret");
        await ScheduleAsync("alice", "secret");
        var other = await ScheduleAsync("eve", "kept");
        Assert.True(await Jobs.CancelAsync(canceled, None));

        var receipt = await Erasures.EraseAsync(RaftErasure.OfKeyPrefix("alice")).WaitAsync(Until.Limit);

        Assert.Equal(new RaftErasedItems("jobs", "ledger", 1), Assert.Single(receipt.Deleted));
        var text = await Silo.TextOfAsync(JobShards.IdOf(other.ShardId).Value);
        Assert.DoesNotContain("secret", text, StringComparison.Ordinal);
        Assert.Equal(
            "kept",
            Assert.Single(JobOrphans.Replay(System.Text.Encoding.UTF8.GetBytes(text))).Metadata!["to"]
        );
        Assert.True(await Jobs.CancelAsync(other, None));
    }

    [Fact]
    public async Task The_parts_of_a_deleted_journal_do_not_wait_for_the_sweep()
    {
        const string Id = "ledger/bob";
        var journal = Silo.Open(Id);
        for (var runs = 0; runs < 3; runs++)
        {
            await journal.AppendAsync(JournalSilo.Bytes(new string('x', JournalParts.MaxBytes + 1)), None);
        }

        await journal.DeleteAsync(None);
        await Silo.Services.GetRequiredService<IJournalList>().RemoveLeftoversAsync(static _ => false, None);
        Assert.Equal(0, await Silo.CountPartsAsync(Id));
    }

    [Fact]
    public async Task The_parts_of_deleted_journals_are_removed_from_all_groups_while_those_split()
    {
        string[] ids = [.. Enumerable.Range(0, 12).Select(static number => $"ledger/split-{number}")];
        foreach (var journal in ids.Select(Silo.Open))
        {
            for (var runs = 0; runs < 3; runs++)
            {
                await journal.AppendAsync(JournalSilo.Bytes(new string('x', JournalParts.MaxBytes + 1)), None);
            }

            await journal.DeleteAsync(None);
        }

        var management = Silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);
        var splitting = management.SplitGroupAsync(FamilySettings.Journals, 0);
        do
        {
            await Silo.Services.GetRequiredService<IJournalList>().RemoveLeftoversAsync(static _ => false, None);
        } while (!splitting.IsCompleted);

        await splitting;
        Assert.All(await Task.WhenAll(ids.Select(Silo.CountPartsAsync)), static parts => Assert.Equal(0, parts));
    }

    [Fact]
    public async Task A_canceled_call_ends_its_wait_and_not_the_erasure()
    {
        await Silo.Open("ledger/carol").AppendAsync(JournalSilo.Bytes("secret"), None);
        var erasure = RaftErasure.OfKeyPrefix("carol");
        await Assert.ThrowsAsync<ArgumentException>(() =>
            Erasures.EraseAsync(erasure.WithStream("none", StreamId.Create("mail", "carol")))
        );
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Erasures.FindAsync(erasure, new(canceled: true)));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            Erasures.EraseAsync(erasure, new CancellationToken(canceled: true))
        );
        Assert.Single(await Erasures.FindAsync(erasure));

        using var stop = new CancellationTokenSource();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            Erasures.EraseAsync(erasure, new Canceling(stop), stop.Token)
        );
        await Until.AsyncTrue(() => Erasures.FindAsync(erasure), static found => found is []);
    }

    [Fact]
    public async Task A_silo_that_misses_an_answer_is_asked_again()
    {
        var peers = Silo.Services.GetRequiredService<ErasurePeers>();
        var requests = 0;
        Silo.Services.GetRequiredService<IFeatureHost>()
            .Peers.Answer(PeerRequest.QuestionOneofCase.Erasure, async request =>
                Interlocked.Increment(ref requests) == 1
                    ? throw new TimeoutException()
                    : new PeerAnswer { Erasure = await peers.AnswerAsync(request.Erasure, None) }
            );

        var missed = await Assert.ThrowsAsync<RaftUnavailableException>(() => peers.RunAsync(["s1"], CatchUp(), None));
        Assert.EndsWith("It is asked again.", missed.Message, StringComparison.Ordinal);
        await peers.RunAsync(["s1"], CatchUp(), None);

        static ErasureRequest CatchUp() => new() { Step = ErasureRequest.Types.Step.CatchUp };
    }

    [Fact]
    public void The_tasks_of_an_erasure_can_share_the_lookup_of_grain_classes()
    {
        var keys = new GrainKeys(Silo.Services);
        Parallel.For(0, 20_000, new() { MaxDegreeOfParallelism = 16 }, number =>
            Assert.Equal((null, typeof(LedgerGrain)), (keys.ClassOf($"none-{number}"), keys.ClassOf("ledger")))
        );
    }

    private Task<DurableJob> ScheduleAsync(string key, string text) =>
        Jobs.ScheduleJobAsync(
            new()
            {
                Target = GrainId.Create("ledger", key),
                JobName = text[..4] is "kept" ? text : "secret",
                Metadata = new Dictionary<string, string> { ["to"] = text },
                DueTime = new(2100, 1, 1, 0, 0, 0, TimeSpan.Zero),
            },
            None
        );

    public sealed class Shared : IAsyncLifetime
    {
        public JournalSilo Silo { get; } =
            new()
            {
                Groups = 3,
                More = static silo =>
                    silo.AddRaftGrainStorage("Default", static options => options.Groups = 2)
                        .UseJsonJournalFormat(LedgerJson.Default)
                        .UseRaftDurableJobs(),
            };

        public Task InitializeAsync() => Silo.InitializeAsync();

        public Task DisposeAsync() => Silo.DisposeAsync();
    }

    private sealed class Canceling(CancellationTokenSource stop) : IProgress<string>
    {
        public void Report(string value) => stop.Cancel();
    }
}
