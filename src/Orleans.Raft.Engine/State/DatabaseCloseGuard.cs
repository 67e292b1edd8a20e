namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Counts the calls that are inside the database. Native code does not check: a read after the database was closed
/// kills the process.
/// </summary>
internal sealed class DatabaseCloseGuard(string what)
{
    private readonly object _lock = new();
    private int _users;
    private bool _isClosed;

    /// <summary>Admits a call, which leaves by disposing the result, once.</summary>
    public Use Enter() => TryEnter() ?? throw new ObjectDisposedException(what);

    /// <summary>The same, with null once the gate is closed.</summary>
    public Use? TryEnter()
    {
        lock (_lock)
        {
            if (_isClosed)
            {
                return null;
            }

            _users++;
            return new Use(this);
        }
    }

    private void Leave()
    {
        lock (_lock)
        {
            _users--;
            if (_isClosed)
            {
                Monitor.PulseAll(_lock);
            }
        }
    }

    /// <summary>
    /// Admits no more calls and waits until all have left; returns the number of those that have not.
    /// </summary>
    public int Close(TimeSpan timeout)
    {
        var until = Environment.TickCount64 + (long)timeout.TotalMilliseconds;
        lock (_lock)
        {
            _isClosed = true;
            for (
                var left = timeout;
                _users > 0 && left > TimeSpan.Zero;
                left = TimeSpan.FromMilliseconds(until - Environment.TickCount64)
            )
            {
                Monitor.Wait(_lock, left);
            }

            return _users;
        }
    }

    public readonly struct Use(DatabaseCloseGuard gate) : IDisposable
    {
        public void Dispose() => gate.Leave();
    }
}
