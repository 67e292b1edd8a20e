namespace Orleans.Raft.Storage.Outbox;

/// <summary>The calls that have got an exception for their changes to a state (docs/safety/events.md#outbox-fate).</summary>
/// <remarks>
/// Until such a call ends or reads the state, it may undo its changes. If the state has been read meanwhile, the
/// changes are gone already, and the undo would damage it. The outbox cannot see what the call does, so each turn that
/// it gets after the read counts as an undo. A read first waits briefly until these calls end or read too. That only
/// makes such turns rare, and keeps calls that try again from failing each other.
/// </remarks>
internal sealed class FailedCalls(TimeProvider time)
{
    // A call may be waiting for one that waits for the read.
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(1);

    private readonly Dictionary<OutboxCall, Watch> _calls = [];

    /// <summary>Whether one of them has had a turn since the state was read.</summary>
    public bool MayHaveUndone => _calls.Count > 0 && _calls.Any(static one => one.Key.Turns > one.Value.TurnsAtRead);

    /// <summary>Adds a call. The state must be stale from now on.</summary>
    public void Add(OutboxCall? call)
    {
        RemoveEnded();
        if (call is { IsRunning: true })
        {
            _calls.TryAdd(call, new Watch());
            _calls[call].TurnsAtRead = null;
        }
    }

    /// <summary>A call reads the state itself, so it has nothing more to undo.</summary>
    public void Remove(OutboxCall call)
    {
        _calls.Remove(call, out var watch);
        watch?.Removed.SetResult();
    }

    /// <summary>Waits briefly for the calls that have failed since the last read.</summary>
    public async Task WaitAsync() =>
        await Task.WhenAll(
                from one in _calls
                where one.Value.TurnsAtRead is null
                select (Task)Task.WhenAny(one.Key.Ended, one.Value.Removed.Task)
            )
            .CompletesWithinAsync(WaitLimit, time, CancellationToken.None);

    /// <summary>A read has replaced the state in memory.</summary>
    public void OnReplaced()
    {
        RemoveEnded();
        foreach (var (call, watch) in _calls)
        {
            watch.TurnsAtRead = call.Turns;
        }
    }

    private void RemoveEnded() => _calls.Keys.Where(static call => !call.IsRunning).ToList().ForEach(Remove);

    private sealed class Watch
    {
        /// <summary>The call's turns at the last read; null if it has failed since.</summary>
        public long? TurnsAtRead { get; set; }

        public TaskCompletionSource Removed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
