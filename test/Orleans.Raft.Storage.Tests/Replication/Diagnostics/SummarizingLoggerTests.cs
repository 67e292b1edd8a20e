using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Tests.Clustering;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

public sealed partial class SummarizingLoggerTests : IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly LogLines _lines = new();
    private readonly SummarizingLogger _logger;

    public SummarizingLoggerTests() => _logger = new SummarizingLogger(_lines, _time, ["Subject"]);

    public void Dispose() => _logger.Dispose();

    [Fact]
    public async Task A_warning_that_repeats_is_logged_once_and_then_summarized_once_in_each_interval()
    {
        Repeat("a", 1_000);
        Assert.Equal(["a failed at 1"], _lines.Warnings);
        _time.Advance(SummarizingLogger.Interval);
        await _lines.WarnsAsync("999 more of this message in the last 30 s; the most recent one: a failed at 1000");

        Repeat("a", 7);
        _time.Advance(SummarizingLogger.Interval);
        await _lines.WarnsAsync("7 more of this message");
        Assert.Equal(3, _lines.Warnings.Count());
        Assert.Contains("Debug: a failed at 500", _lines.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Subjects_are_counted_separately_up_to_a_limit()
    {
        for (var subject = 0; subject < 10 * SummarizingLogger.MaxSubjects; subject++)
        {
            Repeat($"{subject}", 2);
        }

        Assert.Equal(SummarizingLogger.MaxSubjects + 1, _lines.Warnings.Count());
    }

    [Fact]
    public void What_was_counted_is_summarized_when_the_silo_stops()
    {
        Repeat("a", 3);
        Repeat("b", 1);
        _logger.Dispose();
        Assert.Equal(3, _lines.Warnings.Count());
        Assert.StartsWith("2 more", _lines.Warnings.Last(), StringComparison.Ordinal);
    }

    [Fact]
    public void Of_a_silos_own_events_those_that_report_a_change_are_never_held_back()
    {
        using var logger = new SummarizingLogger(_lines, _time, [], RepeatingEvents.Contains);
        for (var index = 0; index < 5; index++)
        {
            ReplicaEvents.LogFaulted(logger, new RaftGroupId("carts", index), default, 1, "damaged");
            ReplicaEvents.LogUnreadable(logger, new RaftGroupId("carts", index), default, new IOException());
        }

        Assert.Equal(5 + 1, _lines.Warnings.Count());
    }

    private void Repeat(string subject, int count)
    {
        for (var number = 1; number <= count; number++)
        {
            LogFailed(_logger, subject, number);
        }
    }

    [LoggerMessage(EventId = 1, Level = LogLevel.Warning, Message = "{Subject} failed at {Number}")]
    private static partial void LogFailed(ILogger logger, string subject, int number);
}
