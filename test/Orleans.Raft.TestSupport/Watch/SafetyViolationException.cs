namespace Orleans.Raft.Testing;

/// <summary>A check of <see cref="Safety"/> has failed.</summary>
internal sealed class SafetyViolationException : Exception
{
    // The watch learns of it directly, because an error in a clean-up or in a parallel task may replace it.
    public SafetyViolationException(string message, Exception? cause = null)
        : base(message, cause) => TestWatch.Current?.Violation ??= this;
}
