using System.Collections.Immutable;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <content>Requests to a replica from outside: changes of members, hand-overs, compaction, promises.</content>
internal sealed partial class Replica
{
    private ChecksumEntries ChecksumEntries =>
        LazyInitializer.EnsureInitialized(ref _checksumEntries, static () => new ChecksumEntries());

    /// <summary>Tells the replica on which silos the group's members are.</summary>
    public void PostMembers(IReadOnlyList<GroupMember> members) =>
        PostAction(() =>
        {
            foreach (var member in members)
            {
                _context.Peers.Add(member.Replica, member.Silo);
            }
        });

    /// <summary>
    /// If this replica leads, takes the next step towards a placement and returns what is left to do.
    /// </summary>
    /// <param name="placement">Where the replicas are to be.</param>
    /// <param name="partial">Replicas that lack a part of the state although their logs have caught up.</param>
    public Task<MembershipStep> ApproachAsync(GroupPlacement placement, ImmutableArray<ReplicaId> partial) =>
        AskAsync(() => Approach(placement, partial));

    /// <summary>If this replica leads, hands leadership to the most caught-up voter whose silo is eligible.</summary>
    public void PostHandOver(Func<string, bool> isEligible, string reason) =>
        PostAction(() => _handOver.To(isEligible, reason));

    /// <summary>The same because the silo stops; may be repeated (<see cref="HandOver.OnSiloStops"/>).</summary>
    public void PostLastHandOver(Func<string, bool> isEligible) => PostAction(() => _handOver.OnSiloStops(isEligible));

    /// <summary>If this replica leads, hands leadership to another one.</summary>
    public Task<TransferResult> TransferAsync(ReplicaId to) => AskAsync(() => _handOver.To(to));

    /// <inheritdoc cref="HandOver.OnRequested"/>
    public void OnLeadershipRequested(long term) => _handOver.OnRequested(term);

    /// <summary>If this replica leads, proposes a checksum entry.</summary>
    public Task<ProposeResult> ProposeChecksumAsync(Guid checksumId) =>
        AskAsync(() => Node.Propose(CommandCodec.EncodeChecksumEntry(checksumId), _context.Now));

    /// <summary>The checksum at a checksum entry, when this replica has passed it.</summary>
    public Task<StateChecksum> ChecksumAsync(Guid checksumId) => ChecksumEntries.GetAsync(checksumId);

    /// <summary>
    /// True when the log is to be cut: many of its entries are superfluous, or what it holds takes much room. Read from
    /// any thread.
    /// </summary>
    /// <param name="entries">Number of superfluous entries from which on a cut is due.</param>
    public bool IsCutDue(long entries) => _compaction.IsDue(Volatile.Read(ref _applied), entries);

    /// <inheritdoc cref="LogCompaction.Sweep"/>
    public bool Sweep(bool cutsOld) => _compaction.Sweep(Volatile.Read(ref _applied), cutsOld);

    /// <summary>Calls <see cref="LogCompaction.SweepAll"/> if it has applied nothing for some time.</summary>
    public bool SweepIfIdle(TimeSpan idle, long leastBytes) =>
        _context.Clock.Now - _applyingSince >= idle && _compaction.SweepAll(Volatile.Read(ref _applied), leastBytes);

    /// <summary>The last index that was cut from the log; read from any thread.</summary>
    public long CompactedIndex => _context.Settings.Log.Reader.FirstIndex - 1;

    /// <summary>Entries in the log that a saved state makes superfluous, roughly; read from any thread.</summary>
    public long CompactableEntries => _compaction.CountSuperfluous(Volatile.Read(ref _applied));

    /// <summary>
    /// Saves a state that is kept in memory; true when it is in the state store, to be flushed by the caller.
    /// </summary>
    public Task<bool> SaveAsync()
    {
        var saved = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        PostAction(() => _compaction.Save(_applied, _confState, isApplying: _applying is not null, saved));
        return saved.Task;
    }

    /// <summary>Cuts the log below what the state store has on disk.</summary>
    /// <param name="keepsTail">Whether slow followers are left some entries. False when there are some that can't be
    /// read.</param>
    public void PostCompact(bool keepsTail = true) => PostAction(() => Compact(long.MaxValue, keepsTail));

    /// <summary>Cuts the log up to an index, as far as the state store has that on disk.</summary>
    /// <param name="index">The index.</param>
    /// <param name="sparesLagging">Whether the entries stay that other members lack.</param>
    public void PostCompactTo(long index, bool sparesLagging) =>
        PostAction(() =>
            Compact(sparesLagging ? Math.Min(index, _compaction.FindNeeded(_confState)) : index, keepsTail: false)
        );

    private void Compact(long limit, bool keepsTail)
    {
        limit = Math.Min(limit, _tasks?.Sender.FindCutLimit() ?? long.MaxValue);
        if (_compaction.FindCut(_applied, limit, keepsTail, _confState) is { } cut)
        {
            var append = _appends.Next();
            append.Batch.CompactTo(_context.Settings.Log, cut);
            ReplicaEvents.LogCompacted(_context.Logger, Group, Id, Node.Term, cut.Index);
            Write(append);
        }
    }

    /// <summary>
    /// Cuts the log of a replica that has faulted below what is applied: all that its next start does not need.
    /// </summary>
    public Task CutFaultedAsync(CancellationToken cancellationToken) => _compaction.CutFaultedAsync(cancellationToken);

    /// <summary>
    /// The last saved state, if a follower that needs what the log no longer has can start from it. Called by the node.
    /// </summary>
    public Snapshot? OfferSnapshot() => IsQuarantined ? null : _compaction.Offer(_confState);

    /// <summary>
    /// Promises not to apply a command; false if the state machine has seen it without throwing. The promise holds for
    /// this object: the caller writes it down.
    /// </summary>
    public Task<bool> PromiseAsync(SkippedCommand command) =>
        StoppedAt is { } place && place == new CommandLogPosition(command.Index, command.Offset)
            ? Task.FromResult(true)
            : AskAsync(() => Promise(command));

    /// <summary>
    /// True while the replica is still bound to skip a command, although the operator's request to skip it was
    /// withdrawn. The silo has no record of that if its call had timed out before the replica agreed.
    /// </summary>
    public bool HasWithdrawnPromise(Catalog catalog) => _skipped.HasWithdrawnPromise(catalog);

    private bool Promise(SkippedCommand command)
    {
        if (Math.Max(_executed, _applied) >= command.Index)
        {
            return false;
        }

        var mayBeApplied = Math.Max(Node.Committed, _lastAtStart);
        if (mayBeApplied >= command.Index)
        {
            // After a crash the replica applies entries again whose callers already have their answers. Neither the
            // state nor the commit index on disk shows that, since an answer waits for neither.
            throw Silo.Errors.Refused(
                $"{Group}: replica {Id} has yet to apply entries up to {mayBeApplied}, and may have applied "
                    + $"{command.Index} before it restarted. The request is repeated, and can be decided when "
                    + "the group has a leader: "
                    + $"where the other replicas have stopped at that entry, restart their silos."
            );
        }

        _skipped.Promise(command);
        return true;
    }

    private void Configure(ConfState state)
    {
        _confState = state;
        _lastBeforeConfiguration = Node.LastIndex;
    }

    // An answer counts for an election timeout, but the loss of a silo is often known at once.
    private RaftStatus StatusForPlan()
    {
        var status = Node.Status();
        return status with { Peers = [.. status.Peers.Select(Corrected)] };

        PeerStatus Corrected(PeerStatus peer)
        {
            var isSilent = peer.Id != Id && _context.Peers.TryFind(peer.Id, out var known) && !Silo.IsAlive(known.Silo);
            return isSilent ? peer with { IsRecentlyActive = false } : peer;
        }
    }

    private MembershipStep Approach(GroupPlacement placement, ImmutableArray<ReplicaId> partial)
    {
        var step = MembershipPlanner.Next(StatusForPlan(), placement, partial);
        if (_isAsleep && !step.IsDone && Node.Role == RaftRole.Leader)
        {
            // That step counts on answers from before the sleep. Waking discards them
            // (docs/safety/liveness.md#drains).
            WakeUp(isLeaderLost: false);
            step = MembershipPlanner.Next(StatusForPlan(), placement, partial);
        }

        // A replica whose apply is blocked may be waiting for the removed replicas to be dropped, so its commit index
        // counts.
        var reached = _applyBlockedReason is null ? _applied : Node.Committed;
        if ((step.IsDone || !step.Left.IsEmpty) && reached <= _lastBeforeConfiguration)
        {
            // A removed replica keeps its data until a majority of the remaining ones has all committed entries: its
            // acknowledgement may have committed the change. A new leader's log may also hold changes that are not in
            // force yet.
            if (Node.LastIndex <= _lastBeforeConfiguration)
            {
                Node.Propose(ReadOnlyMemory<byte>.Empty, _context.Now);
            }

            step = MembershipStep.Wait("waits until a majority of the members has all that is committed");
        }

        if (!step.IsDone && Node.Role == RaftRole.Leader)
        {
            // A sleeping leader sends nothing, so the replica that is to catch up or to answer never would.
            WakeUp(isLeaderLost: false);
        }

        if (step.Change is { } change)
        {
            var result = Node.ProposeConfChange(change, _context.Now);
            ReplicaEvents.LogMembership(_context.Logger, Group, Id, Node.Term, step.Description, result);
        }
        else if (!step.TransferTo.IsNone)
        {
            var result = Node.TransferLeadership(step.TransferTo, _context.Now);
            ReplicaEvents.LogHandOver(_context.Logger, Group, Id, Node.Term, step.TransferTo, step.Description, result);
        }

        return step;
    }
}
