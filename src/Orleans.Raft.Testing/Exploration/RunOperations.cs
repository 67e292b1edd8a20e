using System.Collections.Concurrent;

namespace Orleans.Raft.Testing;

/// <summary>The writes and the calls of the application's grains in one run, including those that no caller awaits.</summary>
internal sealed class RunOperations
{
    /// <summary>Ends the wait for an application that never rests, or for a one-way call that was lost.</summary>
    public static readonly TimeSpan LongestWait = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    private readonly Lock _gate = new();
    private readonly Dictionary<GrainId, int> _running = [];
    private readonly HashSet<GrainId> _toDeactivate = [];
    private readonly ConcurrentDictionary<GrainId, int> _effects = [];
    private int _writes;
    private int _begun;
    private int _underWay;

    /// <summary>How many writes have begun.</summary>
    public int Writes => Volatile.Read(ref _writes);

    /// <summary>How many writes and calls have begun.</summary>
    public int Begun => Volatile.Read(ref _begun);

    /// <summary>The grains that have written while no fault could be injected.</summary>
    public ConcurrentQueue<GrainId> Unwatched { get; } = [];

    /// <summary>A grain has written, or a call of it has caused a write.</summary>
    public void OnEffect(GrainId grain) => _effects.AddOrUpdate(grain, 1, static (_, count) => count + 1);

    /// <summary>Counts <see cref="OnEffect"/>.</summary>
    public int EffectsOf(GrainId grain) => _effects.GetValueOrDefault(grain);

    /// <summary>A write or a call begins.</summary>
    public void Begin(bool isWrite)
    {
        Interlocked.Increment(ref _underWay);
        Interlocked.Increment(ref _begun);
        Interlocked.Add(ref _writes, isWrite ? 1 : 0);
    }

    /// <summary>A write or a call has ended.</summary>
    public void End() => Interlocked.Decrement(ref _underWay);

    /// <summary>A grain begins to handle a call.</summary>
    public void Enter(GrainId grain)
    {
        lock (_gate)
        {
            _running[grain] = _running.GetValueOrDefault(grain) + 1;
        }
    }

    /// <summary>A grain has handled a call. Returns whether its deferred deactivation is due.</summary>
    public bool Leave(GrainId grain)
    {
        lock (_gate)
        {
            return --_running[grain] == 0 && _toDeactivate.Remove(grain);
        }
    }

    /// <summary>
    /// Defers a grain's deactivation if it is handling a call. A deactivating grain accepts no calls, so one that waits
    /// for a call back to itself, as in a transaction, would time out.
    /// </summary>
    public bool TryDeferDeactivation(GrainId grain)
    {
        lock (_gate)
        {
            if (_running.GetValueOrDefault(grain) == 0)
            {
                return false;
            }

            _toDeactivate.Add(grain);
            return true;
        }
    }

    /// <summary>Waits until the grains have been idle for some time since their last write.</summary>
    /// <remarks>It counts pauses instead of reading the clock, so a stall of the whole process counts as one pause.</remarks>
    public async Task WaitForRestAsync(TimeSpan rest, CancellationToken cancellationToken)
    {
        var deadline = Deadline.After(LongestWait, Waits.Time);
        var idle = TimeSpan.Zero;
        var writes = Writes;
        while (idle < rest && await deadline.TryPauseAsync(Pause, cancellationToken))
        {
            var isBusy = Volatile.Read(ref _underWay) > 0;
            var latest = Writes;
            idle = latest != writes ? TimeSpan.Zero : idle + (isBusy ? TimeSpan.Zero : Pause);
            writes = latest;
        }
    }
}
