using System.Collections.Concurrent;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Some seconds in the life of a leader's loop.</summary>
/// <param name="Length">How many.</param>
/// <param name="Work">What it has done in them.</param>
/// <param name="Starved">The share of them in which its process has had no processor to spare.</param>
internal readonly record struct LoadWindow(TimeSpan Length, LoopWork Work, double Starved);

/// <summary>Finds out whether the groups that this silo leads are busy enough to be split.</summary>
/// <remarks>
/// A group's loop runs on one core at a time, so a busy loop limits its callers however many cores are idle. Two groups
/// have two loops. But groups never merge, and each makes batches smaller and queries slower. So the loop must be busy
/// in each <b>window</b> of two minutes, which outlasts a burst, and each half of its slots must cause a good part of the
/// work, which rules out one hot state. <see cref="SplitRule"/> then asks whether a core or a silo could take a half.
/// A load that has lasted may need several rounds of splits, so one minute is enough right after a split in the family.
/// </remarks>
/// <param name="settings">This silo.</param>
/// <param name="groups">Its groups.</param>
internal sealed class GroupLoads(RaftSiloSettings settings, GroupRegistry groups)
{
    private const int LastingWindows = 12;

    // Each half is then idle for most of the time, so one split does not lead to the next.
    private const double BusyShare = 0.7;

    private const double LeastHalf = 1.0 / 3;

    // Collections and compactions make a process short of processors now and then.
    private const double MostStarved = 1.0 / 3;

    private static readonly TimeSpan WindowLength = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<RaftGroupId, Watch> _watches = [];
    private readonly Dictionary<string, TimeSpan> _splitAt = new(StringComparer.Ordinal);
    private TimeSpan _began = settings.Clock.Now;
    private int _looks;
    private int _starvedLooks;

    /// <summary>Judges a group by its last windows. Null unless they call for a split.</summary>
    /// <param name="all">The windows, the oldest first.</param>
    /// <param name="isGrowing">Whether a group of its family was split lately.</param>
    public static BusyLoop? Judge(IEnumerable<LoadWindow> all, bool isGrowing)
    {
        var needed = isGrowing ? LastingWindows / 2 : LastingWindows;
        var windows = all.TakeLast(needed).ToArray();
        var sampled = Sum(static one => one.Work.Sampled);
        var lighter = Math.Min(Sum(static one => one.Work.Lower), Sum(static one => one.Work.Upper));
        return
            windows.Length == needed
            && windows.All(static one => one.Work.Busy >= BusyShare * one.Length)
            && lighter > LeastHalf * sampled
            ? new BusyLoop
            {
                Percent = (int)Math.Min(100, 100 * Sum(static one => one.Work.Busy) / Sum(static one => one.Length)),
                Seconds = (int)Sum(static one => one.Length),
                IsStarved = windows.Average(static one => one.Starved) > MostStarved,
            }
            : null;

        double Sum(Func<LoadWindow, TimeSpan> time) => windows.Sum(one => time(one).TotalSeconds);
    }

    /// <summary>Ends the window if it is due. Called by the catalog's follower only, about once a second.</summary>
    public void Follow(Catalog known)
    {
        foreach (var family in known.Families.Where(static family => family.Unfinished.Any()))
        {
            _splitAt[family.Name] = settings.Clock.Now;
        }

        _looks++;
        _starvedLooks += Platform.Current.HasSpareProcessor ? 0 : 1;
        var length = settings.Clock.Now - _began;
        if (length < WindowLength)
        {
            return;
        }

        var watched = FindWatched(known).ToDictionary(static one => one.Replica.Group);
        foreach (var (id, watch) in _watches)
        {
            if (watched.GetValueOrDefault(id) == (watch.Replica, watch.Slots))
            {
                var isGrowing =
                    _splitAt.TryGetValue(id.Name, out var at) && _began - at < LastingWindows * WindowLength;
                watch.Add(new(length, watch.Meter.Take(), (double)_starvedLooks / _looks), isGrowing);
            }
            else
            {
                watch.Replica.EndMetering();
                _watches.TryRemove(id, out _);
            }
        }

        foreach (var (id, (replica, slots)) in watched)
        {
            if (!_watches.ContainsKey(id) && replica.BeginMetering(SplitRule.UpperHalfOf(slots).First) is { } meter)
            {
                _watches[id] = new Watch(replica, slots, meter);
            }
        }

        _began = settings.Clock.Now;
        _looks = _starvedLooks = 0;
    }

    /// <summary>Adds what was found of a leader to its report.</summary>
    public void Complete(ReplicaReport report, Replica replica) =>
        report.Busy = _watches.GetValueOrDefault(replica.Group)?.Busy;

    // A restore is as fast as the loops allow, and says nothing about the callers that will follow it.
    private IEnumerable<(Replica Replica, SlotRange Slots)> FindWatched(Catalog known) =>
        from family in known.Families
        where
            settings.Families.GetValueOrDefault(family.Name)?.Splitting is { Refusal: null } splitting
            && !splitting.IsRestoring()
        from one in family.Slots().Index()
        let replica = groups.ReplicaOf(new(family.Name, one.Index))
        where replica is { IsLeader: true, IsAsleep: false } && !family.IsSplitting(one.Index)
        select (replica, one.Item);

    private sealed class Watch(Replica replica, SlotRange slots, LoopMeter meter)
    {
        private readonly List<LoadWindow> _windows = [];
        private volatile BusyLoop? _busy;

        public Replica Replica => replica;

        public SlotRange Slots => slots;

        public LoopMeter Meter => meter;

        public BusyLoop? Busy => _busy;

        public void Add(LoadWindow window, bool isGrowing)
        {
            _windows.Add(window);
            _windows.RemoveRange(0, Math.Max(0, _windows.Count - LastingWindows));
            _busy = Judge(_windows, isGrowing) is { } busy ? new BusyLoop(busy) { Slots = slots.Count } : null;
        }
    }
}
