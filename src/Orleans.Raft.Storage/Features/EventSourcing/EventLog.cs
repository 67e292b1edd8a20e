using System.Runtime.ExceptionServices;
using Orleans.EventSourcing;
using Orleans.Raft.Storage.Outbox;

namespace Orleans.Raft.Storage.EventSourcing;

/// <summary>What the provider tells the <see cref="EventLog{TView, TEvent}"/> of an activation.</summary>
internal interface IEventLog
{
    /// <summary>A write or clear begins. Returns the outbox's events that go with it.</summary>
    StagedEvent[] Take(bool isClear);

    /// <summary>That write is stored.</summary>
    void OnStored();

    /// <summary>That clear is stored. Orleans drops the events that are not confirmed.</summary>
    void OnCleared();

    /// <summary>That write can never be stored, or that clear may be. No further event may follow.</summary>
    void OnRefused(Exception refusal);
}

/// <summary>
/// Wraps Orleans' log view adaptor, which writes an event-sourced grain's events in the background and retries a
/// failed write without limit (docs/safety/states.md#refused-events).
/// </summary>
/// <remarks>
/// After a refusal it drops the unconfirmed events, throws the refusal at all who wait for them, and ends the
/// activation. It also keeps the outbox's events, each with the grain's event that was raised before it.
/// </remarks>
internal sealed class EventLog<TView, TEvent>(ILogViewAdaptor<TView, TEvent> inner, IGrainContext activation)
    : ILogViewAdaptor<TView, TEvent>,
        IEventLog,
        IEventHolder
    where TView : class, new()
    where TEvent : class
{
    private readonly TaskCompletionSource<Exception> _refusal = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<Held> _held = [];
    private StagedEvent[] _ofClear = [];
    private Task? _clear;

    // How often the grain has raised events; and how many of those the last write has taken, and has stored.
    private long _raised;
    private long _taken;
    private long _stored;

    // The outcome of the last events, if they are conditional.
    private Task<bool>? _condition;

    public TView TentativeView => inner.TentativeView;

    public TView ConfirmedView => inner.ConfirmedView;

    public int ConfirmedVersion => inner.ConfirmedVersion;

    public IEnumerable<TEvent> UnconfirmedSuffix => inner.UnconfirmedSuffix;

    public int Count => _held.Count;

    public void Submit(TEvent entry)
    {
        OnRaising();
        inner.Submit(entry);
    }

    public void SubmitRange(IEnumerable<TEvent> entries)
    {
        OnRaising();
        inner.SubmitRange(entries);
    }

    public Task<bool> TryAppend(TEvent entry) => AppendAsync(() => inner.TryAppend(entry));

    public Task<bool> TryAppendRange(IEnumerable<TEvent> entries) => AppendAsync(() => inner.TryAppendRange(entries));

    public Task ConfirmSubmittedEntries() => ConfirmAsync(inner.ConfirmSubmittedEntries());

    public Task Synchronize() => ConfirmAsync(inner.Synchronize());

    public Task ClearLogAsync(CancellationToken cancellationToken) => _clear = inner.ClearLogAsync(cancellationToken);

    public Task<IReadOnlyList<TEvent>> RetrieveLogSegment(int fromVersion, int toVersion) =>
        inner.RetrieveLogSegment(fromVersion, toVersion);

    public Task PreOnActivate() => inner.PreOnActivate();

    public Task PostOnActivate() => inner.PostOnActivate();

    public Task PostOnDeactivate() => inner.PostOnDeactivate();

    public void EnableStatsCollection() => inner.EnableStatsCollection();

    public void DisableStatsCollection() => inner.DisableStatsCollection();

    public LogConsistencyStatistics? GetStats() => inner.GetStats();

    public void Add(StagedEvent added)
    {
        if (_raised == _taken || _condition is { IsCompleted: true } || !inner.UnconfirmedSuffix.Any())
        {
            throw new InvalidOperationException(
                "The event was not added, because no event of the grain waits to be written. Call RaiseEvent and then "
                    + "the outbox, without an await between the two."
            );
        }

        _held.Add(new(added, _raised, _condition));
    }

    public void Discard() => _held.RemoveAll(one => one.Raised > _taken);

    public async Task CommitAsync(StagedEvent[] events, bool isClear)
    {
        if (!isClear)
        {
            Array.ForEach(events, Add);
            await ConfirmSubmittedEntries();
            return;
        }

        // Orleans lets a clear join one that is under way, which would not have these events.
        while (_clear is { IsCompleted: false } earlier)
        {
            await earlier.ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
            );
        }

        _ofClear = events;
        await ClearLogAsync(CancellationToken.None);
    }

    public StagedEvent[] Take(bool isClear)
    {
        if (isClear)
        {
            var events = _ofClear;
            _ofClear = [];
            return events;
        }

        // The condition of these has failed.
        _held.RemoveAll(static one => one.Condition is { IsCompleted: true });
        _taken = _raised;
        return [.. _held.Select(static one => one.Event)];
    }

    public void OnStored()
    {
        _stored = _taken;
        _held.RemoveAll(one => one.Raised <= _stored);
    }

    public void OnCleared() => _held.Clear();

    public void OnRefused(Exception refusal)
    {
        _refusal.TrySetResult(refusal);
        _held.Clear();
        EventLogInternals<TView, TEvent>.DropEvents!.Invoke(inner, []);

        // With an exception in the reason, Orleans would throw it at the waiting calls instead of forwarding them.
        activation.Deactivate(new(DeactivationReasonCode.ApplicationError, refusal.Message));
    }

    private void OnRaising()
    {
        ThrowIfRefused();
        _raised++;
        _condition = null;
    }

    private async Task<bool> AppendAsync(Func<Task<bool>> append)
    {
        OnRaising();
        var outcome = _condition = append();
        await Task.WhenAny(outcome, _refusal.Task);
        if (!outcome.IsCompleted)
        {
            ThrowIfRefused();
        }

        return await outcome;
    }

    private async Task ConfirmAsync(Task written)
    {
        var raised = _raised;
        await written;
        if (raised > _stored)
        {
            ThrowIfRefused();
        }
    }

    private void ThrowIfRefused()
    {
        if (_refusal.Task.IsCompleted)
        {
            ExceptionDispatchInfo.Throw(_refusal.Task.Result);
        }
    }

    private readonly record struct Held(StagedEvent Event, long Raised, Task<bool>? Condition);
}
