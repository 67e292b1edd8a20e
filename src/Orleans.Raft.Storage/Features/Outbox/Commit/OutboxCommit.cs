using Orleans.Core;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>The state to which an outbox belongs, as its grain has it.</summary>
internal interface IOutboxState
{
    /// <summary>Orleans' queue of the state's operations.</summary>
    IStorage Storage { get; }

    /// <summary>Replaces the state in memory by a new one, and returns what puts the former one back.</summary>
    Action Reset();
}

/// <summary>
/// One call of <c>IRaftOutbox.WriteAsync</c> or <c>ClearAsync</c>, which waits for the fate of its events.
/// </summary>
/// <param name="putBack">For a clear, restores the state in memory as it was before.</param>
internal sealed class OutboxCommit(Action? putBack)
{
    private readonly TaskCompletionSource _done = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly OutboxCall? _call = OutboxCall.Current;

    public bool IsOfDelivery { get; } = DeliveryContext.IsSet;

    public Task Done => _done.Task;

    public void Complete() => _done.SetResult();

    public void Fail(StagedEvents outbox, Exception exception, bool isReplaced)
    {
        (isReplaced ? null : putBack)?.Invoke();
        outbox.OnCallFailed(_call);
        _done.SetException(exception);

        // A caller that has cancelled its wait never looks at it.
        _done.Task.Ignore();
    }
}

/// <summary>For whom a write is made, which decides how full its lanes may be (docs/safety/events.md#cycles).</summary>
internal enum WriteOrigin
{
    /// <summary>No delivery of an event has a part in it.</summary>
    Outside,

    /// <summary>It is for a delivery, and also has events of other calls.</summary>
    Mixed,

    /// <summary>It is only for deliveries.</summary>
    Delivery,
}

/// <summary>
/// What a write or clear has taken from <see cref="StagedEvents"/>, at the moment at which it takes the state.
/// </summary>
/// <param name="Staged">From where; null for the events of an <see cref="IEventHolder"/>.</param>
/// <param name="Events">The events, in their order.</param>
/// <param name="Commits">The calls that wait for it.</param>
/// <param name="Lost">The writes of unknown outcome before it.</param>
/// <param name="Origin">For whom it is.</param>
internal sealed record EventsOfWrite(
    StagedEvents? Staged,
    StagedEvent[] Events,
    OutboxCommit[] Commits,
    InDoubtOutboxWrite[] Lost,
    WriteOrigin Origin
)
{
    /// <summary>Whether the record is to be cleared.</summary>
    public bool IsClear { get; init; }

    /// <summary>
    /// Whether the operation also resets the state in memory. A clear by the outbox has done so when it was called, and
    /// later calls may have changed the new state.
    /// </summary>
    public bool ResetsState { get; init; }

    /// <summary>Its command, once that has an unknown outcome.</summary>
    public OperationId? Unknown { get; set; }

    /// <summary>Whether it was rejected because a lane is full.</summary>
    public bool IsLaneFull { get; set; }
}
