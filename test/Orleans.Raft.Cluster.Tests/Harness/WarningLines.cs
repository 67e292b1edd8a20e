using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Orleans.Raft.Cluster.Tests;

/// <summary>Keeps what this library logs: warnings and worse, or from another level on; or what another category logs.</summary>
public sealed class WarningLines(LogLevel least = LogLevel.Warning, string category = "Orleans.Raft") : ILoggerProvider
{
    public ConcurrentQueue<string> Lines { get; } = new();

    public ILogger CreateLogger(string categoryName) =>
        new Lined(this, least, categoryName.StartsWith(category, StringComparison.Ordinal));

    public void Dispose() { }

    private sealed class Lined(WarningLines owner, LogLevel least, bool isOurs) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => isOurs && logLevel >= least;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        )
        {
            if (IsEnabled(logLevel))
            {
                owner.Lines.Enqueue(formatter(state, exception));
            }
        }
    }
}
