namespace Orleans.Raft.Replication;

/// <summary>
/// Slows a silo's callers down when the cluster can't keep up with them (docs/overload.md). All group clients of the
/// silo share one instance.
/// </summary>
/// <remarks>
/// <para>
/// <b>Why it exists.</b> A state store accepts writes faster than it can compact them, until it stops accepting any.
/// Commands that are committed by then time out with an unknown outcome. So each silo announces its <em>debt</em>, a
/// number from 0 to 100 that says how near it is to that stop, and commands are held back before they are sent.
/// </para>
/// <para>
/// <b>Pacing.</b> A group's debt is that of the slowest silo in its best majority. Each ten points halve the bytes per
/// second that this silo sends to the groups with that slowest silo. No capacity has to be estimated: the debt rises
/// until the rate matches what the store can compact, and stays there.
/// </para>
/// <para>
/// <b>Rejecting.</b> Callers that wait for each answer need nothing else, since their number limits the queue. Only a
/// silo that is <em>crowded</em> with requests rejects new ones: those that pacing would hold for too long, and those
/// beyond a group's <see cref="Backlog"/>. A held command has not been sent, so its outcome is never unknown.
/// </para>
/// </remarks>
/// <param name="debtOf">The debt that a silo has announced last; null for a silo that does not answer.</param>
internal sealed class Admission(Func<string, int?> debtOf)
{
    /// <summary>Waiting requests up to which a silo is not crowded, unless the commands are large.</summary>
    public const int UncrowdedRequests = 1024;

    /// <summary>Waiting requests up to which a silo is not crowded, whatever their size.</summary>
    public const int UncrowdedLargeRequests = 256;

    private const long LargeBytes = 32 << 20;
    private const double FirstBytesPerSecond = 128 << 20;
    private const double PointsPerHalving = 10;

    // Held commands leave with a tick, so the allowance of a tick may be used at once.
    private static readonly TimeSpan Burst = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan OverloadMemory = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();

    // By silo in debt: when the commands that were admitted so far have used up their allowance.
    private readonly Dictionary<string, TimeSpan> _paidAt = new(StringComparer.Ordinal);
    private volatile bool _hasDebt;
    private long _requests;
    private long _bytes;
    private long _overloadedUntil;

    /// <summary>True while so many requests wait that new ones may be rejected.</summary>
    public bool IsCrowded =>
        Volatile.Read(ref _requests)
        > (Volatile.Read(ref _bytes) > LargeBytes ? UncrowdedLargeRequests : UncrowdedRequests);

    /// <summary>The bytes per second that one silo may send to groups with this debt.</summary>
    public static double RateOf(int debt) => FirstBytesPerSecond * Math.Pow(2, -debt / PointsPerHalving);

    /// <summary>Counts requests that begin to wait or, with negative numbers, that have ended.</summary>
    public void Count(int requests, long bytes)
    {
        Interlocked.Add(ref _requests, requests);
        Interlocked.Add(ref _bytes, bytes);
    }

    /// <summary>Notes whether any silo is in debt. Without one, commands pass without a look at their group.</summary>
    public void OnTick(bool hasDebt)
    {
        if (_hasDebt && !hasDebt)
        {
            lock (_gate)
            {
                _paidAt.Clear();
            }
        }

        _hasDebt = hasDebt;
    }

    /// <summary>True while requests have been rejected lately.</summary>
    public bool IsOverloaded(TimeSpan now) => now.Ticks < Volatile.Read(ref _overloadedUntil);

    /// <summary>A request was rejected.</summary>
    public void OnRejected(TimeSpan now) => Volatile.Write(ref _overloadedUntil, (now + OverloadMemory).Ticks);

    /// <summary>The silo whose debt would hold a command for longer than a crowded silo allows; null if none.</summary>
    /// <param name="members">The replicas of the command's group.</param>
    /// <param name="now">The present time.</param>
    /// <param name="budget">How long its caller waits at most.</param>
    public string? WhoCannotKeepUp(IReadOnlyList<GroupMember> members, TimeSpan now, TimeSpan budget)
    {
        if (!_hasDebt || SlowestOfMajority(members) is not (Silo: { } silo, Debt: > 0))
        {
            return null;
        }

        lock (_gate)
        {
            return _paidAt.GetValueOrDefault(silo) - now > Backlog.TargetOf(budget) ? silo : null;
        }
    }

    /// <summary>Counts a command as waiting, and returns the time from which it may be sent.</summary>
    /// <param name="members">The replicas of its group.</param>
    /// <param name="bytes">Its size.</param>
    /// <param name="now">The present time.</param>
    /// <param name="budget">How long its caller waits at most.</param>
    public TimeSpan Admit(IReadOnlyList<GroupMember> members, int bytes, TimeSpan now, TimeSpan budget)
    {
        Count(1, bytes);
        if (!_hasDebt || SlowestOfMajority(members) is not (Silo: { } silo, Debt: > 0 and var debt))
        {
            return default;
        }

        lock (_gate)
        {
            // The command keeps half of its time for its way through the group.
            var latest = now + (budget / 2);
            var start = _paidAt.TryGetValue(silo, out var paidAt) && paidAt > now - Burst ? paidAt : now - Burst;
            if (start >= latest)
            {
                return latest;
            }

            var end = start + TimeSpan.FromSeconds(bytes / RateOf(debt));
            _paidAt[silo] = end < latest ? end : latest;
            return start;
        }
    }

    private (string? Silo, int Debt) SlowestOfMajority(IReadOnlyList<GroupMember> members) =>
        members
            .Select(member => (member.Silo, Debt: debtOf(member.Silo)))
            .Where(static member => member.Debt is not null)
            .Select(static member => (member.Silo, Debt: member.Debt!.Value))
            .OrderBy(static member => member.Debt)
            .Take((members.Count(static member => !member.IsLeaving) / 2) + 1)
            .LastOrDefault();
}
