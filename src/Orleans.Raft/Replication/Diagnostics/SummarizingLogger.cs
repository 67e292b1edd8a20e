using Microsoft.Extensions.Logging;

namespace Orleans.Raft.Replication;

/// <summary>
/// Keeps a warning that repeats from flooding the log. Under overload the same warning can occur for every request,
/// each time with a stack trace, which hides all other lines and adds to the load. This logger passes the first
/// occurrence on, counts the following ones, and logs one summary in each <see cref="Interval"/> in which there were
/// any. After an interval without one, the next occurrence is a first one again. The counted lines are still logged at
/// the level Debug.
/// </summary>
/// <param name="inner">Takes the lines.</param>
/// <param name="time">Measures the intervals.</param>
/// <param name="subjects">Names of placeholders in the messages. Lines of one event are counted separately if they
/// differ in one of these, for instance in the grain type.</param>
/// <param name="mayRepeat">Chooses the events that are summarized; null for all warnings and errors.</param>
internal sealed partial class SummarizingLogger(
    ILogger inner,
    TimeProvider time,
    string[] subjects,
    Func<EventId, LogLevel, bool>? mayRepeat = null
) : ILogger, IDisposable
{
    /// <summary>Time between two lines about one event and subject.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(30);

    /// <summary>Subjects that are told apart at a time. Further ones are counted together, by their event.</summary>
    public const int MaxSubjects = 256;

    private readonly Dictionary<Kind, Repeats> _open = [];
    private readonly TaskCompletionSource _disposed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _lock = new();

    /// <summary>Whether lines of one event are also counted separately if their exceptions differ in type.</summary>
    public bool TellsErrorsApart { get; init; }

    /// <summary>Chooses the lines that are summarized by their subjects and exceptions; null for all.</summary>
    public Func<string, Exception?, bool>? Covers { get; init; }

    /// <inheritdoc/>
    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => inner.BeginScope(state);

    /// <inheritdoc/>
    public bool IsEnabled(LogLevel logLevel) => inner.IsEnabled(logLevel);

    /// <inheritdoc/>
    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        var isRepeat =
            (mayRepeat?.Invoke(eventId, logLevel) ?? logLevel is LogLevel.Warning or LogLevel.Error)
            && Covers?.Invoke(SubjectOf(state), exception) is not false
            && CountRepeat(
                new Kind(
                    eventId.Id,
                    eventId.Name,
                    logLevel,
                    SubjectOf(state) + (TellsErrorsApart ? exception?.GetType().Name : "")
                ),
                TextOf(state, exception, formatter)
            );
        inner.Log(isRepeat ? LogLevel.Debug : logLevel, eventId, state, exception, formatter);
    }

    /// <summary>Logs the summaries that are still due. Later lines are passed on as they are.</summary>
    public void Dispose()
    {
        Kind[] kinds;
        lock (_lock)
        {
            _disposed.TrySetResult();
            kinds = [.. _open.Keys];
        }

        Array.ForEach(kinds, kind => Summarize(kind));
    }

    // Most counted lines are never shown, so their text is put together only for a summary.
    private static Func<string> TextOf<TState>(
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    ) => () => formatter(state, exception) + (exception is null ? "" : $" ({exception.Message})");

    private string SubjectOf<TState>(TState state) =>
        state is IEnumerable<KeyValuePair<string, object?>> values
            ? string.Join('\n', values.Where(value => subjects.Contains(value.Key)).Select(value => value.Value))
            : "";

    // False for the first line of its kind, which begins an interval.
    private bool CountRepeat(Kind kind, Func<string> text)
    {
        lock (_lock)
        {
            if (_disposed.Task.IsCompleted)
            {
                return false;
            }

            if (_open.Count >= MaxSubjects && !_open.ContainsKey(kind))
            {
                kind = kind with { Subject = "" };
            }

            var isRepeat = _open.TryGetValue(kind, out var repeats);
            _open[kind] = isRepeat ? new Repeats(repeats.Count + 1, text) : default;
            if (isRepeat)
            {
                return true;
            }
        }

        _ = SummarizeUntilQuietAsync(kind);
        return false;
    }

    private async Task SummarizeUntilQuietAsync(Kind kind)
    {
        using var timer = new PeriodicTimer(Interval, time);
        do
        {
            await Task.WhenAny(timer.WaitForNextTickAsync().AsTask(), _disposed.Task).ConfigureAwait(false);
        } while (!_disposed.Task.IsCompleted && Summarize(kind));
    }

    // False if there was nothing to summarize; the kind is forgotten then.
    private bool Summarize(Kind kind)
    {
        Repeats repeats;
        lock (_lock)
        {
            if (!_open.Remove(kind, out repeats) || repeats.Last is null)
            {
                return false;
            }

            _open[kind] = default;
        }

        var last = repeats.Last();
        LogSummary(inner, kind.Level, repeats.Count, Interval.TotalSeconds, last);
        return true;
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.Repeated,
        Message = "{Count} more of this message in the last {Seconds} s; the most recent one: {Last}"
    )]
    private static partial void LogSummary(ILogger logger, LogLevel level, long count, double seconds, string last);

    private readonly record struct Kind(int Event, string? Name, LogLevel Level, string Subject);

    private readonly record struct Repeats(long Count, Func<string>? Last);
}
