namespace Orleans.Raft.Cluster;

/// <summary>Limits the rate at which a silo's audits and scrubs together read its disk.</summary>
/// <param name="settings">The silo.</param>
/// <param name="stopping">Ends all waits.</param>
internal sealed class ReadPace(RaftSiloSettings settings, CancellationToken stopping)
{
    /// <summary>The rate.</summary>
    public const long BytesPerSecond = 16 << 20;

    /// <summary>How much a reader reads between two calls.</summary>
    public const int Portion = 256 << 10;

    // Shorter waits add up until they are worth a timer.
    private static readonly TimeSpan LeastWait = TimeSpan.FromMilliseconds(10);

    private readonly Lock _gate = new();
    private TimeSpan _paidUntil;

    /// <summary>Counts bytes that were read, and waits until more may be read.</summary>
    /// <exception cref="OperationCanceledException">The silo stops.</exception>
    public Task WaitAsync(long bytes)
    {
        TimeSpan wait;
        lock (_gate)
        {
            var now = settings.Clock.Now;
            _paidUntil = (_paidUntil > now ? _paidUntil : now) + TimeSpan.FromSeconds((double)bytes / BytesPerSecond);
            wait = _paidUntil - now;
        }

        return Task.Delay(wait < LeastWait ? TimeSpan.Zero : wait, settings.Time, stopping);
    }
}
