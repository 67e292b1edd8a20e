using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests;

/// <summary>What happens when a test fails. A test here sets a watch of its own, which ends with its method.</summary>
[Trait("Pace", "Light")]
public sealed class TestWatchTests
{
    private const string Assertion = "Xunit.Sdk.EqualException: Values differ";
    private const string Timeout = "System.TimeoutException: Not so within 00:01:00\n   at Xunit.Sdk.TestInvoker";

    [Theory]
    [InlineData("A_silo_joins", Assertion, null, true)]
    [InlineData("A_silo_joins", Timeout, "Safety", true)]
    [InlineData("A_restart_loses_no_write", Timeout, null, true)]
    [InlineData("A_restart_loses_no_write", Assertion, null, false)]
    [InlineData("A_silo_joins", Assertion, "Safety", false)]
    [InlineData("A_silo_joins", Timeout, "Final", false)]
    [InlineData("A_silo_joins", Timeout, "Misspelled", false)]
    [InlineData("A_silo_joins", $"AggregateException\n{nameof(SafetyViolationException)}", null, false)]
    [InlineData("A_silo_joins", $"{Timeout}; last: InvariantViolationException", null, false)]
    public void Only_a_failure_on_real_time_that_says_nothing_about_safety_may_be_repeated(
        string method,
        string errors,
        string? verdict,
        bool mayBeRepeated
    )
    {
        var failure = new TestFailure(method, errors)
        {
            IsOnRealTime = true,
            Verdicts = verdict is null ? [] : [verdict],
        };

        Assert.Equal(mayBeRepeated, failure.WhyFinal is null);
        Assert.NotNull((failure with { IsOnRealTime = false }).WhyFinal);
        Assert.NotNull((failure with { BrokenInvariant = "has faulted" }).WhyFinal);
    }

    [Fact]
    public async Task A_host_is_watched_without_being_registered_and_its_fatal_error_ends_each_wait()
    {
        Assert.NotNull(TestWatch.Current);
        var watch = TestWatch.Current = new TestWatch();
        Assert.False(watch.IsOnRealTime);
        using var host = new LocalSilos(1).Build(0, static _ => { });
        var logger = host.Services.GetRequiredService<ILoggerFactory>().CreateLogger("Orleans.Raft.Replication");
        ReplicaEvents.LogFaulted(logger, new RaftGroupId("pairs", 0), default, default, "the first entry");
        for (var i = 0; i < 2000; i++)
        {
            logger.Log(LogLevel.Warning, default, i, null, static (number, _) => $"entry {number}");
        }

        host.Services.GetRequiredService<IFatalErrorHandler>().OnFatalException(this, "evicted");

        var error = await Assert.ThrowsAsync<SiloEndedException>(static () => Until.TrueAsync(static () => false));
        Assert.Matches("(?s)^s1 has ended by itself.*entry 1999.*evicted", error.Message);
        Assert.Contains("the first entry", watch.BrokenInvariant, StringComparison.Ordinal);
        Assert.InRange(watch.DescribeLogs().Split('\n').Length, 100, 200);
        Assert.True(watch.IsOnRealTime);
    }

    [Fact]
    public async Task A_silo_process_that_ends_by_itself_ends_each_wait_and_one_that_is_stopped_or_killed_does_not()
    {
        var watch = TestWatch.Current = new TestWatch();
        await using Child stopped = Start("s1"),
            killed = Start("s2"),
            ending = Start("s3"),
            other = Start("s4");
        await stopped.StopAsync();
        await killed.KillAsync();
        Assert.Null(watch.Ended);

        await ending.TrySendAsync("its last words");

        var error = await Assert.ThrowsAsync<SiloEndedException>(() => other.WaitForLineAsync("nothing"));
        Assert.Matches("(?s)^s3 has ended by itself.*its last words", error.Message);
        await ending.KillAsync();
        Assert.Same(ending, watch.Ended);

        static Child Start(string name) => new(new ProcessStartInfo("head", "-n 1")) { Name = name, IsSilo = true };
    }
}
