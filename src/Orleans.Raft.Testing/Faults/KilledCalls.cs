namespace Orleans.Raft.Testing;

/// <summary>Fails the client's calls that a kill has left without an answer, instead of Orleans' timeout of 30 s.</summary>
/// <remarks>A client does not know through which silos a call has gone, so all that were under way get the same time.</remarks>
internal sealed class KilledCalls : IOutgoingGrainCallFilter
{
    // Enough for a call that only waits for an election.
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(4);

    private TaskCompletionSource<string> _nextKill = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>A silo has ended.</summary>
    public void OnKilled(string silo) =>
        Interlocked.Exchange(ref _nextKill, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult(silo);

    /// <inheritdoc/>
    public async Task Invoke(IOutgoingGrainCallContext context)
    {
        var kill = Volatile.Read(ref _nextKill).Task;
        var call = context.Invoke();
        if (
            await Task.WhenAny(call, kill) == kill
            && !await call.CompletesWithinAsync(Grace, Waits.Time, CancellationToken.None)
        )
        {
            call.Ignore();
            throw new SiloUnavailableException(
                $"The test has killed {await kill} during this call, whose outcome is unknown."
            );
        }

        await call;
    }
}
