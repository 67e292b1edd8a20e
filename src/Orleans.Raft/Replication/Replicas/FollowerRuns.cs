using Orleans.Raft.Core;

namespace Orleans.Raft.Replication;

/// <summary>
/// Lets a busy leader send its entries in runs to the followers that its majority does not need
/// (docs/safety/liveness.md#runs).
/// </summary>
/// <remarks>
/// <para>
/// An entry costs each follower a message, a sync and an answer, however small it is. But it is committed as soon as a
/// majority has it. So only the followers that usually answer first get each entry at once. The others are <b>held
/// back</b>, and get a <b>run</b> of entries in one message: when it is long enough, and with each tick.
/// </para>
/// <para>
/// This only delays messages, as the network may, so it cannot change what is committed. It must not delay a commit
/// either. If an entry has waited for several usual round trips, because a needed follower or the leader's own disk is
/// late, all followers get it, and none is held back for a while. The node itself serves a follower whose read waits.
/// </para>
/// </remarks>
/// <param name="context">The replica.</param>
internal sealed class FollowerRuns(ReplicaContext context)
{
    private const int RunEntries = 32;
    private const int RunBytes = 64 << 10;

    // A group with fewer entries in a tick would save little, and keeps all its copies current.
    private const int BusyEntries = 8;

    private const int LateTrips = 4;

    // The entries for which no follower is held back after a late one. They double while runs keep ending like that.
    private const int LeastPause = 8;
    private const int MostPause = 1024;

    // Timers are no finer than this.
    private static readonly TimeSpan LeastWait = TimeSpan.FromMilliseconds(4);

    private long _term;
    private (long Tick, long LastIndex) _atTick;
    private (long After, long Bytes) _run;
    private (long Until, int Next) _pause;

    // An entry that is not committed, and since when it waits.
    private (long Index, TimeSpan Since) _open;
    private Task _alarm = Task.CompletedTask;

    /// <summary>Whether the group has had many entries in the last tick.</summary>
    public bool IsBusy { get; private set; }

    /// <summary>An entry was proposed.</summary>
    public void OnProposed(int bytes) => _run.Bytes += bytes;

    /// <summary>
    /// Whether a follower should campaign now, because the asking one lacks only its last run, and can't be elected.
    /// </summary>
    public static bool IsOutrun(Message request, RaftNode node) =>
        request.Type is MessageType.MsgPreVote
        && node.Role is RaftRole.Follower
        && request.LogTerm == node.Term
        && node.LastIndex - request.Index is > 0 and < 2 * RunEntries;

    /// <summary>Decides which followers get the new entries. Called before each Ready.</summary>
    public void Decide()
    {
        var node = context.Node;
        if (node.Role is not RaftRole.Leader || !context.Settings.Node.DeferCommitNews)
        {
            return;
        }

        if (_term != node.Term)
        {
            BeginTerm();
        }

        if (node.Committed >= _open.Index)
        {
            _open = (node.LastIndex, context.Now);
        }

        var usual = Choose();
        var limit = LateTrips * usual > LeastWait ? LateTrips * usual : LeastWait;
        var waited = node.Committed < _open.Index ? context.Now - _open.Since : TimeSpan.Zero;
        var holds = MayHold(isLate: waited >= limit);
        var isAnyHeld = false;
        foreach (var progress in node.Peers)
        {
            if (progress.Id != context.Id && context.Peers.TryFind(progress.Id, out var peer))
            {
                node.HoldBack(progress, holds && peer.IsSpare && node.LastIndex - progress.Match < 2 * RunEntries);
                isAnyHeld |= progress.IsHeldBack;
                Time(peer, progress);
            }
        }

        if (isAnyHeld && node.Committed < node.LastIndex && _alarm.IsCompleted)
        {
            var rest = TimeSpan.FromMilliseconds(Math.Ceiling((limit - waited).TotalMilliseconds));
            _alarm = Task.Delay(rest, Platform.Current.Time, CancellationToken.None);
            context.Loop.WakeAfter(_alarm);
        }
    }

    private void BeginTerm()
    {
        _term = context.Node.Term;
        _atTick = (context.Ticks, context.Node.LastIndex);
        IsBusy = false;
        _pause = (0, LeastPause);
        _open = default;
        foreach (var peer in context.Peers.All)
        {
            peer.Timed = default;
        }
    }

    // Marks the followers that a majority can do without, and returns the usual round trip of the slowest other one.
    private TimeSpan Choose()
    {
        var node = context.Node;
        var slowest = TimeSpan.Zero;
        foreach (var progress in node.Peers)
        {
            if (progress.Id == context.Id || !context.Peers.TryFind(progress.Id, out var peer))
            {
                continue;
            }

            var before = 0;
            foreach (var other in node.Peers)
            {
                before += Serves(other) is { } rival && PaceOf(rival).IsBefore(PaceOf(peer)) ? 1 : 0;
            }

            peer.IsSpare = Serves(progress) is not null && before >= node.FollowersNeeded;
            if (Serves(progress) is not null)
            {
                PaceOf(peer).IsNeeded = !peer.IsSpare;
                if (!peer.IsSpare && PaceOf(peer).Usual > slowest)
                {
                    slowest = PaceOf(peer).Usual;
                }
            }
        }

        return slowest;
    }

    // False if the run ends now, or if there is none.
    private bool MayHold(bool isLate)
    {
        var last = context.Node.LastIndex;
        var hasTicked = context.Ticks != _atTick.Tick;
        if (hasTicked)
        {
            IsBusy = last - _atTick.LastIndex >= BusyEntries;
            _atTick = (context.Ticks, last);
        }

        if (isLate && last > _pause.Until)
        {
            _pause = (last + _pause.Next, Math.Min(2 * _pause.Next, MostPause));
        }

        var holds = IsBusy && last > _pause.Until;
        if (holds && !hasTicked && last - _run.After < RunEntries && _run.Bytes < RunBytes)
        {
            return true;
        }

        if (holds && last - _run.After >= LeastPause)
        {
            _pause.Next = LeastPause;
        }

        _run = (last, 0);
        return false;
    }

    // One message to each follower is timed at a time.
    private void Time(ReplicaPeer peer, PeerProgress progress)
    {
        if (peer.Timed.Index > 0 && progress.Match >= peer.Timed.Index)
        {
            PaceOf(peer).Add(context.Now - peer.Timed.Since);
            peer.Timed = default;
        }

        if (progress.State is not ProgressState.Replicate)
        {
            peer.Timed = default;
        }
        else if (peer.Timed.Index == 0 && !progress.IsHeldBack && progress.Next <= context.Node.LastIndex)
        {
            peer.Timed = (context.Node.LastIndex, context.Now);
        }
    }

    // The follower if it votes and keeps up.
    private ReplicaPeer? Serves(PeerProgress progress) =>
        progress is { State: ProgressState.Replicate, IsLearner: false }
        && progress.Id != context.Id
        && context.Node.LastIndex - progress.Match < 2 * RunEntries
        && context.Peers.TryFind(progress.Id, out var peer)
            ? peer
            : null;

    private FollowerPace PaceOf(ReplicaPeer peer) =>
        peer.Pace ??= context.Silo.Paces.GetOrAdd(peer.Silo, static silo => new(silo));
}
