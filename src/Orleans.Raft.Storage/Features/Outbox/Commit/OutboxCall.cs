namespace Orleans.Raft.Storage.Outbox;

/// <summary>What has happened to a call's events without its doing.</summary>
internal enum CallEventsOutcome
{
    /// <summary>Nothing.</summary>
    None,

    /// <summary>Another call's write has stored them, so they can't be discarded.</summary>
    Stored,

    /// <summary>They are discarded together with the call's changes, and the call does not know it.</summary>
    Lost,

    /// <summary>They are discarded together with the call's changes, and the call has got an exception.</summary>
    Failed,
}

/// <summary>
/// One call to a grain that has an outbox. The calls of a grain that interleaves share its state and its outbox, and this
/// tells whose events are whose. It flows with the call's code, also into the provider.
/// </summary>
internal sealed class OutboxCall
{
    private static readonly AsyncLocal<OutboxCall?> Flow = new(static change => change.CurrentValue?.OnTurn());

    private Dictionary<StagedEvents, CallEventsOutcome>? _fates;
    private TaskCompletionSource? _ended;
    private long _turns;

    /// <summary>The call whose code is running; null during an activation or deactivation.</summary>
    public static OutboxCall? Current
    {
        get => Flow.Value;
        set => Flow.Value = value;
    }

    /// <summary>False once the call has returned.</summary>
    public bool IsRunning { get; private set; } = true;

    /// <summary>Rises whenever a thread begins or continues to run the call's code.</summary>
    public long Turns => Interlocked.Read(ref _turns);

    /// <summary>Completes when the call returns.</summary>
    public Task Ended =>
        IsRunning ? (_ended ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task : Task.CompletedTask;

    /// <summary>An outbox that has lost events of this call without telling it.</summary>
    public StagedEvents? Loser => _fates?.FirstOrDefault(static one => one.Value is CallEventsOutcome.Lost).Key;

    /// <summary>The fate of its events in an outbox, since the call last read that state.</summary>
    public CallEventsOutcome this[StagedEvents outbox]
    {
        get => _fates?.GetValueOrDefault(outbox) ?? CallEventsOutcome.None;
        set => (_fates ??= [])[outbox] = value;
    }

    public void End()
    {
        IsRunning = false;
        _ended?.SetResult();
    }

    /// <summary>Records a fate, unless a graver one is recorded.</summary>
    public void Record(StagedEvents outbox, CallEventsOutcome fate)
    {
        if (fate > this[outbox])
        {
            this[outbox] = fate;
        }
    }

    private void OnTurn() => Interlocked.Increment(ref _turns);
}
