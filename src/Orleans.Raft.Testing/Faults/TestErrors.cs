using System.Runtime.CompilerServices;

namespace Orleans.Raft.Testing;

/// <summary>Remembers the last exception that a test's own code has thrown.</summary>
/// <remarks>
/// A test that fails early leaves its faults unused. The cluster's disposal reports those, and that exception replaces
/// the test's. A disposal can't see what it replaces, so exceptions are recorded as they are thrown.
/// </remarks>
internal sealed class TestErrors
{
    private static readonly AsyncLocal<StrongBox<Exception?>?> Flow = Subscribe();

    private readonly StrongBox<Exception?> _last = new();

    /// <summary>The last one since <see cref="Watch"/>, which the test may have caught.</summary>
    public Exception? Last => _last.Value;

    /// <summary>Watches the rest of the calling async method, and what that calls.</summary>
    public void Watch()
    {
        Flow.Value = _last;
        _last.Value = null;
    }

    private static AsyncLocal<StrongBox<Exception?>?> Subscribe()
    {
        var flow = new AsyncLocal<StrongBox<Exception?>?>();
        AppDomain.CurrentDomain.FirstChanceException += (_, thrown) => flow.Value?.Value = thrown.Exception;
        return flow;
    }
}
