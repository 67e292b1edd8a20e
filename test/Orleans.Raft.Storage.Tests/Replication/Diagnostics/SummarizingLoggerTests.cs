using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Orleans.Hosting;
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

    [Theory]
    [InlineData("Orleans.Runtime.CallbackData", 100157, true, 2)]
    [InlineData("Orleans.Runtime.CallbackData", 100157, false, 100)]
    [InlineData("Orleans.Raft.Storage.States.RaftGrainStorage", 102203, true, 2)]
    [InlineData("Orleans.Raft.Storage.States.RaftGrainStorage", 1, true, 100)]
    [InlineData("Orleans.Runtime.MembershipService.MembershipTableManager", 1, true, 100)]
    [InlineData("Shop.CartGrain", 1, true, 100)]
    [InlineData("Polly", 3, true, 2, "Orleans.Placement")]
    [InlineData("Polly", 3, true, 100, "Payments")]
    public void Of_other_categories_only_what_Orleans_repeats_in_an_outage_is_summarized(
        string category,
        int id,
        bool isOutage,
        int lines,
        string pipeline = ""
    )
    {
        using (var silo = new ServiceCollection().AddSingleton<ILoggerFactory>(_lines).AddRaft().BuildServiceProvider())
        {
            var logger = silo.GetRequiredService<ILoggerFactory>().CreateLogger(category);
            Exception error = isOutage ? new RaftUnavailableException("No leader.") : new FormatException();
            for (var call = 0; call < 100; call++)
            {
                KeyValuePair<string, object?>[] values = [new("PipelineName", pipeline)];
                logger.Log(LogLevel.Error, new(id), values, error, static (_, _) => "A call has failed.");
            }
        }

        Assert.Equal(lines, _lines.Warnings.Count());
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
