using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// What a replica writes to its log: entries, term, vote and commit index. Writes may complete in any order; what
/// depends on them follows in the order in which they were begun. Messages to other replicas go to their channels as
/// the write completes, without a turn of the replica; the node's messages to itself are handed out. Those from a
/// snapshot's write on wait until the replica has switched to it (docs/safety/disk.md#snapshots).
/// </summary>
internal sealed class AppendQueue(ReplicaContext context)
{
    // Guards the order of the writes and their being durable against the threads that complete them.
    private readonly Lock _gate = new();

    // Writes on their way to the disk, in order, and finished ones for reuse. Intrusive lists, because a silo holds
    // thousands of replicas that write nothing.
    private PendingAppend? _first;
    private PendingAppend? _last;
    private PendingAppend? _spare;

    // A snapshot's write was taken out, and the replica has not switched to it yet.
    private bool _isSwitching;

    // The hard state in the log, pending writes included, and the commit index that the node has reached since.
    private HardState _stored = context.Settings.Log.Reader.InitialState.HardState;
    private long _committed;
    private long _lastTick;

    /// <summary>True when nothing is on its way to the disk.</summary>
    public bool IsEmpty => _first is null;

    /// <summary>Up to here the log may hold a change of members, writes that are on their way included.</summary>
    public long LastChangeOfMembers { get; private set; } = context.Settings.Log.Reader.LastIndex;

    /// <summary>Writes that are done and kept to be used again.</summary>
    public int SpareCount
    {
        get
        {
            var count = 0;
            for (var spare = _spare; spare is not null; spare = spare.Next)
            {
                count++;
            }

            return count;
        }
    }

    /// <summary>A write to be filled and given to <see cref="Write"/>.</summary>
    public PendingAppend Next()
    {
        if (_spare is not { } append)
        {
            return new PendingAppend();
        }

        _spare = append.Next;
        append.Next = null;
        return append;
    }

    /// <summary>Adds the entries of the node's message, and its term, vote and commit index.</summary>
    /// <remarks>
    /// A change of only the commit index causes no write: it goes with the next entries, or by itself when none come.
    /// After a crash it is found again, at the latest by the next leader's first commit; what was applied counts as
    /// committed then.
    /// </remarks>
    public void Add(PendingAppend append, Message message)
    {
        append.Batch.Append(context.Settings.Log, message.Entries);
        foreach (var entry in message.Entries.AsSpan())
        {
            if (entry.Type != EntryType.EntryNormal)
            {
                LastChangeOfMembers = Math.Max(LastChangeOfMembers, entry.Index);
            }
        }

        var state = new HardState(message.Term, message.Vote, message.Commit);
        if (state == default)
        {
            // The hard state is unchanged since the node last reported it, as with most entries of a leader.
            if (_committed > _stored.Commit && !append.Batch.IsEmpty)
            {
                Store(append, _stored with { Commit = _committed });
            }

            return;
        }

        _committed = state.Commit;
        if (state.Term != _stored.Term || state.Vote != _stored.Vote || !append.Batch.IsEmpty)
        {
            Store(append, state);
        }
    }

    /// <summary>
    /// Begins a write. True when there was nothing to write: then it is complete, and its responses only wait for those
    /// of earlier writes.
    /// </summary>
    public bool Write(PendingAppend append)
    {
        lock (_gate)
        {
            _last = _first is null ? _first = append : _last!.Next = append;
        }

        if (append.Batch.IsEmpty)
        {
            Complete(append);
            return true;
        }

        _ = WriteAsync(append);
        return false;
    }

    /// <summary>
    /// Writes the commit index when nothing else was written for a while, so that a replica that restarts without the
    /// others has its state up to there without asking others.
    /// </summary>
    public void StoreCommitWhenQuiet()
    {
        if (context.Ticks - _lastTick >= context.Settings.Node.ElectionTicks && IsEmpty)
        {
            StoreCommit();
        }
    }

    /// <summary>Writes the commit index if the log has an earlier one.</summary>
    public void StoreCommit()
    {
        if (_committed > _stored.Commit)
        {
            var append = Next();
            Store(append, _stored with { Commit = _committed });
            Write(append);
        }
    }

    /// <summary>Takes the oldest write out, if it is durable; give it to <see cref="Recycle"/> afterwards.</summary>
    public bool TryTakeDurable(out PendingAppend append)
    {
        lock (_gate)
        {
            append = _first!;
            if (append is not { IsDurable: true })
            {
                return false;
            }

            _first = append.Next;
            if (_first is null)
            {
                _last = null;
            }

            append.Next = null;
            _isSwitching = append.Install is not null;
        }

        if (!append.Batch.IsEmpty)
        {
            context.Silo.Metrics.LogWritten(append.Duration);
        }

        return true;
    }

    /// <summary>The replica has switched to the snapshot of the write that it took last.</summary>
    public void OnSwitched(PendingAppend append)
    {
        lock (_gate)
        {
            _isSwitching = false;
            Send_Locked(append);
            SendDurable_Locked();
        }
    }

    /// <summary>Snapshots whose writes were begun and are not taken out yet.</summary>
    public List<SnapshotInstall> FindInstalls()
    {
        var installs = new List<SnapshotInstall>();
        for (var append = _first; append is not null; append = append.Next)
        {
            if (append.Install is { } install)
            {
                installs.Add(install);
            }
        }

        return installs;
    }

    /// <summary>Takes a write back that is done with.</summary>
    public void Recycle(PendingAppend append)
    {
        append.Batch.Clear();
        append.Requests.Clear();
        append.Responses.Clear();
        append.Install = null;
        append.IsDurable = false;
        append.Next = _spare;
        _spare = append;
    }

    /// <summary>Gives memory back that a busy time needed.</summary>
    public void Shrink() => _spare = null;

    private void Store(PendingAppend append, in HardState state)
    {
        append.Batch.SetHardState(context.Settings.Log, state);
        _stored = state;
        _lastTick = context.Ticks;
    }

    private void Complete(PendingAppend written)
    {
        lock (_gate)
        {
            written.IsDurable = true;
            SendDurable_Locked();
        }
    }

    // An acknowledgement covers all entries before it, so it waits for the earlier writes, too.
    private void SendDurable_Locked()
    {
        for (var append = _first; !_isSwitching && append is { IsDurable: true, Install: null }; append = append.Next)
        {
            Send_Locked(append);
        }
    }

    private void Send_Locked(PendingAppend append)
    {
        foreach (var (silo, frame) in append.Frames)
        {
            context.Outlet.TrySend(silo, frame);
        }

        append.Frames.Clear();
    }

    private async Task WriteAsync(PendingAppend append)
    {
        try
        {
            var start = context.Clock.Now;
            await context.Silo.Store.WriteAsync(append.Batch).ConfigureAwait(false);

            // On the writer's thread, which only puts things into queues.
            append.Duration = context.Clock.Now - start;
            Complete(append);
            context.Loop.Post(new ReplicaWork(ReplicaWorkKind.Written));
        }
        catch (Exception exception)
        {
            // Whether it is durable is unknown: the replica must not answer anything any more. It faults on its own
            // scheduler.
            context.Loop.Post(new ReplicaWork(ReplicaWorkKind.WriteFailed, Payload: exception));
        }
    }
}
