using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;

namespace Orleans.Raft.Core;

/// <content>Output: messages, and the hand-over of work to the host in both modes of storage.</content>
public sealed partial class RaftNode
{
    /// <summary>True when <see cref="Ready"/> has something.</summary>
    public bool HasReady =>
        _fault is null
        && !_isAdvancePending
        // A snapshot to store and appends that are due need no test of their own: they always come with one of these
        // conditions, which SweepOutput checks.
        && (
            CurrentSoftState != _readySoftState
            || CurrentHardState != _readyHardState
            || _messages.Count > 0
            || _afterAppend.Count > 0
            || _log.Unstable.HasNextEntries
            || _log.HasNextCommitted(AppliesUnstable)
            || _readStates.Count > 0
        );

    /// <summary>
    /// Takes the pending work. In synchronous mode the host stores hard state, entries and snapshot, then sends the
    /// messages, applies the committed entries, and calls <see cref="Advance"/>. In asynchronous mode the messages to
    /// the local threads carry all work to store and apply.
    /// </summary>
    /// <returns>A view, valid until the next call of this method.</returns>
    public Ready Ready()
    {
        var ready = _ready ??= new Ready();
        ready.Clear();
        if (_fault is not null || _isAdvancePending)
        {
            return ready;
        }

        try
        {
            // If filling faults the node, the host gets an empty Ready.
            FillReady(ready);
            return ready;
        }
        catch (Exception exception)
        {
            Fail(exception);
            ready.Clear();
            return ready;
        }
    }

    /// <summary>Synchronous mode: the work of a Ready is done. Does nothing in asynchronous mode.</summary>
    public void Advance(Ready ready)
    {
        ArgumentNullException.ThrowIfNull(ready);
        if (!_isAdvancePending || !EnterUntimed(Input.Of(nameof(Advance))))
        {
            return;
        }

        try
        {
            Invariant.Holds(ReferenceEquals(ready, _ready), $"the Ready of another node is advanced: {this}");
            _isAdvancePending = false;
            // Steps the messages in the order of their creation, as the local threads deliver them in asynchronous
            // mode, so that both modes make the same decisions.
            foreach (var message in _stepsOnAdvance)
            {
                Invariant.Holds(
                    message.To == Id,
                    $"what is for another replica waits for this one's Advance: {message}"
                );
                StepWithTerm(message);
                Recycle(message);
            }

            _stepsOnAdvance.Clear();
            Leave(Accept());
        }
        catch (Exception exception)
        {
            Fail(exception);
        }
    }

    /// <summary>
    /// Returns a message that is no longer in use to the pool. Optional: other messages are garbage-collected. The
    /// message's responses are separate messages; the code that delivers them recycles them, after the message that
    /// carried them.
    /// </summary>
    public void Recycle(Message message)
    {
        ArgumentNullException.ThrowIfNull(message);
        _pool.Return(message);
    }

    /// <summary>
    /// From now on the node hands out committed entries only when more than <paramref name="count"/> are ready; 0 means
    /// at once. To the protocol this looks like a host that applies slowly.
    /// </summary>
    internal void GatherCommitted(int count) => _log?.Gathered = count;

    private Message NewMessage(MessageType type, ReplicaId to)
    {
        var message = _pool.Rent();
        message.Type = type;
        message.From = Id;
        message.To = to;
        return message;
    }

    private void Post(MessageType type, ReplicaId to, long term, long index = 0)
    {
        var message = NewMessage(type, to);
        message.Term = term;
        message.Index = index;
        Send(message);
    }

    /// <summary>
    /// Queues a message: sets its term, and holds it back until the next write is durable if its type requires that.
    /// </summary>
    private void Send(Message message)
    {
        // Every protocol message passes here, so none can bypass the wait for the disk.
        var ownTerm = message.Type.CarriesOwnTerm();
        Invariant.Holds(ownTerm == (message.Term != 0) || message.Reject, $"only votes choose their term: {message}");
        if (!ownTerm && message.Type is not (MessageType.MsgProp or MessageType.MsgReadIndex))
        {
            message.Term = Term;
        }

        if (message.Type.WaitsForDisk() || (message.Type is MessageType.MsgVote && _config.VoteRequestsWaitForDisk))
        {
            // Rejections wait too: they carry a term, which this replica must not lose once others have acted on it
            // (Raft §5.1; etcd's msgsAfterAppend).
            _afterAppend.Add(message);
            return;
        }

        Invariant.Holds(message.To != Id, $"a message to itself must wait for the disk: {message}");
        Invariant.Holds(
            Role is RaftRole.Leader || !message.Type.IsFromLeader(),
            $"only a leader sends this: {message} while {this}"
        );
        _messages.Add(message);
    }

    /// <summary>
    /// Moves all pending work into the Ready. The node hands work out only once, so the host must do all of it. The
    /// steps depend on each other in this order: messages, entries to write, entries to apply.
    /// </summary>
    private void FillReady(Ready ready)
    {
        // Comes first, because it creates messages and an acknowledgement that waits for the disk.
        SendWhatIsDue();
        if (CurrentSoftState != _readySoftState)
        {
            ready.SoftState = _readySoftState = CurrentSoftState;
        }

        var hardState = CurrentHardState;
        AssertGrows(hardState);
        var mustPersistTerm = hardState.Term != _readyHardState.Term || hardState.Vote != _readyHardState.Vote;
        if (hardState != _readyHardState)
        {
            ready.HardState = _readyHardState = hardState;
        }

        ready.Snapshot = _log.Unstable.HasNextSnapshot ? _log.Unstable.Snapshot : null;
        // Answers to reads were confirmed before this Ready, so they depend on nothing else in it and don't wait for
        // the disk.
        ready.TakeReadStates(_readStates);
        _messages = ready.SwapMessages(_messages);
        Invariant.Holds(_messages.Count == 0, $"{_messages.Count} messages would leave twice: {this}");
        // Reads that arrive from now on are later than this Ready's heartbeats, and need a new round.
        _reads.CloseRound();

        // A change of only the commit index needs no fsync: after a power loss the replica learns that index again, at
        // the latest with the next leader's first commit.
        ready.MustSync = _log.Unstable.HasNextEntries || mustPersistTerm;
        if (_config.AsyncStorageWrites)
        {
            FillAsynchronously(ready);
        }
        else
        {
            FillSynchronously(ready);
        }

        _afterAppend.Clear();
        _log.Unstable.AcceptInProgress();
        Invariant.Holds(
            !_log.Unstable.HasNextEntries && !_log.Unstable.HasNextSnapshot,
            $"something was not handed out to be written: {_log}"
        );
        var committed = CollectionsMarshal.AsSpan(ready.CommittedList);
        if (committed.Length > 0)
        {
            Invariant.Holds(
                committed[0].Index == _log.Applying + 1,
                $"entries to apply start at {committed[0].Id}: {_log}"
            );
            Invariant.Holds(
                committed[^1].Index == _log.Applying + committed.Length,
                $"entries to apply end at {committed[^1].Id}: {_log}"
            );
            Invariant.Holds(ready.Snapshot is null, $"entries are applied over a snapshot that is not stored: {_log}");
            _log.AcceptApplying(committed[^1].Index, EntrySize.Of(committed), AppliesUnstable);
        }

        AssertReady(ready);
    }

    /// <summary>
    /// Checks the invariant that all of Raft rests on: the stored term and commit index never fall, and a replica votes
    /// once per term (Raft §5.2).
    /// </summary>
    private void AssertGrows(in HardState next)
    {
        var stored = _readyHardState;
        Invariant.Holds(next.Term >= stored.Term, $"{next} after {stored}");
        Invariant.Holds(next.Commit >= stored.Commit, $"{next} after {stored}");
        Invariant.Holds(
            next.Term > stored.Term || stored.Vote.IsNone || next.Vote == stored.Vote,
            $"a second vote: {next} after {stored}"
        );
    }

    private void FillSynchronously(Ready ready)
    {
        // Entries to apply may be among those to store: the host stores first, so applying never runs ahead of the
        // disk.
        ReadNextUnstable(ready.EntryList);
        _log.ReadNextCommitted(AppliesUnstable, ready.CommittedList);
        _isAdvancePending = true;
        Invariant.Holds(
            _stepsOnAdvance.Count == 0,
            $"{_stepsOnAdvance.Count} answers of an earlier Ready were never stepped: {this}"
        );
        // The host sends only after it has stored, so answers to other replicas go with the other messages. Answers to
        // this replica itself are stepped in Advance.
        foreach (var message in _afterAppend)
        {
            if (message.To == Id)
            {
                _stepsOnAdvance.Add(message);
            }
            else
            {
                ready.MessageList.Add(message);
            }
        }

        // Same order as in asynchronous mode: first the report of the write, then the report of the applied entries.
        if (NeedsAppendAnswer(ready))
        {
            _stepsOnAdvance.Add(AppendAnswer(ready));
        }

        if (ready.CommittedList.Count > 0)
        {
            var applied = NewMessage(MessageType.MsgStorageApplyResp, Id);
            applied.From = ReplicaId.ApplyThread;
            applied.OwnEntries().AddRange(ready.CommittedList);
            _stepsOnAdvance.Add(applied);
        }
    }

    // Sends the work in messages to two local threads. Each thread handles its messages in order, and delivers a
    // message's responses once that message and all earlier ones are done.
    private void FillAsynchronously(Ready ready)
    {
        // A snapshot raises the commit index, so it always comes with a hard state.
        Invariant.Holds(
            ready.Snapshot is null || ready.HardState is not null,
            $"a snapshot holds more than is committed here: {_log}"
        );

        // Entries may need writing although no answer waits for them: a leader that has stepped down since it took
        // proposals does not acknowledge them, but they stay in its log.
        if (_log.Unstable.HasNextEntries || ready.HardState is not null || _afterAppend.Count > 0)
        {
            var append = NewMessage(MessageType.MsgStorageAppend, ReplicaId.AppendThread);
            if (ready.HardState is { } hardState)
            {
                // Sets term, vote and commit together: the append thread takes term 0 to mean that there is no hard
                // state to write.
                Invariant.Holds(
                    hardState.Term > 0 || hardState.Vote.IsNone,
                    $"a vote in no term is to be stored: {hardState}"
                );
                (append.Term, append.Vote, append.Commit) = hardState;
            }

            append.Snapshot = ready.Snapshot;
            ReadNextUnstable(append.OwnEntries());
            ready.UseEntries(append.OwnEntries());
            append.OwnResponses().AddRange(_afterAppend);
            if (NeedsAppendAnswer(ready))
            {
                // Must follow the replica's own MsgAppResp, which looks up the terms of entries that this answer may
                // release from memory.
                append.OwnResponses().Add(AppendAnswer(ready));
            }

            ready.MessageList.Add(append);
        }

        // A separate message: applying may take long, and only reads have to wait for it, not writes to the disk.
        if (_log.HasNextCommitted(AppliesUnstable))
        {
            Invariant.Holds(
                !_log.HasPendingSnapshot,
                $"entries are applied over a snapshot that is not stored: {_log}"
            );
            var apply = NewMessage(MessageType.MsgStorageApply, ReplicaId.ApplyThread);
            _log.ReadNextCommitted(AppliesUnstable, apply.OwnEntries());
            ready.UseCommitted(apply.OwnEntries());
            var applied = NewMessage(MessageType.MsgStorageApplyResp, Id);
            applied.From = ReplicaId.ApplyThread;
            applied.OwnEntries().AddRange(apply.OwnEntries());
            apply.OwnResponses().Add(applied);
            ready.MessageList.Add(apply);
        }
    }

    private void ReadNextUnstable(List<Entry> into)
    {
        var unstable = _log.Unstable;
        if (unstable.HasNextEntries)
        {
            into.AddRange(unstable.Slice(unstable.NextIndex, unstable.EndIndex));
        }
    }

    // True while any entry is not known to be durable, even if this write has no entries: otherwise the tail would stay
    // in memory after the answer to its write was dropped. The report of a snapshot is never dropped, so only the write
    // that has the snapshot reports it.
    private bool NeedsAppendAnswer(Ready ready) => _log.Unstable.Count > 0 || ready.Snapshot is not null;

    /// <summary>
    /// Creates the append thread's answer. It has the current term and names the end of the whole unstable tail, not
    /// only of this write; otherwise the tail would never be released after a term change without new entries. The node
    /// ignores the position if the term has changed again: the tail may have been replaced and then restored (ABA).
    /// </summary>
    private Message AppendAnswer(Ready ready)
    {
        var answer = NewMessage(MessageType.MsgStorageAppendResp, Id);
        answer.From = ReplicaId.AppendThread;
        answer.Term = Term;
        if (_log.Unstable.Count > 0)
        {
            (answer.LogTerm, answer.Index) = _log.LastId;
            Invariant.Holds(
                answer.LogTerm <= Term,
                $"the log holds an entry of a term that has not begun: {_log} in {Term}"
            );
        }

        answer.Snapshot = ready.Snapshot;
        return answer;
    }
}
