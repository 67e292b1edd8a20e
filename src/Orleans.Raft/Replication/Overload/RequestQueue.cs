namespace Orleans.Raft.Replication;

/// <summary>
/// The commands, or the reads, of one silo for one group: those that are <em>under way</em>, and those that wait
/// <em>in line</em> for a place among them (docs/monitoring.md#overload). It is used under the lock of its group client.
/// </summary>
/// <remarks>
/// <para>
/// <b>Why it exists.</b> Orleans starts thousands of activations, deactivations or reminders at once, and repeats none
/// that fails. If all their requests were sent, the later ones would run out of time, with unknown outcomes. So only as
/// many are sent as keep the group busy, and <see cref="Admission"/> says how many that is. A request in line has no
/// timer and causes no message. Requests leave the line in the order in which they came.
/// </para>
/// <para>
/// <b>Time.</b> Waiting in a line that moves does not use up a request's budget: that is counted from the last answer
/// before the request leaves the line. So if the group answers nothing, each request fails one budget after its call.
/// If the line moves too slowly, a request is rejected shortly before its caller would give up, so that the caller learns
/// that nothing was done. The <see cref="Backlog"/> makes that rare.
/// </para>
/// <para>
/// <b>Grace.</b> Raft's work shares the thread pools with a burst's grains, so even a request that is under way can take
/// longer than its budget. A crowded silo therefore lets it take nearly the callers' timeout, but only while a majority
/// of the group's silos answers on the channels, and either the group answers other requests or the processors are busy.
/// </para>
/// </remarks>
/// <param name="settings">Those of the group client.</param>
internal sealed class RequestQueue(GroupClientSettings settings)
{
    // Unrepeated work waits for so many of the callers' timeouts.
    private const int UnrepeatedTimeouts = 10;

    // A line that yields keeps these places, so that it still moves.
    private const int YieldingPlaces = 4;

    // A search for overdue requests walks the whole line.
    private static readonly TimeSpan SearchPause = TimeSpan.FromMilliseconds(250);

    private readonly LinkedList<QueuedRequest> _line = new();
    private int _underWay;
    private long _bytesUnderWay;
    private long _heldUnderWay;
    private TimeSpan? _answeredAt;
    private TimeSpan _earliest = TimeSpan.MaxValue;
    private TimeSpan _searchedAt;
    private TimeSpan _grace;

    /// <summary>The requests in line.</summary>
    public int Length => _line.Count;

    /// <summary>The requests in line and under way.</summary>
    public int Count => _line.Count + _underWay;

    /// <summary>Whether the requests under way take all its places, so that a further one would wait.</summary>
    public bool IsOccupied => settings.Admission?.HasPlace(_underWay, _bytesUnderWay, _heldUnderWay) is false;

    /// <summary>The request that has been in line for longest.</summary>
    public QueuedRequest? First => _line.First?.Value;

    /// <summary>Limits <see cref="Length"/> in a lasting overload.</summary>
    public Backlog Backlog { get; } = new(settings.CallerTimeout);

    /// <summary>True if it has neither requests nor an overload to remember.</summary>
    public bool IsIdle => Count == 0 && !Backlog.IsShedding;

    /// <summary>
    /// For reads that are followed by writes, the line of those writes. While that is long, more reads would only begin
    /// work that can't be finished, and take processors and memory from the work that can. Unrepeated reads don't
    /// yield: Orleans limits the time of an activation, but not that of a reminder's tick.
    /// </summary>
    public RequestQueue? YieldsTo { get; set; }

    /// <summary>Whether the group has answered lately. A line that does not move says nothing about the load.</summary>
    public bool IsMoving(TimeSpan now) => now - _answeredAt < settings.Budget / 5;

    /// <summary>Whether the group has answered any request within a budget.</summary>
    public bool HasAnswered(TimeSpan now) => now - _answeredAt < settings.Budget;

    /// <summary>When the budget of a request ends. While it is in line, each answer postpones that.</summary>
    public TimeSpan DeadlineOf(QueuedRequest request) =>
        request.Place is not null && _answeredAt + settings.Budget is { } later && later > request.Deadline
            ? later
            : request.Deadline;

    /// <summary>Whether a request must fail for lack of an answer.</summary>
    public bool HasExpired(QueuedRequest request, TimeSpan now) => now >= DeadlineOf(request) + _grace;

    /// <summary>Says whether late answers are explained by the load. Called with each tick.</summary>
    public void SetGrace(bool isGranted) =>
        _grace = TimeSpan.FromTicks(isGranted ? Math.Max(0, (LongestWaitOf(default) - settings.Budget).Ticks) : 0);

    /// <summary>Adds a request. Returns true if it is under way at once, and false if it waits in line.</summary>
    public bool Enter(QueuedRequest request, Caller caller)
    {
        settings.Admission?.Count(1, request.Bytes, lines: Count == 0 ? 1 : 0, request.HeldBytes);
        request.Deadline = request.CameAt + settings.Budget;
        request.IsUnrepeated = caller.IsUnrepeated;
        if (request.SkipsLine || (Length == 0 && HasPlace(request, request.CameAt)))
        {
            CountUnderWay(1, request);
            return true;
        }

        request.Place = _line.AddLast(request);
        request.RejectAt = request.CameAt + LongestWaitOf(caller);
        if (request.RejectAt < _earliest)
        {
            _earliest = request.RejectAt;
        }

        return false;
    }

    /// <summary>Takes the first request out of the line, if it may be under way now.</summary>
    public QueuedRequest? TakeNext(TimeSpan now)
    {
        if (First is not { } request || !HasPlace(request, now) || HasExpired(request, now))
        {
            return null;
        }

        request.Deadline = DeadlineOf(request);
        request.Place = null;
        _line.RemoveFirst();
        CountUnderWay(1, request);
        return request;
    }

    /// <summary>Counts the bytes that the answer to a request under way is expected to have.</summary>
    public void Expect(QueuedRequest request, int bytes)
    {
        request.Bytes += bytes;
        _bytesUnderWay += bytes;
        settings.Admission?.Count(0, bytes, lines: 0);
    }

    /// <summary>Removes a request that has ended, in line or under way.</summary>
    public void Leave(QueuedRequest request)
    {
        if (request.Place is { } place)
        {
            _line.Remove(place);
            request.Place = null;
        }
        else
        {
            CountUnderWay(-1, request);
        }

        settings.Admission?.Count(-1, -request.Bytes, lines: Count == 0 ? -1 : 0, -request.HeldBytes);
    }

    /// <summary>The group has answered a request.</summary>
    public void OnAnswer(TimeSpan now)
    {
        _answeredAt = now;
        Backlog.OnAnswer();
    }

    /// <summary>The requests in a moving line whose callers are about to give up. Each of them must leave.</summary>
    public IReadOnlyList<QueuedRequest> FindOverdue(TimeSpan now)
    {
        if (now < _earliest || now - _searchedAt < SearchPause || !IsMoving(now))
        {
            return [];
        }

        _earliest = TimeSpan.MaxValue;
        _searchedAt = now;
        var overdue = new List<QueuedRequest>();
        foreach (var request in _line)
        {
            if (now >= request.RejectAt)
            {
                overdue.Add(request);
            }
            else if (request.RejectAt < _earliest)
            {
                _earliest = request.RejectAt;
            }
        }

        return overdue;
    }

    private bool HasPlace(QueuedRequest request, TimeSpan now)
    {
        var yields =
            YieldsTo is { } other && other.Length > other._underWay && other.IsMoving(now) && !request.IsUnrepeated;
        return (!yields || _underWay < YieldingPlaces) && !IsOccupied;
    }

    // The rest of the caller's time is for the request itself, or for the rejection's way back.
    private TimeSpan LongestWaitOf(Caller caller)
    {
        var usual = settings.CallerTimeout;
        var left = caller.TimeLeft ?? settings.CallerTimeout;
        var longest = UnrepeatedTimeouts * usual;
        return caller.IsUnrepeated || left > longest
            ? longest
            : left - TimeSpan.FromTicks(Math.Min(usual.Ticks / 15, left.Ticks / 2));
    }

    private void CountUnderWay(int sign, QueuedRequest request)
    {
        _underWay += sign;
        _bytesUnderWay += sign * request.Bytes;
        _heldUnderWay += sign * request.HeldBytes;
    }
}
