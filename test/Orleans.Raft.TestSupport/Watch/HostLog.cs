using Microsoft.Extensions.Logging;

namespace Orleans.Raft.Testing;

/// <summary>
/// Keeps the latest log entries of a host or of voters in this process: those of the product and of membership from the
/// level Information, and all warnings. If <c>ORLEANS_RAFT_TEST_LOG</c> names a file, all entries are appended to it.
/// </summary>
internal sealed class HostLog : ILoggerProvider, IWatched
{
    private const int MostEntries = 1000;

    private static readonly string? Path = Environment.GetEnvironmentVariable("ORLEANS_RAFT_TEST_LOG");
    private static readonly Lock FileGate = new();

    private readonly Lock _gate = new();
    private readonly Queue<Entry> _entries = new();
    private Entry? _brokenInvariant;
    private volatile bool _hasEnded;

    public HostLog(string name, bool isSilo)
    {
        (Name, IsSilo) = (name, isSilo);
        TestWatch.Current?.Add(this);
    }

    public string Name { get; }

    public bool IsSilo { get; }

    public bool IsDisposed { get; private set; }

    public bool HasEndedByItself => _hasEnded;

    public string[] Lines
    {
        get
        {
            Entry?[] entries;
            lock (_gate)
            {
                entries = [_brokenInvariant, .. _entries];
            }

            return [.. entries.OfType<Entry>().Distinct().SelectMany(static entry => $"{entry}".Split('\n'))];
        }
    }

    public ILogger CreateLogger(string categoryName) => new Logger(this, categoryName);

    public void Add(LogLevel level, string category, string text, Exception? exception)
    {
        var entry = new Entry(DateTime.UtcNow, level, category, text, exception);
        var isBroken =
            Safety.ReportsBrokenInvariant(text)
            || (exception is not null && Safety.ReportsBrokenInvariant(exception.GetBaseException().GetType().Name));
        lock (_gate)
        {
            _brokenInvariant ??= isBroken ? entry : null;
            _entries.Enqueue(entry);
            if (_entries.Count > MostEntries)
            {
                _entries.Dequeue();
            }
        }

        if (Path is not null)
        {
            lock (FileGate)
            {
                File.AppendAllText(Path, $"{Name} {entry}\n");
            }
        }
    }

    /// <summary>Notes an error for which Orleans would end the process.</summary>
    public void End(string why, Exception? exception)
    {
        Add(LogLevel.Critical, "Fatal error", why, exception);
        _hasEnded = true;
    }

    public void Dispose() => IsDisposed = true;

    // An exception is turned into text only if the test fails.
    private sealed record Entry(DateTime Time, LogLevel Level, string Category, string Text, Exception? Exception)
    {
        public override string ToString() => $"{Time:HH:mm:ss.fff} {Level} {Category}: {Text} {Exception}".TrimEnd();
    }

    private sealed class Logger(HostLog log, string category) : ILogger
    {
        private readonly LogLevel _least =
            Path is not null ? LogLevel.Trace
            : category.StartsWith("Orleans.Raft", StringComparison.Ordinal)
            || category.EndsWith(".MembershipTableManager", StringComparison.Ordinal)
                ? LogLevel.Information
            : LogLevel.Warning;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= _least;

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
                log.Add(logLevel, category, formatter(state, exception), exception);
            }
        }
    }
}
