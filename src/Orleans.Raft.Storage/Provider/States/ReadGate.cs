namespace Orleans.Raft.Storage.States;

/// <summary>Holds a provider's stored states back until the silo knows that its classes read them correctly.</summary>
internal sealed class ReadGate(string provider, TimeProvider time)
{
    // Longer than an election, and shorter than Orleans' response timeout.
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(15);

    private volatile TaskCompletionSource? _closed;
    private volatile string? _refusal;
    private volatile bool _hasHeldRead;

    /// <summary>Why the last attempt to find out has failed; null if that is not known.</summary>
    public string? Obstacle { get; set; }

    public bool IsOpen => _closed is null && _refusal is null;

    /// <summary>Whether a read has had to wait.</summary>
    public bool HasHeldRead => _hasHeldRead;

    public void Close() => _closed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public void Open() => Interlocked.Exchange(ref _closed, null)?.TrySetResult();

    /// <summary>From now on, no stored state passes.</summary>
    public void Refuse(string reason)
    {
        _refusal = reason;
        Open();
    }

    /// <summary>Completes when a stored state may be deserialized.</summary>
    /// <exception cref="RaftException">It must not be, or that is not known in time.</exception>
    public async ValueTask PassAsync(CancellationToken cancellationToken)
    {
        if (_closed is { } closed && !await WaitAsync(closed.Task, cancellationToken))
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw new RaftUnavailableException(
                $"This silo has not yet compared its state classes with those that wrote the states of '{provider}', so "
                    + $"nothing was read. {Obstacle ?? "The group with their samples does not answer."}"
            );
        }

        if (_refusal is { } refusal)
        {
            throw new RaftException(refusal);
        }
    }

    private async Task<bool> WaitAsync(Task opened, CancellationToken cancellationToken)
    {
        _hasHeldRead = true;
        return await opened.CompletesWithinAsync(Limit, time, cancellationToken);
    }
}
