using System.Collections.Concurrent;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Some seconds in the life of a leader's loop.</summary>
/// <param name="Length">How many.</param>
/// <param name="Work">What it has done in them.</param>
/// <param name="Starved">The share of them in which its process has had no processor to spare.</param>
internal readonly record struct LoadWindow(TimeSpan Length, LoopWork Work, double Starved)
{
    /// <summary>The share of them in which its silo has lacked processors, and another silo has not.</summary>
    public double Crowded { get; init; }

    /// <summary>The share of them in which the runtime has compiled code.</summary>
    public double Compiling { get; init; }
}

/// <summary>Finds out whether the groups that this silo leads are busy enough to be split.</summary>
/// <remarks>
/// <para>
/// A leader limits its callers in two ways. Its loop runs on one core at a time, however many cores are idle, and two
/// groups have two loops. Or its silo, which has more work than a follower's, has used up its cores, and a second group
/// could have its leader elsewhere. <see cref="SplitRule"/> asks whether a core or a silo could take a half.
/// </para>
/// <para>
/// But groups never merge, and each makes batches smaller and queries slower. So the limit must show in each of several
/// <b>windows</b> in a row, which outlast a burst. Each half of the slots must cause a good part of the work, which
/// rules out one hot state. And a silo that will soon be faster does not count: one that has restarted, with empty
/// caches and grains to activate, or one whose code the runtime is still optimizing.
/// </para>
/// </remarks>
/// <param name="settings">This silo.</param>
/// <param name="groups">Its groups.</param>
/// <param name="hasRestarted">Whether the silo has run on its data directory before.</param>
internal sealed class GroupLoads(RaftSiloSettings settings, GroupRegistry groups, bool hasRestarted)
{
    private const int LastingWindows = 6;

    // Each half is then idle for most of the time, so one split does not lead to the next.
    private const double BusyShare = 0.7;

    // A leader's silo spends several times as long on the group's messages and log as on its loop. Below this share,
    // something else has used up the cores.
    private const double CrowdingShare = 0.15;

    private const double LeastHalf = 1.0 / 3;

    // Collections and compactions make a process short of processors now and then.
    private const double MostStarved = 1.0 / 3;

    private const double LeastCrowded = 0.6;
    private const double MostCompiling = 0.1;

    private static readonly TimeSpan WindowLength = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan WarmUpTime = TimeSpan.FromMinutes(5);

    private readonly ConcurrentDictionary<RaftGroupId, Watch> _watches = [];
    private readonly Deadline _warm = Deadline.After(hasRestarted ? WarmUpTime : TimeSpan.Zero, settings.Time);
    private TimeSpan _began = settings.Clock.Now;
    private TimeSpan _compiled = Platform.Current.CompilingTime;
    private int _looks;
    private int _starvedLooks;
    private int _crowdedLooks;

    /// <summary>Whether the silo has restarted in the last minutes.</summary>
    public bool IsWarmingUp => !_warm.HasPassed;

    /// <summary>Judges a group by its last windows. Null unless they call for a split.</summary>
    /// <param name="all">The windows, the oldest first.</param>
    public static BusyLoop? Judge(IEnumerable<LoadWindow> all)
    {
        var windows = all.TakeLast(LastingWindows).ToArray();
        if (windows.Length < LastingWindows || windows.Average(static one => one.Compiling) > MostCompiling)
        {
            return null;
        }

        var isLoopFull = windows.All(static one => one.Work.Busy >= BusyShare * one.Length);
        var isSiloFull = windows.All(static one =>
            one.Crowded >= LeastCrowded && one.Work.Busy >= CrowdingShare * one.Length
        );
        var lighter = Math.Min(Sum(static one => one.Work.Lower), Sum(static one => one.Work.Upper));
        if (!(isLoopFull || isSiloFull) || lighter <= LeastHalf * Sum(static one => one.Work.Sampled))
        {
            return null;
        }

        return new BusyLoop
        {
            Percent = (int)Math.Min(100, 100 * Sum(static one => one.Work.Busy) / Sum(static one => one.Length)),
            Seconds = (int)Sum(static one => one.Length),
            IsStarved = isSiloFull || windows.Average(static one => one.Starved) > MostStarved,
        };

        double Sum(Func<LoadWindow, TimeSpan> time) => windows.Sum(one => time(one).TotalSeconds);
    }

    /// <summary>Ends the window if it is due. Called by the catalog's follower only, about once a second.</summary>
    /// <param name="known">The catalog.</param>
    /// <param name="isCrowded">Whether this silo lacks processors now, and another one does not.</param>
    public void Follow(Catalog known, bool isCrowded)
    {
        _looks++;
        _starvedLooks += Platform.Current.HasSpareProcessor ? 0 : 1;
        _crowdedLooks += isCrowded ? 1 : 0;
        var length = settings.Clock.Now - _began;
        if (length < WindowLength)
        {
            return;
        }

        var compiled = Platform.Current.CompilingTime;
        var window = new LoadWindow(length, default, (double)_starvedLooks / _looks)
        {
            Crowded = (double)_crowdedLooks / _looks,
            Compiling = (compiled - _compiled) / length,
        };
        var watched = FindWatched(known).ToDictionary(static one => one.Replica.Group);
        foreach (var (id, watch) in _watches)
        {
            if (watched.GetValueOrDefault(id) == (watch.Replica, watch.Slots))
            {
                watch.Add(window with { Work = watch.Meter.Take() });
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
        _compiled = compiled;
        _looks = _starvedLooks = _crowdedLooks = 0;
    }

    /// <summary>Adds what was found of a leader to its report.</summary>
    public void Complete(ReplicaReport report, Replica replica) =>
        report.Busy = _watches.GetValueOrDefault(replica.Group)?.Busy;

    // A restore is as fast as the loops allow, and says nothing about the callers that will follow it.
    private IEnumerable<(Replica Replica, SlotRange Slots)> FindWatched(Catalog known) =>
        from family in known.Families
        where
            !IsWarmingUp
            && settings.Families.GetValueOrDefault(family.Name)?.Splitting is { Refusal: null } splitting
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

        public void Add(LoadWindow window)
        {
            _windows.Add(window);
            _windows.RemoveRange(0, Math.Max(0, _windows.Count - LastingWindows));
            _busy = Judge(_windows) is { } busy ? new BusyLoop(busy) { Slots = slots.Count } : null;
        }
    }
}
