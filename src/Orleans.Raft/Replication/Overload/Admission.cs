namespace Orleans.Raft.Replication;

/// <summary>
/// Slows a silo's callers down when the cluster can't keep up with them (docs/monitoring.md#overload).
/// All group clients of the silo share one instance.
/// </summary>
/// <remarks>
/// <para>
/// <b>Places.</b> A silo is <em>crowded</em> while it has more requests than keep the cluster busy. It then divides that
/// number among its <see cref="RequestQueue"/>s, and further requests wait in them. Each line has its own share, so a group
/// that answers nothing holds up no other. All requests together may take only a part of the silo's memory. That
/// counts what their callers hold for them, which for a packed state is many times what is sent.
/// </para>
/// <para>
/// <b>Debt.</b> A state store accepts writes faster than it can compact them, until it stops accepting any.
/// Commands that are committed by then time out with an unknown outcome. So each silo announces its <em>debt</em>, a
/// number from 0 to 100 that says how near it is to that stop, and commands are held back before they are sent.
/// </para>
/// <para>
/// <b>Pacing.</b> A group's debt is that of the slowest silo in its best majority. Each ten points halve the bytes per
/// second that this silo sends to the groups with that slowest silo. No capacity has to be estimated: the debt rises
/// until the rate matches what the store can compact, and stays there.
/// </para>
/// </remarks>
/// <param name="debtOf">The debt that a silo has announced last; null for a silo that does not answer.</param>
internal sealed class Admission(Func<string, int?> debtOf)
{
    private const int UncrowdedRequests = 1024;
    private const int UncrowdedBytes = 16 << 20;

    // A line has these places however many lines there are, unless its requests are large.
    private const int LeastPlaces = 16;

    // Requests that hold this part of the memory crowd the silo, however few bytes they send.
    private const int UncrowdedMemoryDivisor = 16;

    // What a waiting call keeps alive beside its payload: its tasks, its message, and often a new activation.
    private const int BytesOfCall = 4 << 10;

    private const double FirstBytesPerSecond = 128 << 20;
    private const double PointsPerHalving = 10;

    // Held commands leave with a tick, so the allowance of a tick may be used at once.
    private static readonly TimeSpan Burst = TimeSpan.FromMilliseconds(50);

    private readonly int _places = Platform.Current.Limit(UncrowdedRequests);
    private readonly int _leastPlaces = Math.Max(1, Platform.Current.Limit(LeastPlaces));
    private readonly Lock _gate = new();

    // By silo in debt: when the commands that were admitted so far have used up their allowance.
    private readonly Dictionary<string, TimeSpan> _paidAt = new(StringComparer.Ordinal);
    private volatile bool _hasDebt;
    private long _requests;
    private long _bytes;
    private long _heldBytes;
    private int _lines;

    /// <summary>The memory that the silo may use.</summary>
    public long MemoryBytes { get; init; } = Platform.Current.MemoryBytes;

    /// <summary>Describes the work that runs on the calling thread.</summary>
    public Func<Caller> FindCaller { get; init; } = static () => default;

    /// <summary>For how long a silo has not answered on its channel.</summary>
    public Func<string, TimeSpan> SilenceOf { get; init; } = static _ => TimeSpan.MaxValue;

    /// <inheritdoc cref="Platform.LacksProcessors"/>
    public Func<bool> LacksProcessors { get; init; } = static () => Platform.Current.LacksProcessors;

    /// <summary>What the status says of an overload.</summary>
    public OverloadMeter Overload { get; } = new();

    /// <summary>True while there are so many requests that new ones may have to wait in line.</summary>
    public bool IsCrowded => Exceeds(_places, UncrowdedBytes, UncrowdedMemory);

    /// <summary>True while the silo is crowded, or the next requests may make it so.</summary>
    public bool IsFilling => Exceeds(_places / 2, UncrowdedBytes / 2, UncrowdedMemory / 2);

    private long UncrowdedMemory => MemoryBytes / UncrowdedMemoryDivisor;

    private long UsedMemory =>
        MemoryOf(Volatile.Read(ref _requests), Volatile.Read(ref _bytes), Volatile.Read(ref _heldBytes));

    /// <summary>The bytes per second that one silo may send to groups with this debt.</summary>
    public static double RateOf(int debt) => FirstBytesPerSecond * Math.Pow(2, -debt / PointsPerHalving);

    /// <summary>Counts requests that begin and lines that get their first or, with negative numbers, the reverse.</summary>
    public void Count(int requests, long bytes, int lines, long heldBytes = 0)
    {
        Interlocked.Add(ref _requests, requests);
        Interlocked.Add(ref _bytes, bytes);
        if (heldBytes != 0)
        {
            Interlocked.Add(ref _heldBytes, heldBytes);
        }

        if (lines != 0)
        {
            Interlocked.Add(ref _lines, lines);
        }
    }

    /// <summary>Whether a line with so many requests and bytes under way may start another request.</summary>
    public bool HasPlace(int requests, long bytes, long heldBytes)
    {
        if (!IsCrowded)
        {
            return true;
        }

        var lines = Math.Max(1, Volatile.Read(ref _lines));
        return requests < Math.Max(_leastPlaces, _places / lines)
            && bytes <= UncrowdedBytes / lines
            && MemoryOf(requests, bytes, heldBytes) <= UncrowdedMemory / lines;
    }

    /// <summary>Whether one request takes more memory than all that a line may have under way in a crowded silo.</summary>
    public bool ExceedsShare(QueuedRequest request) =>
        MemoryOf(1, request.Bytes, request.HeldBytes) > UncrowdedMemory / Math.Max(1, Volatile.Read(ref _lines));

    /// <summary>Whether the requests take all the memory that such a caller may count on.</summary>
    public bool IsFullFor(Caller caller) => UsedMemory >= MemoryBytes / (caller.IsUnrepeated ? 2 : 4);

    /// <summary>Whether a majority of a group's silos has answered within some time.</summary>
    public bool HearsMajority(IReadOnlyList<GroupMember> members, TimeSpan within) =>
        members.Count(member => SilenceOf(member.Silo) < within) > members.Count / 2;

    /// <summary>Records whether any silo is in debt. Without one, commands pass without a look at their group.</summary>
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

    /// <summary>Returns the time from which a command that has got a place may be sent.</summary>
    /// <param name="members">The replicas of its group.</param>
    /// <param name="bytes">Its size.</param>
    /// <param name="now">The present time.</param>
    /// <param name="budget">The time that is left until it fails.</param>
    public TimeSpan Pace(IReadOnlyList<GroupMember> members, int bytes, TimeSpan now, TimeSpan budget)
    {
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

    // A caller still holds the bytes from which it has made its command.
    private static long MemoryOf(long requests, long bytes, long heldBytes) =>
        (requests * BytesOfCall) + (2 * bytes) + heldBytes;

    private bool Exceeds(int requests, int bytes, long memory) =>
        Volatile.Read(ref _requests) > requests || Volatile.Read(ref _bytes) > bytes || UsedMemory > memory;

    private (string? Silo, int Debt) SlowestOfMajority(IReadOnlyList<GroupMember> members) =>
        members
            .Select(member => (member.Silo, Debt: debtOf(member.Silo)))
            .Where(static member => member.Debt is not null)
            .Select(static member => (member.Silo, Debt: member.Debt!.Value))
            .OrderBy(static member => member.Debt)
            .Take((members.Count(static member => !member.IsLeaving) / 2) + 1)
            .LastOrDefault();
}
