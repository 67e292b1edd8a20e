using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Raft.Admin;
using Orleans.Raft.Tool;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>The console's conclusions, and its jobs, without silos.</summary>
[Trait("Suite", "Quick")]
[Trait("Pace", "Light")]
public sealed class JudgementTests
{
    // A letter for each replica: leader, follower, down, new learner, or a follower that is leaving (x).
    [Theory]
    [InlineData("lff", false, "Healthy")]
    [InlineData("lff", true, "Healthy")]
    [InlineData("lfd", false, "UnderReplicated")]
    [InlineData("ldd", true, "Unavailable")]
    [InlineData("fff", false, "Electing")]
    [InlineData("lfxn", false, "Moving")]
    [InlineData("lfffd", false, "UnderReplicated")]
    [InlineData("l", false, "Healthy")]
    public void A_group_is_judged_by_its_working_copies(string roles, bool lacksMajority, string health)
    {
        var replicas = roles.Select(
            (letter, i) => new RaftReplicaStatus($"s{i}", i, RoleOf(letter), "", 0, 0, 0, letter != 'd')
        );
        var status = new RaftGroupStatus("g", 0, roles[0] == 'l' ? "s0" : null, 1, 0, 0, [.. replicas]);
        var group = GroupView.Of(status, [roles.IndexOf('x', StringComparison.Ordinal)], lacksMajority);
        Assert.Equal(health, $"{group.Health}");
        var input = new HealthInput(ClusterReader.WithGroups(ReplicaFindings.None, [group]), []);
        Assert.Equal(health is "Healthy" or "Moving", Diagnosis.Of(input) is []);
    }

    [Fact]
    public void A_dead_silo_is_a_problem_only_while_it_has_replicas_or_a_vote()
    {
        var dead = new SiloView("s1", SiloState.Dead, null, 0, 0, "");
        Assert.Empty(Judge(dead));
        Assert.Single(Judge(dead with { Replicas = 1 }));
        Assert.Single(Judge(dead with { IsVoter = true }));

        static Finding[] Judge(SiloView silo) =>
            Diagnosis.Of(new(ReplicaFindings.None with { Voters = new() { HasLeader = true } }, [silo.Judged]));
    }

    [Fact]
    public void No_recovery_is_advised_while_the_silos_that_the_catalog_lacks_are_starting()
    {
        var copies = ReplicaFindings.None with
        {
            Voters = new() { HasLeader = true },
            WithoutMajority = [CatalogGroups.MetaId],
            CatalogCopies = [("s1", true), ("s2", false), ("s3", false)],
            Answering = ["s1"],
        };
        var starting = new SiloHealthInput("s2", SiloState.Joining) { IsConnected = true };

        Assert.Equal("silo-starting", KindOf(copies, starting));
        Assert.StartsWith("catalog-", KindOf(copies, starting with { IsConnected = false }), StringComparison.Ordinal);
        Assert.StartsWith(
            "catalog-",
            KindOf(copies with { Answering = ["s1", "s2"] }, starting),
            StringComparison.Ordinal
        );

        static string? KindOf(ReplicaFindings copies, SiloHealthInput silo) =>
            Diagnosis.Of(new(copies, [silo]))[0].Kind;
    }

    [Fact]
    public void A_silo_that_is_being_drained_is_not_advised_to_be_added()
    {
        var copies = ReplicaFindings.None with { NonHolders = ["s4"], Answering = ["s4"] };
        Assert.Contains("silo add s4", RemedyFor(copies), StringComparison.Ordinal);
        Assert.DoesNotContain("silo add", RemedyFor(copies with { Draining = ["s4"] }), StringComparison.Ordinal);
        Assert.Contains("autopilot plan", RemedyFor(copies with { Draining = ["s4"] }), StringComparison.Ordinal);

        static string RemedyFor(ReplicaFindings copies) => Assert.Single(Diagnosis.Of(new(copies, []))).Remedy;
    }

    [Fact]
    public void Replicas_pass_a_comparison_only_if_all_answer_and_agree()
    {
        Assert.Null(Compare("a", "a", "a"));
        Assert.Equal("The replicas differ: s0 and s2 versus s1.", Compare("a", "b", "a"));
        Assert.NotNull(Compare("a", "a", null));

        static string? Compare(params string?[] sums) =>
            Comparison.Of(new("g", 0), [.. sums.Select((sum, i) => new RaftChecksum($"s{i}", i, 1, sum, ""))]).Problem;
    }

    [Fact]
    public void Percentiles_are_those_of_all_silos_together_including_one_that_has_stopped()
    {
        var (busy, slow) = (new LatencyBuckets(), new LatencyBuckets());
        Enumerable.Range(0, 980).ToList().ForEach(_ => busy.Add(2));
        Enumerable.Range(0, 20).ToList().ForEach(_ => slow.Add(300));
        var (history, now) = (new ClusterHistory(), DateTimeOffset.UnixEpoch);
        history.Update(new() { ["stopped"] = [Sample(busy)] }, now);
        var point = Assert.Single(history.Update(new() { ["running"] = [Sample(slow)] }, now));
        Assert.Empty(history.Update([], now.AddHours(2)));
        Assert.Equal(100, point.WritesPerSecond);
        Assert.InRange(point.WriteP50!.Value, 2 / 1.42, 2 * 1.42);
        Assert.InRange(point.WriteP99!.Value, 300 / 1.42, 300 * 1.42);
        Assert.Null(point.ReadP99);

        static SiloSample Sample(LatencyBuckets writes) =>
            new(10, 10, writes.Take(), [], 0, new SiloGaugeValues(0, 0, 0));
    }

    [Fact]
    public async Task Jobs_are_bounded_and_end_when_cancelled()
    {
        var board = new JobRunner(
            "s1",
            TimeSpan.FromHours(1),
            TimeProvider.System,
            NullLogger.Instance,
            CancellationToken.None
        );
        var jobs = Enumerable
            .Range(0, JobRunner.MaxRunning)
            .Select(_ =>
                board.Start("wait", "Wait", "test", job => job.WaitAsync(() => Task.FromResult((1, "Waiting."))))
            )
            .ToList();
        Assert.Equal(429, Assert.Throws<AdminException>(board.RequireRoom).Status);
        jobs.ForEach(job => job.Cancel());
        await Until.AsyncTrue(
            () => Task.FromResult(board.List()),
            all => all.All(job => job.State == JobState.Cancelled)
        );

        for (var i = 0; i < JobRunner.MaxKept; i++)
        {
            board.Start("fail", "Fail", "test", _ => throw new InvalidOperationException("Broken."));
        }

        await Until.AsyncTrue(
            () => Task.FromResult(board.List()),
            all => all.All(job => job is { State: JobState.Failed, Message: "Broken." })
        );
        Assert.Equal(JobRunner.MaxKept, board.List().Length);
    }

    [Fact]
    public async Task A_change_that_may_have_happened_is_not_reported_as_failed()
    {
        var cause = new RaftUnavailableException("No leader.");
        Assert.Equal("failed", AdminProblem.Of(cause, isChange: true).Outcome);
        Assert.Equal(
            new AdminProblem(503, "Half is done. The cause: No leader.", "unknown"),
            AdminProblem.Of(new PartialChangeException("Half is done.", cause), isChange: true)
        );

        var hour = TimeSpan.FromHours(1);
        var board = new JobRunner("s1", hour, TimeProvider.System, NullLogger.Instance, CancellationToken.None);
        var job = board.Start("move", "Move", "test", _ => throw new OutcomeUnknownException("No answer."));
        await Until.AsyncTrue(() => Task.FromResult(job.View), view => view.State != JobState.Running);
        Assert.Equal(JobState.Unknown, job.View.State);
    }

    [Fact]
    public void Only_a_live_silo_can_take_a_vote()
    {
        var live = new SiloView("s4", SiloState.Live, null, 0, 0, "");
        VoterRoutes.RequireSuccessor(live, []);
        var dead = live with { State = SiloState.Dead };
        Assert.Equal(409, Assert.Throws<AdminException>(() => VoterRoutes.RequireSuccessor(dead, [])).Status);
    }

    [Fact]
    public void The_forecast_of_a_drain_does_not_warn_of_a_replica_that_is_leaving_already()
    {
        var silo = new SiloView("s1", SiloState.Live, null, 0, 1, "");
        SiloBinding[] founders = [Founder(1), Founder(2)];
        var before = new MetaMachine(new Genesis(Guid.NewGuid(), [.. founders])).Catalog;
        var after = before;
        Assert.Null(CatalogMoves.TryMove(ref after, new PlacementChange(CatalogGroups.MetaId, [], ["s1"])));
        Assert.Equal(
            "s1 has 1 replica. Warning: 1 replica will be deleted, and no silo gets a copy instead. "
                + "1 group will have a single copy, on s2.",
            new SiloForecast(before, after, [silo]).DescribeDrain(silo)
        );
        Assert.Equal(
            "s1 has 1 replica. It is already giving up 1 replica.",
            new SiloForecast(after, after, [silo]).DescribeDrain(silo)
        );

        static SiloBinding Founder(int number) => new(new(number), $"s{number}", Guid.NewGuid(), 0, default);
    }

    [Fact]
    public void Silos_that_start_are_waited_for_before_any_recovery_or_check_of_the_network()
    {
        var groups = new GroupCounts(3, 0, 0, 0, 0, Unavailable: 3);
        Finding[] starts = [Diagnosis.OfStart("s2"), Diagnosis.OfStart("s3")];
        var starting = Headline.Of(
            [Outage(Remedies.CatalogLost("/data")), .. starts],
            groups,
            Silos(SiloState.Joining)
        );
        Assert.Equal(
            "Reads and writes fail in 3 of 3 groups without s2, s3. Those silos are starting.",
            starting!.Effect
        );

        var silent = Headline.Of([Outage(Remedies.Unanswered("s2, s3"))], groups, Silos(SiloState.Suspect));
        Assert.EndsWith("as by a silo that is starting.", silent!.Effect, StringComparison.Ordinal);

        // Waiting does not help silos that run with empty directories.
        Finding[] emptied = [Outage(Remedies.CatalogLost("/data")), Finding.Degraded("", Remedies.DirectoryLost("s2"))];
        Assert.Null(Headline.Of(emptied, groups, Silos(SiloState.Joining)));

        static Finding Outage(Remedy remedy) => Finding.Unavailable("There is no majority.", remedy);

        static SiloView[] Silos(SiloState others) =>
            [
                new("s1", SiloState.Live, null, 0, 3, ""),
                new("s2", others, null, 0, 3, ""),
                new("s3", others, null, 0, 3, ""),
            ];
    }

    [Fact]
    public async Task The_progress_of_a_job_does_not_go_back_when_more_is_left_or_a_second_wait_begins()
    {
        using var cancellation = new CancellationTokenSource();
        var job = new Job(
            new JobView("id", "kind", "title", "s1", "caller", default),
            TimeProvider.System,
            cancellation
        );
        var left = new Queue<int>([4, 2, 8, 0, 1, 0]);
        var shown = new List<string>();
        await job.WaitAsync(CountAsync);
        await job.WaitAsync(CountAsync);
        Assert.Equal(["0/0", "0/4", "2/4", "2/4", "4/4", "4/4"], shown);

        Task<(int, string)> CountAsync()
        {
            shown.Add($"{job.View.Done}/{job.View.Total}");
            return Task.FromResult((left.Dequeue(), ""));
        }
    }

    [Fact]
    public void The_progress_of_a_restore_rises_through_its_phases_and_a_repeated_step()
    {
        using var cancellation = new CancellationTokenSource();
        var job = new Job(
            new JobView("id", "kind", "title", "s1", "caller", default),
            TimeProvider.System,
            cancellation
        );
        var progress = new RestoreProgress(job);
        (long Done, long Total)[] reports = [(0, 0), (500, 1000), (1000, 1000), (0, 0), (0, 8), (4, 8), (2, 8), (8, 8)];
        var shown = new List<string>();
        foreach (var (done, total) in reports)
        {
            progress.Report(new(done, total, $"{done} of {total}"));
            Assert.Equal($"{done} of {total}", job.View.Message);
            shown.Add($"{job.View.Done}/{job.View.Total}");
        }

        Assert.Equal(["0/0", "10/100", "20/100", "20/100", "20/100", "60/100", "60/100", "100/100"], shown);
    }

    [Fact]
    public void A_silo_leaves_before_it_returns_even_if_another_silo_has_noticed_the_return_first()
    {
        var time = DateTimeOffset.UnixEpoch;
        var merged = SiloPresenceHistory.Merge([
            new([new(time.AddSeconds(1), "s2", "127.0.0.1:1@1", IsReturn: false, "")], []),
            new([new(time, "s2", "127.0.0.1:1@2", IsReturn: true, "")], []),
        ]);
        Assert.Equal([(time, false), (time, true)], merged.Events.Select(static one => (one.Time, one.IsReturn)));
    }

    [Fact]
    public void Printed_JSON_has_no_format_characters_and_the_same_value()
    {
        const string Key = "a\u202eb\n";
        var text = new JsonObject { ["key"] = Key }.Print();
        Assert.DoesNotContain("\u202e", text, StringComparison.Ordinal);
        Assert.Equal(Key, JsonNode.Parse(text)!.Text("key"));
    }

    private static RaftReplicaRole RoleOf(char letter) =>
        letter switch
        {
            'l' => RaftReplicaRole.Leader,
            'd' => RaftReplicaRole.Unknown,
            'n' => RaftReplicaRole.Learner,
            _ => RaftReplicaRole.Follower,
        };
}
