namespace Orleans.Raft.Storage.Outbox;

/// <summary>
/// Surrounds the calls of grains that have an outbox (docs/safety/events.md#outbox-fate). A call begins only when no
/// state of the grain is stale, its events are known as its own, and it does not succeed if they were discarded behind
/// its back.
/// </summary>
internal sealed class OutboxCallFilter : IIncomingGrainCallFilter
{
    // Other calls that have waited for the same read may make the state stale again.
    private const int MaxReads = 100;

    private volatile bool _isNeeded;

    /// <summary>Whether any grain class with an outbox has been activated on this silo.</summary>
    public bool IsNeeded
    {
        get => _isNeeded;
        set => _isNeeded = value;
    }

    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context) =>
        IsNeeded && ProviderOutbox.AllOf(context.TargetContext) is { } outboxes
            ? InvokeAsync(outboxes, context.Invoke)
            : context.Invoke();

    /// <summary>Runs one call.</summary>
    public async Task InvokeAsync(IEnumerable<StagedEvents> outboxes, Func<Task> invoke)
    {
        var call = OutboxCall.Current = new OutboxCall();
        try
        {
            for (var reads = 0; outboxes.FirstOrDefault(CanRefresh) is { } stale; reads++)
            {
                if (reads >= MaxReads)
                {
                    throw new RaftUnavailableException(
                        $"The call has not begun, because writes of the state '{stale.StateName}' keep failing. Try again."
                    );
                }

                await stale.RefreshAsync(stale.FindState()!);
            }

            await invoke();
        }
        finally
        {
            call.End();
        }

        if (call.Loser is { } loser)
        {
            throw new OutcomeUnknownException(
                $"The call has run, but events that it added for the state '{loser.StateName}' were discarded, because "
                    + "another call read or cleared that state meanwhile. In a grain that interleaves, pass the events to "
                    + "IRaftOutbox.WriteAsync or ClearAsync."
            );
        }
    }

    private static bool CanRefresh(StagedEvents outbox) => outbox.IsStale && outbox.FindState() is not null;
}
