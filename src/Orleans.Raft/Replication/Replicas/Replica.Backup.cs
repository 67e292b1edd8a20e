using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <content>
/// A replica's part in a backup (docs/safety/backups.md#backup-barrier). A leader joins a <see cref="ProposalPause"/>,
/// and appends a barrier entry when the hold is released. Each replica that applies the barrier entry opens a view of
/// its rows there.
/// </content>
internal sealed partial class Replica
{
    /// <summary>Joins a hold that has not begun yet; false if this replica does not lead. It may stay asleep.</summary>
    public Task<bool> JoinAsync(ProposalPause hold) =>
        AskAsync(() =>
        {
            if (Node.Role != RaftRole.Leader || !hold.IsOpen)
            {
                return false;
            }

            _context.Held = new PausedLeader(hold, Node.Term);
            return true;
        });

    /// <summary>
    /// Leaves a hold that has ended, and proposes what has gathered. Returns the index of the barrier entry, or 0 if it
    /// appended none. The task never completes if the replica has ended.
    /// </summary>
    public Task<long> LeaveAsync(ProposalPause hold)
    {
        // Not a question, which a hanging replica would refuse: it would then never release its writes.
        var index = new TaskCompletionSource<long>(TaskCreationOptions.RunContinuationsAsynchronously);
        PostAction(() => index.SetResult(Leave(hold)));
        return index.Task;
    }

    /// <summary>Whether an entry is applied here; from any thread.</summary>
    public bool HasApplied(long index) => Volatile.Read(ref _applied) >= index;

    /// <summary>Whether the replica has a view at a barrier entry.</summary>
    public Task<bool> HasViewAsync(Guid barrierId) =>
        AskAsync(() => _state is StoredReplicaState stored && stored.Views.Contains(barrierId));

    /// <summary>
    /// Keeps the view at a barrier entry open for another while, or closes it; from any thread. A view keeps
    /// overwritten rows on the disk, so a full disk closes it too.
    /// </summary>
    public void KeepView(Guid barrierId, bool isNeeded)
    {
        if (
            _state is StoredReplicaState stored
            && !(isNeeded && !Silo.Store.IsFull && stored.Views.TryRenew(barrierId))
        )
        {
            stored.Views.Close(barrierId);
        }
    }

    /// <summary>Writes the commit index to the log, so that a restart applies at once what is applied now.</summary>
    public void PostStoreCommit() => PostAction(_appends.StoreCommit);

    private long Leave(ProposalPause hold)
    {
        if (_context.Held is not { } held || held.Hold != hold)
        {
            return 0;
        }

        // In another term, the log may have commands that another leader proposed after the backup's moment.
        _context.Held = null;
        if (!hold.IsReleased || Node.Role != RaftRole.Leader || Node.Term != held.Term)
        {
            return 0;
        }

        WakeUp(isLeaderLost: false);
        return Node.Propose(CommandCodec.EncodeBarrierEntry(hold.BarrierId), _context.Now).IsAccepted
            ? Node.LastIndex
            : 0;
    }

    // Called when a batch is in the state store. False if the batch did not end with a backup's barrier entry.
    private bool TryOpenBarrierView()
    {
        if (_context.PassedBarrier is not { } passed)
        {
            return false;
        }

        _context.PassedBarrier = null;
        _applied = Math.Max(_applied, _executed);

        // A snapshot may have replaced the rows meanwhile.
        if (_state is StoredReplicaState stored && stored.Stored.Position.Index == passed.Index)
        {
            stored.Views.OpenAtBarrier(passed.BarrierId, stored.Generation);
        }

        return true;
    }
}
