namespace Orleans.Raft.Storage.States;

/// <summary>Holds a provider's reads or writes back until the silo's release has been checked, or recorded.</summary>
/// <param name="reason">Why a call has failed that has waited in vain.</param>
/// <param name="time">The clock.</param>
internal sealed class ReleaseGate(string reason, TimeProvider time)
{
    // Longer than an election, and shorter than Orleans' response timeout.
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(15);

    private volatile TaskCompletionSource? _closed;
    private volatile string? _refusal;
    private volatile bool _hasHeld;

    /// <summary>Why the last attempt to find out has failed; null if that is not known.</summary>
    public string? Obstacle { get; set; }

    public bool IsOpen => _closed is null && _refusal is null;

    /// <summary>Whether a call has had to wait.</summary>
    public bool HasHeld => _hasHeld;

    public void Close() => _closed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public void Open() => Interlocked.Exchange(ref _closed, null)?.TrySetResult();

    /// <summary>From now on, nothing passes.</summary>
    public void Refuse(string reason)
    {
        _refusal = reason;
        Open();
    }

    /// <summary>Completes when the call may go on.</summary>
    /// <exception cref="RaftException">It must not, or that is not known in time.</exception>
    public async ValueTask PassAsync(CancellationToken cancellationToken)
    {
        if (_closed is { } closed && !await WaitAsync(closed.Task, cancellationToken))
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw new RaftUnavailableException(
                $"{reason} {Obstacle ?? "The group with the history of the state classes does not answer."}"
            );
        }

        if (_refusal is { } refusal)
        {
            throw new RaftException(refusal);
        }
    }

    private async Task<bool> WaitAsync(Task opened, CancellationToken cancellationToken)
    {
        _hasHeld = true;
        return await opened.CompletesWithinAsync(Limit, time, cancellationToken);
    }
}
