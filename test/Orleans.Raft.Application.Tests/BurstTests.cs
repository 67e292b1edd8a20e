using System.Collections.Concurrent;
using System.Globalization;
using RigApplication;
using Xunit;
using Xunit.Abstractions;
using Xunit.Sdk;

namespace Orleans.Raft.Application.Tests;

/// <summary>
/// A finite burst succeeds entirely, with default options and callers that don't retry. All grains are on one of three
/// silos, which crowds that silo with a third of the work. <c>ORLEANS_RAFT_BURST_SCALE</c> multiplies their number.
/// </summary>
[Trait("Suite", "Slow")]
[TestCaseOrderer("Orleans.Raft.Application.Tests.BurstTests+AsDeclared", "Orleans.Raft.Application.Tests")]
public sealed class BurstTests(BurstTests.Silos silos, ITestOutputHelper output) : IClassFixture<BurstTests.Silos>
{
    private const int Grains = 4000;

    private static readonly double Scale = double.Parse(
        Environment.GetEnvironmentVariable("ORLEANS_RAFT_BURST_SCALE") ?? "1",
        CultureInfo.InvariantCulture
    );

    private readonly BurstScenes _scenes = new(silos.Rig, LastSiloGrain.Type);

    [Fact]
    public Task All_grains_that_are_called_right_after_the_start_are_activated() =>
        AssertFlawlessAsync(count => _scenes.ActivateAsync(count));

    [Fact]
    [Trait("Verdict", "Safety")]
    public Task All_idle_grains_that_are_collected_at_once_store_their_states() =>
        AssertFlawlessAsync(_scenes.CollectAsync);

    [Fact]
    public Task All_reminders_that_are_due_at_once_do_their_work() => AssertFlawlessAsync(_scenes.RemindAsync);

    [Fact]
    public Task All_durable_jobs_that_are_due_at_once_do_their_work_at_the_first_attempt() =>
        AssertFlawlessAsync(_scenes.RunJobsAsync);

    [Fact]
    public Task All_subscribers_store_an_event_at_its_first_delivery() => AssertFlawlessAsync(_scenes.FanOutAsync);

    [Fact]
    public Task All_writes_of_a_mebibyte_that_arrive_at_once_succeed() =>
        AssertFlawlessAsync(count => _scenes.ActivateAsync(count, bytes: 1 << 20), grains: 64);

    [Fact]
    [Trait("Verdict", "Safety")]
    public Task All_grains_of_a_silo_that_stops_store_their_states() => AssertFlawlessAsync(_scenes.StopAsync);

    [Fact]
    [Trait("Verdict", "Safety")]
    public Task All_grains_of_a_crashed_silo_are_activated_again_at_once() => AssertFlawlessAsync(_scenes.CrashAsync);

    [Fact]
    public async Task Without_a_majority_all_calls_of_a_burst_fail_before_their_caller_gives_up()
    {
        // More than a silo keeps under way, so that some wait in line.
        const int Calls = 1500;
        var calls = await _scenes.CallWithoutMajorityAsync(Calls);
        output.WriteLine($"{calls}; the last ended after {calls.Ended.Max(static call => call.Duration)}");

        // A new client may try a dead gateway with its first calls, which then reach no silo.
        var unsent = calls.Ended.Count(static call => call.Error is Runtime.Messaging.ConnectionFailedException);
        Assert.InRange(unsent, 0, Calls / 5);
        Assert.Equal(
            Calls - unsent,
            calls.Ended.Count(static call => call.Error is RaftUnavailableException or OutcomeUnknownException)
        );
    }

    private async Task AssertFlawlessAsync(Func<int, Task<BurstResult>> scene, int grains = Grains)
    {
        try
        {
            var result = await scene((int)(grains * Scale));
            Assert.True(result.IsFlawless, $"{result}");
            output.WriteLine($"{result}");
        }
        catch
        {
            // This yields the logs, and the next test meets none of this one's calls.
            await silos.Rig.KillAsync(silos.Rig.Voters);
            silos.Rig.Wipe(silos.Rig.Voters);
            while (silos.Logs.TryDequeue(out var log))
            {
                output.WriteLine(log);
            }

            throw;
        }
    }

    public sealed class Silos : IAsyncLifetime
    {
        public Silos() =>
            Rig = new SiloRig(Logs.Enqueue)
            {
                Processors = 16,

                // Idle threads would spin for processors that the machine may not have.
                Variables = { ["DOTNET_ThreadPool_UnfairSemaphoreSpinLimit"] = "0" },
                Settings =
                {
                    [BurstScenes.RemindersSetting] = "Raft",
                    [BurstScenes.JobsSetting] = "Raft",
                    [BurstScenes.StreamsSetting] = "Raft",
                    ["Orleans:GrainStorage:raft:Groups"] = "3",
                    ["Orleans:Reminders:Groups"] = "3",
                    ["Orleans:Journaling:Default:Groups"] = "3",
                },
            };

        internal ConcurrentQueue<string> Logs { get; } = new();

        internal SiloRig Rig { get; }

        public Task InitializeAsync() => Task.CompletedTask;

        public async Task DisposeAsync() => await Rig.DisposeAsync();
    }

    /// <summary>Any order works. In this one, the first test meets cold silos, and only one silo is restarted.</summary>
    public sealed class AsDeclared : ITestCaseOrderer
    {
        public IEnumerable<T> OrderTestCases<T>(IEnumerable<T> testCases)
            where T : ITestCase =>
            testCases.OrderBy(static test => typeof(BurstTests).GetMethod(test.TestMethod.Method.Name)!.MetadataToken);
    }
}
