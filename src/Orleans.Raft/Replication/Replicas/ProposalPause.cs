namespace Orleans.Raft.Replication;

/// <summary>
/// Stops the leaders of one silo from proposing commands for a moment, so that a backup can put a barrier entry into
/// all groups' logs at one point in time (docs/safety/backups.md#backup-barrier). The leaders share this object, so a
/// hold begins and ends in one step however many groups there are, and without waking any. Commands gather meanwhile,
/// as they do under load. Reads and commits continue.
/// </summary>
/// <param name="barrierId">Names the attempt, and the views that result from it.</param>
/// <param name="clock">Limits the hold. Correctness does not depend on it.</param>
internal sealed class ProposalPause(Guid barrierId, IReplicaClock clock)
{
    private readonly Lock _gate = new();
    private Stage _stage;
    private TimeSpan _end;

    private enum Stage
    {
        Prepared,
        Holding,
        Released,
        Abandoned,
    }

    /// <summary>Names the attempt.</summary>
    public Guid BarrierId => barrierId;

    /// <summary>True before the hold: leaders may still join it.</summary>
    public bool IsOpen => Current is Stage.Prepared;

    /// <summary>True if the hold lasted without a break until its release: each leader appends the barrier entry.</summary>
    public bool IsReleased => Current is Stage.Released;

    /// <summary>True while a leader that has joined, and has not appended the barrier entry yet, must not propose.</summary>
    public bool StopsWrites => Current is Stage.Holding or Stage.Released;

    private Stage Current
    {
        get
        {
            lock (_gate)
            {
                return _stage = _stage is Stage.Holding && clock.Now >= _end ? Stage.Abandoned : _stage;
            }
        }
    }

    /// <summary>Begins to hold writes, for at most <paramref name="limit"/>.</summary>
    public bool TryBegin(TimeSpan limit)
    {
        lock (_gate)
        {
            if (Current is Stage.Prepared)
            {
                _end = clock.Now + limit;
            }

            return TryMove(Stage.Prepared, Stage.Holding);
        }
    }

    /// <summary>Lets the leaders append the barrier entry; false if the hold has ended before.</summary>
    public bool TryRelease() => TryMove(Stage.Holding, Stage.Released);

    /// <summary>Ends the hold without a barrier entry, unless it was released.</summary>
    public void Abandon()
    {
        lock (_gate)
        {
            if (_stage is not Stage.Released)
            {
                _stage = Stage.Abandoned;
            }
        }
    }

    private bool TryMove(Stage from, Stage to)
    {
        lock (_gate)
        {
            if (Current != from)
            {
                return false;
            }

            _stage = to;
            return true;
        }
    }
}

/// <summary>A leader's part in a hold.</summary>
/// <param name="Hold">The silo's hold.</param>
/// <param name="Term">The term in which the replica led when it joined.</param>
internal sealed record PausedLeader(ProposalPause Hold, long Term);

/// <summary>A backup's barrier entry, and its index.</summary>
internal sealed record AppliedBarrier(Guid BarrierId, long Index);
