using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>
/// The events that one activation has for one state, and that are not known to be stored (docs/safety/events.md#outbox-fate).
/// </summary>
/// <remarks>
/// <para>
/// Events belong to changes of the state in memory, and all calls of the grain share that state. So an operation that
/// serializes the state takes all events that are there, and a read or clear that replaces it discards them.
/// </para>
/// <para>
/// Events come in two ways. Those of <c>Add</c> stay after a failed write, as the changes do, and go with the next
/// write. Those of a <see cref="OutboxCommit"/> have one attempt, whose outcome their call gets. If it fails, the state
/// in memory has changes without their events. It is then <b>stale</b>: nothing is written until it has been read
/// again, which happens before the grain's next call. The same is done whenever it can't be told which changes go with
/// which events.
/// </para>
/// <para>
/// This class decides when the state is stale: <see cref="Memory"/> has the states, and <see cref="Next"/> their
/// transitions. The events are in an <see cref="EventList"/>, and the calls that wait or have failed in
/// <see cref="PendingOutboxCommits"/> and <see cref="FailedCalls"/>.
/// </para>
/// <para>All members run on the activation's scheduler, and Orleans runs one operation of a state at a time.</para>
/// </remarks>
internal sealed class StagedEvents : IStagedAttachments
{
    private readonly EventList _events;
    private readonly PendingOutboxCommits _waiting;
    private readonly FailedCalls _failed;
    private Memory _memory;
    private Operation _operation;
    private Task _refreshing = Task.CompletedTask;

    public StagedEvents(string stateName, TimeProvider time)
    {
        StateName = stateName;
        _events = new EventList((call, fate) => call.Record(this, fate));
        _waiting = new PendingOutboxCommits(exception => Invalidate(exception));
        _failed = new FailedCalls(time);
    }

    /// <summary>How the state in memory relates to the stored one.</summary>
    private enum Memory
    {
        /// <summary>It is the stored state with the changes that no operation has tried to store yet, or one is storing.</summary>
        Current,

        /// <summary>It also has the changes of a failed operation. Their events are kept, and go with the next one.</summary>
        Unwritten,

        /// <summary>Its changes no longer match the events. No commit waits, and no write or clear begins.</summary>
        Stale,
    }

    private enum Change
    {
        /// <summary>A write or clear has succeeded.</summary>
        Stored,

        /// <summary>A write or clear has failed, or has an unknown outcome.</summary>
        Failed,

        /// <summary>Changes have lost their events, or events their changes.</summary>
        Invalidated,

        /// <summary>A read has replaced the state in memory.</summary>
        Replaced,
    }

    /// <summary>What the provider is doing with the state.</summary>
    private enum Operation
    {
        None,
        Reading,

        /// <summary>A write or clear for which no commit waits.</summary>
        Storing,

        /// <summary>A write or clear that has taken commits.</summary>
        Committing,
    }

    /// <summary>The state's name.</summary>
    public string StateName { get; }

    /// <summary>Whether the activation has a state of this name in the provider.</summary>
    public bool HasState { get; private set; }

    /// <summary>Finds that state; null if the grain has made it in an unusual way.</summary>
    public Func<IOutboxState?> FindState { get; set; } = static () => null;

    /// <summary>Whether the grain's calls are known to interleave.</summary>
    public bool Interleaves { get; set; }

    /// <summary>Whether the state in memory must be read again before it is written.</summary>
    public bool IsStale => _memory is Memory.Stale || _failed.MayHaveUndone;

    public int Count => _events.Count;

    /// <summary>The sum of the events' sizes.</summary>
    public long Size => _events.Size;

    /// <summary>Whether a write with events has an unknown outcome.</summary>
    public bool FollowsInDoubt => !_events.Lost.IsEmpty;

    /// <inheritdoc/>
    /// <remarks>They are those of waiting commits.</remarks>
    public bool IsOnlyWaiting => !_waiting.IsEmpty && _memory is Memory.Current && !IsStale && _events.AreAllOfCommits;

    public void Add(StagedEvent added)
    {
        DropThoseOfClear();
        Interleaves |= _events.EndsWithOtherCall;
        _events.Add(added, isLate: _operation is not Operation.None);
        _waiting.OnEventAdded();
        if (OutboxCall.Current is { } call && call[this] is CallEventsOutcome.Stored)
        {
            call[this] = CallEventsOutcome.None;
        }
    }

    /// <summary>Forgets the added events, or in a grain that interleaves those of the current call.</summary>
    public void Discard()
    {
        if (
            OutboxCall.Current?[this] is CallEventsOutcome.Stored or CallEventsOutcome.Lost
            || !_events.TryDiscard(Interleaves)
        )
        {
            // The grain has undone a change whose events are stored, or may be, or one that a read has discarded already.
            Invalidate();
        }
    }

    /// <summary>Stores the state as it is in memory, or clears it, together with some events.</summary>
    public Task CommitAsync(IOutboxState state, StagedEvent[] events, bool isClear)
    {
        RequireFresh(OutboxCall.Current, isCommit: true);
        DropThoseOfClear();
        var commit = new OutboxCommit(isClear ? state.Reset() : null);
        Array.ForEach(events, _events.AddOfCommit);
        _waiting.Add(commit, isClear, state);
        return commit.Done;
    }

    /// <summary>The current call learns that its commit has failed, or has stopped waiting for it.</summary>
    public void OnCommitFailed()
    {
        OnCallFailed(OutboxCall.Current);
        Invalidate();
    }

    /// <summary>The events no longer fit one write. Those that have piled up in failed writes give way, with their changes.</summary>
    public void OnTooLarge()
    {
        if (_events.HasThoseOfFailedWrite)
        {
            Invalidate();
        }
    }

    /// <summary>Reads a stale state again. Calls share one read, because Orleans skips a read that follows another.</summary>
    public Task RefreshAsync(IOutboxState state) =>
        _refreshing.IsCompleted ? _refreshing = ReadAsync(state) : _refreshing;

    /// <summary>A call has got an exception for its changes, and may try to undo them until it ends.</summary>
    public void OnCallFailed(OutboxCall? call)
    {
        call?.Record(this, CallEventsOutcome.Failed);
        _failed.Add(call);
    }

    /// <summary>
    /// Runs a read that the grain asks for. Orleans skips a read that follows a successful operation, so the provider
    /// does not see each one. A failed call must still get a state without its changes, and may then write again.
    /// </summary>
    public async Task ReadForGrainAsync(Func<Task> read)
    {
        if (OutboxCall.Current is not { } call || call[this] is not CallEventsOutcome.Failed)
        {
            await read();
            return;
        }

        if (IsStale)
        {
            Invalidate();
        }

        _failed.Remove(call);
        try
        {
            await _failed.WaitAsync();

            // No write succeeds while the state is stale, so only the first read can be skipped for one.
            await read();
            if (IsStale)
            {
                await read();
            }
        }
        catch (Exception)
        {
            OnCommitFailed();
            throw;
        }

        call[this] = CallEventsOutcome.None;
    }

    /// <summary>Begins a write or clear. Null if it is the outbox's own, and an earlier operation has done its work.</summary>
    /// <exception cref="InconsistentStateException">The state is stale, or the caller's changes were discarded.</exception>
    public EventsOfWrite? Take(bool isClear, bool isOwn)
    {
        if (isOwn)
        {
            _waiting.OnOwnWriteBegun();
        }

        RequireFresh(isOwn ? null : OutboxCall.Current, isCommit: false);
        if (isOwn && _waiting.IsEmpty)
        {
            return null;
        }

        if (!isClear)
        {
            DropThoseOfClear();
        }

        var commits = _waiting.TakeAll();
        _operation = commits is [] ? Operation.Storing : Operation.Committing;
        return new EventsOfWrite(this, _events.Take(), commits, _events.Lost.All, OriginOf(commits, isOwn))
        {
            IsClear = isClear || (isOwn && _waiting.EndWithClear),
            ResetsState = isClear,
        };
    }

    /// <summary>The write or clear is done.</summary>
    public void OnStored(EventsOfWrite taken)
    {
        _operation = Operation.None;
        _memory = Next(_memory, Change.Stored);
        _events.OnStored(taken);
        Array.ForEach(taken.Commits, static commit => commit.Complete());
        if (taken.ResetsState)
        {
            DropAll();
        }
    }

    /// <summary>The write or clear has failed, or has an unknown outcome.</summary>
    public void OnFailed(EventsOfWrite taken, Exception exception)
    {
        _operation = Operation.None;
        _memory = Next(_memory, Change.Failed);
        var hadOtherCall = _events.OnFailed(taken);

        // Another call's event may be for a write that waits, or for this clear. And a delivery must not fail for good
        // because of the events of other calls.
        if (
            taken.Commits.Length > 0
            || (taken.ResetsState && hadOtherCall)
            || taken is { IsLaneFull: true, Origin: WriteOrigin.Mixed }
        )
        {
            Invalidate(exception as RaftBusyException);
        }

        // The cancellation is that of another call, whose write has taken these commits along.
        var reason = exception;
        if (exception is OperationCanceledException)
        {
            reason = taken.Unknown is null
                ? Overtaken()
                : new OutcomeUnknownException(
                    $"The write of state '{StateName}' was cancelled by another call.",
                    exception
                );
        }

        foreach (var commit in Enumerable.Reverse(taken.Commits))
        {
            commit.Fail(this, reason, isReplaced: false);
        }
    }

    /// <summary>A read begins or ends.</summary>
    public void OnReading(bool isReading) => _operation = isReading ? Operation.Reading : Operation.None;

    /// <inheritdoc cref="InDoubtOutboxWrites.AddCopy"/>
    public void OnRewritten(OperationId copy, OperationId? original) => _events.Lost.AddCopy(copy, original);

    /// <inheritdoc/>
    public void OnRead(bool isReplaced)
    {
        if (OutboxCall.Current is { } reader)
        {
            _failed.Remove(reader);
            reader[this] = CallEventsOutcome.None;
        }

        if (isReplaced)
        {
            HasState = true;
            _memory = Next(_memory, Change.Replaced);
            _failed.OnReplaced();
            _events.Lost.Clear();
            DropAll();
        }
    }

    /// <summary>What moves with the state when the activation migrates. Empty if the activation has no such state.</summary>
    public byte[] Encode() =>
        HasState ? _events.Encode(IsStale || !_waiting.IsEmpty || _operation is Operation.Committing) : [];

    /// <summary>Continues after a migration, with what <see cref="Encode"/> has returned, if anything.</summary>
    public void OnMigrated(byte[]? encoded)
    {
        HasState = encoded is not [];
        if (_events.TryDecode(encoded, out var isStale))
        {
            var fresh = Count > 0 ? Memory.Unwritten : Memory.Current;
            _memory = isStale ? Memory.Stale : fresh;
        }
    }

    // Only a read ends staleness. A write that was under way when it began does not.
    private static Memory Next(Memory memory, Change change) =>
        change switch
        {
            Change.Stored => memory is Memory.Stale ? Memory.Stale : Memory.Current,
            Change.Failed => memory is Memory.Stale ? Memory.Stale : Memory.Unwritten,
            Change.Invalidated => Memory.Stale,
            Change.Replaced => Memory.Current,
        };

    private WriteOrigin OriginOf(OutboxCommit[] commits, bool isOwn)
    {
        bool[] areOfDelivery =
        [
            .. _events.AreOfDelivery,
            .. commits.Select(static one => one.IsOfDelivery),
            .. isOwn ? [] : (bool[])[DeliveryContext.IsSet],
        ];
        if (!areOfDelivery.Contains(true))
        {
            return WriteOrigin.Outside;
        }

        return areOfDelivery.Contains(false) ? WriteOrigin.Mixed : WriteOrigin.Delivery;
    }

    private async Task ReadAsync(IOutboxState state)
    {
        await _failed.WaitAsync();
        if (IsStale)
        {
            await state.Storage.ReadStateAsync();
        }
    }

    private void RequireFresh(OutboxCall? call, bool isCommit)
    {
        var isOvertaken = call?[this] >= CallEventsOutcome.Lost;
        if (!IsStale && !isOvertaken)
        {
            return;
        }

        OnCallFailed(call);
        Invalidate();
        _events.OnRejected();
        throw isCommit && call is not null && !isOvertaken
            ? Overtaken()
            : new InconsistentStateException(
                $"State '{StateName}' was not written, because its changes in memory no longer match the events of its "
                    + "outbox: a write has failed, or another call has read or cleared the state. Call ReadStateAsync and "
                    + "make the changes again, or let this exception end the call."
            );
    }

    private RaftUnavailableException Overtaken() =>
        new(
            $"State '{StateName}' and its events were not written, because another call of the grain has failed to write "
                + "the state, or has read or cleared it meanwhile. Repeat the call."
        );

    // The last commit fails first, so that each clear puts back the state that it has found.
    private void Invalidate(Exception? reason = null, bool isReplaced = false)
    {
        _memory = Next(_memory, Change.Invalidated);
        foreach (var commit in Enumerable.Reverse(_waiting.TakeAll()))
        {
            commit.Fail(this, reason ?? Overtaken(), isReplaced);
        }
    }

    // The state in memory is a new one. A call that has yet to write its changes must not succeed, nor undo them in it.
    private void DropAll()
    {
        if (!_waiting.IsEmpty || _events.HasThoseOfLaterWrite)
        {
            Invalidate(isReplaced: true);
        }

        _events.DropAll();
    }

    // The condition only spares each Add a search.
    private void DropThoseOfClear()
    {
        if (_memory is not Memory.Current)
        {
            _events.DropThoseOfClear();
        }
    }
}
