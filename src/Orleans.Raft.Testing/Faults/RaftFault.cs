namespace Orleans.Raft.Testing;

/// <summary>One fault that a test has asked for.</summary>
public sealed class RaftFault
{
    private readonly TaskCompletionSource<Func<Task<bool>>?> _reached = new(
        TaskCreationOptions.RunContinuationsAsynchronously
    );
    private readonly string _description;
    private readonly Waits _waits;
    private readonly Lock _gate = new();
    private Task<bool>? _released;

    internal RaftFault(string description, FaultKind kind, Waits waits)
    {
        _description = description;
        Kind = kind;
        _waits = waits;
    }

    internal FaultKind Kind { get; }

    /// <summary>Whether it keeps a write or a delivery back now.</summary>
    internal bool IsHolding => _reached.Task is { IsCompleted: true, Result: not null } && _released is null;

    /// <summary>Waits until the fault has hit its write or delivery.</summary>
    /// <exception cref="TimeoutException">That has not happened within <see cref="RaftTestCluster.Timeout"/>.</exception>
    public Task WaitUntilReachedAsync(CancellationToken cancellationToken = default) =>
        _waits.ForAsync(_reached.Task, $"The fault '{this}' was not reached", cancellationToken);

    /// <summary>
    /// Waits until a late write or a held delivery is reached, lets it continue, and waits for its end. A second call has
    /// the result of the first.
    /// </summary>
    /// <returns>Whether the write was stored, or the subscriber has handled the events without an exception.</returns>
    /// <exception cref="InvalidOperationException">This kind of fault keeps nothing back.</exception>
    /// <exception cref="TimeoutException">A wait has exceeded <see cref="RaftTestCluster.Timeout"/>.</exception>
    public async Task<bool> ReleaseAsync(CancellationToken cancellationToken = default)
    {
        if (Kind is not (FaultKind.Late or FaultKind.Held))
        {
            throw new InvalidOperationException($"The fault '{this}' keeps nothing back that could be released.");
        }

        await WaitUntilReachedAsync(cancellationToken);
        var released = Release();
        await _waits.ForAsync(released, $"What the fault '{this}' had kept back has not ended", cancellationToken);
        return await released;
    }

    /// <inheritdoc/>
    public override string ToString() => _description;

    /// <summary>The fault has hit its operation.</summary>
    /// <param name="release">Lets the operation continue; null if it is not kept back.</param>
    internal void OnReached(Func<Task<bool>>? release = null) => _reached.TrySetResult(release);

    /// <summary>Lets the operation continue, once. Only for a fault that has kept one back.</summary>
    internal Task<bool> Release()
    {
        lock (_gate)
        {
            return _released ??= Task.Run(_reached.Task.Result!);
        }
    }
}
