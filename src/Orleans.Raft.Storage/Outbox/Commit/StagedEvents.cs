using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>An event that a grain has added.</summary>
/// <param name="Provider">The name of its stream provider.</param>
/// <param name="Stream">Its stream.</param>
/// <param name="Encoded">A <see cref="PendingEvent"/>.</param>
internal readonly record struct StagedEvent(string Provider, StreamId Stream, ReadOnlyMemory<byte> Encoded)
{
    /// <summary>What it adds to a command, at most.</summary>
    public int Size => Encoded.Length + (3 * Provider.Length) + 16;
}

/// <summary>
/// The events that one activation has for one state, and that are not known to be stored (docs/internals/safety.md#outbox-fate).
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
/// <para>All members run on the activation's scheduler, and Orleans runs one operation of a state at a time.</para>
/// </remarks>
internal sealed class StagedEvents(string stateName, TimeProvider time)
{
    // Orleans never merges or skips a write that can be cancelled, and the provider knows the outbox's own writes by it.
    private static readonly CancellationTokenSource Own = new();

    private readonly FailedCalls _failed = new(time);
    private readonly List<Item> _items = [];
    private readonly List<OutboxCommit> _waiting = [];
    private readonly LostWrites _lost = new();

    // The operation that is under way. A write or clear has the first items.
    private TakenEvents? _taken;
    private bool _isReading;

    // Stands for the outbox's write that is in Orleans' queue, and has not begun.
    private object? _queued;
    private bool _endsWithClear;
    private bool _hasFailed;
    private Task _refreshing = Task.CompletedTask;

    private enum Stage : byte
    {
        New,

        /// <summary>A write of it has failed.</summary>
        OfWrite,

        /// <summary>It was added for a clear that has failed. Only a repetition of that clear takes it.</summary>
        OfClear,
    }

    /// <summary>The state's name.</summary>
    public string StateName => stateName;

    /// <summary>Whether the activation has a state of this name in the provider.</summary>
    public bool HasState { get; private set; }

    /// <summary>Finds that state; null if the grain has made it in an unusual way.</summary>
    public Func<IOutboxState?> FindState { get; set; } = static () => null;

    /// <summary>Whether the grain's calls are known to interleave.</summary>
    public bool Interleaves { get; set; }

    /// <summary>Whether the state in memory must be read again before it is written.</summary>
    public bool IsStale
    {
        get => field || _failed.MayHaveUndone;
        private set;
    }

    public int Count => _items.Count;

    /// <summary>The sum of the events' sizes.</summary>
    public long Size { get; private set; }

    /// <summary>Whether a write with events has an unknown outcome.</summary>
    public bool FollowsLostEvents => !_lost.IsEmpty;

    /// <summary>
    /// Whether all changes in memory are those of waiting commits. A read that finds the record unchanged then leaves
    /// them alone, as Orleans does with a read that follows a write.
    /// </summary>
    public bool IsOnlyWaiting =>
        _waiting.Count > 0 && !_hasFailed && !IsStale && _items.TrueForAll(static one => one.IsOfCommit);

    /// <summary>Whether an operation with this token is the outbox's own write.</summary>
    public static bool IsOwn(CancellationToken token) => token == Own.Token;

    public void Add(StagedEvent added)
    {
        DropThoseOfClear();
        var (call, isLate) = (OutboxCall.Current, _isReading || _taken is not null);
        Interleaves |= _items is [.., { IsOfOtherCall: true }];
        Append(new Item(added) { IsLate = isLate });
        _endsWithClear = false;
        if (call?[this] is CallFate.Stored)
        {
            call[this] = CallFate.None;
        }
    }

    /// <summary>Forgets the added events, or in a grain that interleaves those of the current call.</summary>
    public void Discard()
    {
        var call = OutboxCall.Current;
        var hasOwn = _items.Exists(one => !one.IsOfCommit && one.Call == call);
        var bound = Math.Max(_taken?.Events.Length ?? 0, _lost.Reach);
        if (call?[this] is CallFate.Stored or CallFate.Lost || _items.Take(bound).Any(IsMeant))
        {
            // The grain has undone a change whose events are stored, or may be, or one that a read has discarded already.
            Invalidate();
        }
        else
        {
            Remove(IsMeant);
        }

        bool IsMeant(Item one) =>
            !one.IsOfCommit
            && !one.IsOfOtherCall
            && (!Interleaves || (hasOwn ? one.Call == call : one.Stage is not Stage.OfWrite));
    }

    /// <summary>Stores the state as it is in memory, or clears it, together with some events.</summary>
    public Task CommitAsync(IOutboxState state, StagedEvent[] events, bool isClear)
    {
        RequireFresh(OutboxCall.Current, isCommit: true);
        DropThoseOfClear();
        var commit = new OutboxCommit(isClear ? state.Reset() : null);
        Array.ForEach(events, one => Append(new Item(one) { IsOfCommit = true }));
        _waiting.Add(commit);
        _endsWithClear = isClear;
        if (_queued is null)
        {
            WriteAsync(state, _queued = new object()).Ignore();
        }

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
        if (_items.Exists(static one => one.Stage is Stage.OfWrite))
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
        call?.Note(this, CallFate.Failed);
        _failed.Add(call);
    }

    /// <summary>
    /// Runs a read that the grain asks for. Orleans skips a read that follows a successful operation, so the provider
    /// does not see each one. A failed call must still get a state without its changes, and may then write again.
    /// </summary>
    public async Task ReadForGrainAsync(Func<Task> read)
    {
        if (OutboxCall.Current is not { } call || call[this] is not CallFate.Failed)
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
            await (IsStale ? read() : Task.CompletedTask);
        }
        catch (Exception)
        {
            OnCommitFailed();
            throw;
        }

        call[this] = CallFate.None;
    }

    /// <summary>Begins a write or clear. Null if it is the outbox's own, and an earlier operation has done its work.</summary>
    /// <exception cref="InconsistentStateException">The state is stale, or the caller's changes were discarded.</exception>
    public TakenEvents? Take(bool isClear, bool isOwn)
    {
        _queued = isOwn ? null : _queued;
        RequireFresh(isOwn ? null : OutboxCall.Current, isCommit: false);
        if (isOwn && _waiting.Count == 0)
        {
            return null;
        }

        if (!isClear)
        {
            DropThoseOfClear();
        }

        bool[] origins =
        [
            .. _items.Select(static one => one.IsOfDelivery),
            .. _waiting.Select(static one => one.IsOfDelivery),
            .. isOwn ? [] : (bool[])[DeliveryMark.IsSet],
        ];
        var origin =
            !origins.Contains(true) ? WriteOrigin.Outside
            : origins.Contains(false) ? WriteOrigin.Mixed
            : WriteOrigin.Delivery;
        _taken = new TakenEvents(this, [.. _items.Select(static one => one.Event)], [.. _waiting], _lost.All, origin)
        {
            IsClear = isClear || (isOwn && _endsWithClear),
            ResetsState = isClear,
        };
        _waiting.Clear();
        _items.ForEach(static one => one.Stage = one.Stage is Stage.OfClear ? Stage.New : one.Stage);
        return _taken;
    }

    /// <summary>The write or clear is done.</summary>
    public void OnStored(TakenEvents taken)
    {
        foreach (var one in _items.Take(taken.Events.Length))
        {
            Size -= one.Event.Size;
            (one is { IsOfCommit: false, IsOfOtherCall: true } ? one.Call : null)?.Note(this, CallFate.Stored);
        }

        _items.RemoveRange(0, taken.Events.Length);
        _lost.Clear();
        (_taken, _hasFailed) = (null, false);
        Array.ForEach(taken.Commits, static commit => commit.Complete());
        if (taken.ResetsState)
        {
            DropAll();
        }
    }

    /// <summary>The write or clear has failed, or has an unknown outcome.</summary>
    public void OnFailed(TakenEvents taken, Exception exception)
    {
        (_taken, _hasFailed) = (null, true);
        if (taken.Unknown is { } operation && taken.Events.Length + taken.Commits.Length > 0)
        {
            _lost.Add(new LostWrite(operation, taken.Events.Length));
        }

        var tried = _items.Take(taken.Events.Length).Where(static one => one.Stage is Stage.New).ToList();
        tried.ForEach(one => one.Stage = taken.ResetsState ? Stage.OfClear : Stage.OfWrite);

        // Another call's event may be for a write that waits, or for this clear. And a delivery must not fail for good
        // because of the events of other calls.
        if (
            taken.Commits.Length > 0
            || (taken.ResetsState && tried.Exists(static one => one.IsOfOtherCall))
            || taken is { IsLaneFull: true, Origin: WriteOrigin.Mixed }
        )
        {
            Invalidate(exception as RaftBusyException);
        }

        // The cancellation is that of another call, whose write has taken these commits along.
        var reason =
            exception is not OperationCanceledException ? exception
            : taken.Unknown is null ? Overtaken()
            : new OutcomeUnknownException(
                $"The write of state '{stateName}' was cancelled by another call.",
                exception
            );
        foreach (var commit in Enumerable.Reverse(taken.Commits))
        {
            commit.Fail(this, reason, isReplaced: false);
        }
    }

    /// <summary>A read begins or ends.</summary>
    public void OnReading(bool isReading) => _isReading = isReading;

    /// <inheritdoc cref="LostWrites.AddCopy"/>
    public void OnRewritten(OperationId copy, OperationId? original) => _lost.AddCopy(copy, original);

    /// <summary>A read is done, and no lost write can be applied any more.</summary>
    /// <param name="isReplaced">Whether it has replaced the state in memory.</param>
    public void OnRead(bool isReplaced)
    {
        if (OutboxCall.Current is { } reader)
        {
            _failed.Remove(reader);
            reader[this] = CallFate.None;
        }

        if (isReplaced)
        {
            (IsStale, HasState, _hasFailed) = (false, true, false);
            _failed.OnReplaced();
            _lost.Clear();
            DropAll();
        }
    }

    /// <summary>What moves with the state when the activation migrates. Empty if the activation has no such state.</summary>
    public byte[] Encode()
    {
        (OutboxLane, ReadOnlyMemory<byte>)[] events =
        [
            .. _items.Select(static one => (new OutboxLane(one.Event.Provider, 0), one.Event.Encoded)),
        ];
        var isStale = IsStale || _waiting.Count > 0 || _taken is { Commits.Length: > 0 };
        byte[] notes = [isStale ? (byte)1 : (byte)0, .. _items.Select(static one => (byte)one.Stage)];
        return HasState ? new OutboxWrite(notes, 0, _lost.All, events).Encode() : [];
    }

    /// <summary>Continues after a migration, with what <see cref="Encode"/> has returned, if anything.</summary>
    public void OnMigrated(byte[]? encoded)
    {
        HasState = encoded is not [];
        if (OutboxMessage.TryDecode(encoded, out var message) && OutboxWrite.TryDecode(message.Body) is { } moved)
        {
            // Release 0.2.0 sends no notes, and they read as zeros.
            var notes = new ByteReader(moved.Command);
            (IsStale, _hasFailed) = (notes.Byte() != 0, moved.Events.Count > 0);
            moved.Lost.ToList().ForEach(_lost.Add);
            foreach (var (lane, content) in moved.Events)
            {
                var one = new StagedEvent(lane.Provider, PendingEvent.Decode(content).Stream, content);
                Append(new Item(one) { Stage = (Stage)notes.Byte() });
            }
        }
    }

    private async Task ReadAsync(IOutboxState state)
    {
        await _failed.WaitAsync();
        await (IsStale ? state.Storage.ReadStateAsync() : Task.CompletedTask);
    }

    private async Task WriteAsync(IOutboxState state, object turn)
    {
        try
        {
            await state.Storage.WriteStateAsync(Own.Token);
        }
        catch (Exception exception) when (_queued == turn)
        {
            // It has not reached the provider. The commits of a write that has are told by OnFailed.
            _queued = null;
            Invalidate(exception);
        }
    }

    private void RequireFresh(OutboxCall? call, bool isCommit)
    {
        var isOvertaken = call?[this] >= CallFate.Lost;
        if (!IsStale && !isOvertaken)
        {
            return;
        }

        OnCallFailed(call);
        Invalidate();
        _items.ForEach(static one => one.Stage = Stage.OfWrite);
        throw isCommit && call is not null && !isOvertaken
            ? Overtaken()
            : new InconsistentStateException(
                $"State '{stateName}' was not written, because its changes in memory no longer match the events of its "
                    + "outbox: a write has failed, or another call has read or cleared the state. Call ReadStateAsync and "
                    + "make the changes again, or let this exception end the call."
            );
    }

    private RaftUnavailableException Overtaken() =>
        new(
            $"State '{stateName}' and its events were not written, because another call of the grain has failed to write "
                + "the state, or has read or cleared it meanwhile. Repeat the call."
        );

    private void Invalidate(Exception? reason = null, bool isReplaced = false)
    {
        IsStale = true;
        foreach (var commit in Enumerable.Reverse(_waiting))
        {
            commit.Fail(this, reason ?? Overtaken(), isReplaced);
        }

        _waiting.Clear();
    }

    // The state in memory is a new one. A call that has yet to write its changes must not succeed, nor undo them in it.
    private void DropAll()
    {
        if (
            _waiting.Count > 0
            || _items.Exists(static one =>
                one is { IsOfCommit: false, Stage: Stage.New } && (one.IsLate || one.IsOfOtherCall)
            )
        )
        {
            Invalidate(isReplaced: true);
        }

        Lose(static _ => true);
    }

    private void DropThoseOfClear()
    {
        if (_hasFailed && _items.FindIndex(static one => one.Stage is Stage.OfClear) is >= 0 and var first)
        {
            _lost.AbandonFrom(first);
            Lose(static one => one.Stage is Stage.OfClear);
        }
    }

    private void Lose(Predicate<Item> isLost)
    {
        foreach (var one in _items.FindAll(one => !one.IsOfCommit && one.IsOfOtherCall && isLost(one)))
        {
            one.Call!.Note(this, CallFate.Lost);
        }

        Remove(isLost);
    }

    private void Append(Item item)
    {
        _items.Add(item);
        Size += item.Event.Size;
    }

    private void Remove(Predicate<Item> isMeant)
    {
        _items.RemoveAll(isMeant);
        Size = _items.Sum(static one => (long)one.Event.Size);
    }

    /// <summary>An event, and the call that has made it.</summary>
    private sealed class Item(StagedEvent staged)
    {
        public StagedEvent Event => staged;

        public OutboxCall? Call { get; } = OutboxCall.Current;

        public bool IsOfDelivery { get; } = DeliveryMark.IsSet;

        public bool IsOfCommit { get; init; }

        /// <summary>Whether it was added while an operation was under way.</summary>
        public bool IsLate { get; init; }

        public Stage Stage { get; set; }

        public bool IsOfOtherCall => Call is { IsRunning: true } && Call != OutboxCall.Current;
    }
}
