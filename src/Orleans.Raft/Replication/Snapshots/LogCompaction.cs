using Orleans.Raft.Core;

namespace Orleans.Raft.Replication;

/// <summary>Saving a replica's state, and cutting its log below what is saved.</summary>
internal sealed class LogCompaction(ReplicaContext context, ReplicaState state)
{
    private bool _isSaveWanted;
    private LaggingMembers _lagging;

    // The last cut was held back for a member that lacks entries.
    private volatile bool _isHeld;

    // The log outgrew its budget while it was held. The member needs a snapshot now, so holding again gains nothing.
    private bool _isHoldGivenUp;

    // The applied index at the last two sweeps; entries up to the earlier one are old.
    private long _appliedAtSweep;
    private long _oldIndex;

    /// <summary>Completes when no state is being saved.</summary>
    public Task Saving { get; private set; } = Task.CompletedTask;

    private ILogReader Log => context.Settings.Log.Reader;

    /// <summary>A member's silo was lost.</summary>
    public void OnAbsence() => _lagging.OnAbsence(context.Now);

    /// <summary>Entries that a saved state makes superfluous, roughly. Read from any thread.</summary>
    public long CountSuperfluous(long applied) => applied - Log.FirstIndex + 1 - context.Silo.TailEntries;

    /// <summary>
    /// True when the log is to be cut: many of its entries are superfluous, or what it holds takes much room. Read from
    /// any thread.
    /// </summary>
    /// <param name="applied">The applied index.</param>
    /// <param name="entries">Number of superfluous entries from which on a cut is due.</param>
    public bool IsDue(long applied, long entries) =>
        (!_isHeld || IsOverBudget(Log.FirstIndex - 1))
        && (
            CountSuperfluous(applied) >= entries
            // Saving a state as a whole costs its size, so the log may grow that large. Entries that are not applied
            // can't be cut, whatever their size.
            || (
                Log is ISizedLog log
                && log.Bytes > Math.Max(context.Silo.MaxLogBytes, state.SavedBytes)
                && WithoutTail(applied) >= Log.FirstIndex
            )
        );

    /// <summary>
    /// Begins a sweep: entries that were applied before the previous one count as old from now on. Returns true if
    /// cutting them is worth saving the state. Called by the silo's compactor only.
    /// </summary>
    /// <param name="applied">The applied index.</param>
    /// <param name="cutsOld">False to keep old entries all the same.</param>
    public bool Sweep(long applied, bool cutsOld)
    {
        // The member that the log was held for may have caught up.
        _isHeld = false;
        var old = cutsOld && Log is ISizedLog log && log.Bytes > state.SavedBytes ? _appliedAtSweep : 0;
        Volatile.Write(ref _oldIndex, old);
        _appliedAtSweep = applied;
        return old >= Log.FirstIndex;
    }

    /// <summary>
    /// Lets all applied entries count as old if the log is large, and returns true then. Called by the silo's compactor
    /// only.
    /// </summary>
    /// <param name="applied">The applied index.</param>
    /// <param name="leastBytes">The size from which a log is large.</param>
    public bool SweepAll(long applied, long leastBytes)
    {
        if (_isHeld || Log is not ISizedLog log || log.Bytes <= Math.Max(leastBytes, state.SavedBytes))
        {
            return false;
        }

        Volatile.Write(ref _oldIndex, applied);
        return applied >= Log.FirstIndex;
    }

    /// <summary>
    /// Saves a state that is kept in memory; completes the source with true when it is in the state store, to be
    /// flushed by the caller.
    /// </summary>
    /// <param name="applied">The applied index.</param>
    /// <param name="confState">The configuration there.</param>
    /// <param name="isApplying">True while a batch is on its way to the store: it has changed the state already and is
    /// not yet counted as applied.</param>
    /// <param name="saved">Completes with the outcome.</param>
    public void Save(long applied, ConfState confState, bool isApplying, TaskCompletionSource<bool> saved)
    {
        if (
            !state.IsSavedAsWhole
            || !Saving.IsCompleted
            || isApplying
            || applied == 0
            || !Log.TryGetTerm(applied, out var term)
        )
        {
            saved.TrySetResult(!state.IsSavedAsWhole);
            return;
        }

        Saving = SaveAsync(new EntryId(term, applied), confState, saved);
    }

    /// <summary>Saves the state if a follower needs it and the last one saved would not do.</summary>
    public void SaveIfWanted(long applied, ConfState confState, bool isApplying)
    {
        if (_isSaveWanted && !isApplying)
        {
            _isSaveWanted = false;
            Save(applied, confState, isApplying, new TaskCompletionSource<bool>());
        }
    }

    /// <inheritdoc cref="LaggingMembers.FindCutLimit" path="/summary"/>
    public long FindNeeded(ConfState members) => _lagging.FindCutLimit(context, members);

    /// <summary>Up to where the log can be cut; null where there is nothing to cut.</summary>
    /// <param name="applied">The applied index.</param>
    /// <param name="limit">Up to where at most.</param>
    /// <param name="keepsTail">Whether slow followers are left some entries. False when there are some that can't be
    /// read.</param>
    /// <param name="members">The group's configuration.</param>
    public EntryId? FindCut(long applied, long limit, bool keepsTail, ConfState members)
    {
        var saved = Math.Min(context.Silo.StateStore.GetDurableApplied(state.Generation).Position.Index, applied);
        var wanted = keepsTail ? WithoutNeeded(saved, members) : saved;
        var target = Math.Min(wanted, limit);

        // Otherwise each round would flush the state store for a cut that a snapshot holds back.
        _isHeld |= limit < wanted;
        return target >= Log.FirstIndex && Log.TryGetTerm(target, out var term) ? new EntryId(term, target) : null;
    }

    /// <summary>
    /// Cuts the log of a replica that has faulted below what is applied: all that its next start does not need.
    /// </summary>
    public async Task CutFaultedAsync(CancellationToken cancellationToken)
    {
        if (state.Stored.Position.Index < Log.FirstIndex)
        {
            return;
        }

        await context.Silo.StateStore.FlushAsync(cancellationToken).ConfigureAwait(false);
        var durable = context.Silo.StateStore.GetDurableApplied(state.Generation).Position;
        if (durable.Index >= Log.FirstIndex && durable.Index <= Log.LastIndex)
        {
            var batch = new WriteBatch();
            batch.CompactTo(context.Settings.Log, durable);
            await context.Silo.Store.WriteAsync(batch).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// The last saved state, if a follower that needs what the log no longer has can start from it; else one is saved
    /// soon.
    /// </summary>
    public Snapshot? Offer(ConfState present)
    {
        var stored = state.Stored;
        if (
            stored.Position.Index < Log.FirstIndex - 1
            || stored.Position.Index == 0
            || !IsFor(stored.ConfState, present)
        )
        {
            _isSaveWanted = true;
            return null;
        }

        return new Snapshot(stored.Position, stored.ConfState, default);
    }

    /// <summary>Gives memory back.</summary>
    public void Shrink()
    {
        if (Saving.IsCompletedSuccessfully)
        {
            Saving = Task.CompletedTask;
        }
    }

    // A new member does not take a snapshot from before it was added.
    private static bool IsFor(ConfState saved, ConfState present) =>
        present
            .Voters.Concat(present.VotersOutgoing)
            .Concat(present.Learners)
            .All(replica =>
                saved.Voters.Contains(replica)
                || saved.VotersOutgoing.Contains(replica)
                || saved.Learners.Contains(replica)
            );

    private long WithoutNeeded(long saved, ConfState members)
    {
        var needed = _lagging.FindCutLimit(context, members);
        var usual = WithoutTail(saved);
        var old = Math.Min(saved, Volatile.Read(ref _oldIndex));
        var isLacking = needed < Math.Max(usual, old);
        _isHoldGivenUp = needed < usual ? _isHoldGivenUp || IsOverBudget(needed) : _isHoldGivenUp && isLacking;
        _isHeld = isLacking && !_isHoldGivenUp;
        return _isHeld ? needed : Math.Max(usual, old);
    }

    // Whether the entries after an index are more than a log may keep for other members.
    private bool IsOverBudget(long index) =>
        Log.LastIndex - index > context.Silo.MaxHeldEntries
        || (
            Log is ISizedLog log
            && !context.Silo.HasSpareLogBytes
            && log.Bytes > context.Silo.MaxLogBytes
            && log.FindTail(context.Silo.MaxLogBytes) > index + 1
        );

    private long WithoutTail(long saved)
    {
        var rest = saved - context.Silo.TailEntries;
        return Log is ISizedLog log
            ? Math.Max(rest, Math.Min(saved, log.FindTail(context.Silo.MaxLogBytes / 4) - 1))
            : rest;
    }

    private async Task SaveAsync(EntryId position, ConfState confState, TaskCompletionSource<bool> saved)
    {
        try
        {
            saved.TrySetResult(await state.SaveAsync(position, confState).ConfigureAwait(false));
        }
        catch (Exception exception) when (exception is not IOException)
        {
            // The state machine threw, and will on every replica at about the same index. The applied state is intact,
            // so the replica goes on and keeps its log.
            saved.TrySetResult(false);
            ReplicaEvents.LogNotSaved(context.Logger, context.Group, context.Id, position.Index, exception);
        }
        catch (Exception exception)
        {
            saved.TrySetResult(false);
            context.Loop.Post(new ReplicaWork(ReplicaWorkKind.WriteFailed, Payload: exception));
        }
    }
}
