using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>Keeps what is logged.</summary>
internal sealed class LogLines : ILoggerFactory, ILogger
{
    private readonly ConcurrentQueue<(LogLevel Level, string Text)> _lines = new();

    /// <summary>Also gets the lines, so that a failed test shows them.</summary>
    public HostLog? Copy { get; init; }

    /// <summary>All lines, including repeated warnings that were lowered to the level Debug.</summary>
    public IEnumerable<string> All => _lines.Select(static line => line.Text);

    public IEnumerable<string> Warnings =>
        _lines.Where(static line => line.Level >= LogLevel.Warning).Select(static line => line.Text);

    /// <summary>Waits for a warning with this text.</summary>
    public Task WarnsAsync(string text) =>
        Until.TrueAsync(
            () => Warnings.Any(line => line.Contains(text, StringComparison.Ordinal)),
            $"a warning says '{text}'"
        );

    public override string ToString() => string.Join('\n', _lines.Select(static line => $"{line.Level}: {line.Text}"));

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Information;

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        var text = formatter(state, exception);
        _lines.Enqueue((logLevel, text));
        Copy?.Add(logLevel, eventId.Name ?? "", text, exception);
    }

    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider)
    {
        // Lines stay here.
    }

    public void Dispose() => Copy?.Dispose();
}
