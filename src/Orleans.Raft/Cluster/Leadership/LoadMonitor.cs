using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Measures how far this silo's disk and state store are behind, for the channels to announce
/// (docs/monitoring.md#overload). If a majority is in debt, <see cref="Admission"/> slows the callers down. If this
/// silo alone is, its groups go on at full speed, and so it must not lead them: a leader answers a command only when it
/// has applied it.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="states">Its state store.</param>
/// <param name="groups">Its groups.</param>
/// <param name="channels">Know what the other silos have announced.</param>
/// <param name="successors">Take leadership over.</param>
internal sealed partial class LoadMonitor(
    RaftSiloSettings settings,
    IStateStore states,
    GroupRegistry groups,
    ChannelHub channels,
    Successors successors
)
{
    // The debts of equally busy stores differ, because their compactions end at different times.
    private const int SuccessorsLead = 40;

    private const double PointsPerSecond = 50;
    private const long UnappliedFree = 32 << 20;
    private const long UnappliedMost = 256 << 20;

    private readonly ILogger _logger = settings.Logger;
    private readonly HandOverBackoff _backoff = new(settings.ElectionTimeout / 2);

    // Used by the ticker only.
    private TimeSpan _lastTick = settings.Clock.Now;
    private TimeSpan _diskWait;
    private TimeSpan _wait;
    private TimeSpan? _stalledSince;
    private double _debt;

    /// <inheritdoc cref="PeerClient.IsBridge"/>
    public Func<bool> IsBridge { get; init; } = static () => false;

    /// <summary>The load as of the last tick.</summary>
    public SiloLoad Own { get; private set; }

    /// <summary>Decides whether leaders gather on one silo.</summary>
    public LeaderGathering Gathering { get; } = new(settings, groups, channels);

    /// <summary>Finds out whether this silo's callers suffer.</summary>
    public CallerLatencyMonitor Callers { get; } = new(settings.Clock.Now);

    /// <summary>The most restraint that this silo or any that answers has asked for, as of the last tick.</summary>
    public int Restraint { get; private set; }

    /// <inheritdoc cref="IBackgroundRowReads.CacheHits"/>
    public double? CacheHits => (states as IBackgroundRowReads)?.CacheHits;

    /// <summary>True while the silo is too far behind to request leadership.</summary>
    public bool IsBehind => Own.Debt > SiloLoad.MostDebt - SuccessorsLead;

    /// <summary>True while any silo that answers is in debt.</summary>
    public bool IsAnyInDebt { get; private set; }

    /// <summary>A silo's debt; null if it does not answer. A silo without a channel counts as free of debt.</summary>
    public int? DebtOf(string silo)
    {
        if (silo == settings.Silo)
        {
            return Own.Debt;
        }

        return channels.Find(silo) is { } channel ? channel.PeerLoad?.Debt : 0;
    }

    /// <inheritdoc cref="Admission.SilenceOf"/>
    public TimeSpan SilenceOf(string silo)
    {
        if (silo == settings.Silo)
        {
            return TimeSpan.Zero;
        }

        if (channels.Find(silo) is { } channel)
        {
            return (settings.Clock.Now - channel.SilentSince).GetValueOrDefault();
        }

        return TimeSpan.MaxValue;
    }

    /// <summary>Measures, and hands leadership over if the state store stalls. Called with each tick.</summary>
    public void Watch(LogStoreStatus status, bool isCrowded)
    {
        var now = settings.Clock.Now;
        var elapsed = now - _lastTick;
        var debt = Measure(now) * SiloLoad.MostDebt;
        _lastTick = now;

        // Both figures change gradually: callers are not jolted, and a peer learns of a wait that has just ended.
        var step = PointsPerSecond * elapsed.TotalSeconds;
        _debt = Math.Clamp(debt, _debt - step, _debt + step);
        var remembered =
            (_diskWait < 2 * settings.ElectionTimeout ? _diskWait : 2 * settings.ElectionTimeout) - elapsed;
        _diskWait = status.OldestPendingAge > remembered ? status.OldestPendingAge : remembered;
        var isWaiting = _diskWait >= settings.ElectionTimeout / 10;
        WatchCallers(now, isCrowded);
        Gathering.OnTick(now);
        Own = new SiloLoad((int)_debt, isWaiting ? (int)Math.Min(_diskWait.TotalMilliseconds, int.MaxValue) : 0)
        {
            Restraint = Callers.Restraint,
            Gathering = Gathering.Stance,
            IsMachineBusy = Platform.Current is { IsMachineBusy: true, HasSpareProcessor: false },
        };

        _stalledSince = Own.Debt >= SiloLoad.MostDebt ? _stalledSince ?? now : null;
        if (_stalledSince is { } since && _backoff.IsOver(now - since, now))
        {
            HandOver(now);
        }
    }

    private void WatchCallers(TimeSpan now, bool isCrowded)
    {
        var debt = (int)_debt;
        var ofOthers = 0;
        foreach (var (_, channel) in channels.Senders)
        {
            var load = channel.PeerLoad.GetValueOrDefault();
            debt = Math.Max(debt, load.Debt);
            ofOthers = Math.Max(ofOthers, load.Restraint);
        }

        Callers.OnTick(now, ofOthers, isOverloaded: isCrowded || debt > 0);
        IsAnyInDebt = debt > 0;
        Restraint = Math.Max(ofOthers, Callers.Restraint);
    }

    // From 0 to 1: the worst of the store's own debt, the longest wait for it, and the bytes that are not applied yet.
    private double Measure(TimeSpan now)
    {
        var wait = TimeSpan.Zero;
        var unapplied = 0L;
        foreach (var replica in groups.IsIdle ? [] : groups.Replicas)
        {
            var behind = replica.Behind(now);
            if (behind.Wait > wait)
            {
                wait = behind.Wait;
            }

            unapplied = unapplied + behind.Bytes;
        }

        _wait = wait;
        var timeout = settings.ElectionTimeout.TotalSeconds;
        return Math.Max(
            (states as IStateStoreBacklog)?.Debt ?? 0,
            Math.Max(
                IStateStoreBacklog.Between(wait.TotalSeconds, timeout / 2, timeout * 2),
                IStateStoreBacklog.Between(unapplied, UnappliedFree, UnappliedMost)
            )
        );
    }

    private void HandOver(TimeSpan now)
    {
        // A store that has stopped answering is worse than any that is merely in debt.
        var isStopped = _wait >= 2 * settings.ElectionTimeout;
        var most = SiloLoad.MostDebt - (isStopped ? 1 : SuccessorsLead);

        // The ends of a cut link would hand the groups back, and a slow leader is better than one that callers can't
        // reach.
        var count =
            IsBridge() && !isStopped
                ? 0
                : successors.HandOverByLoad(groups, load => load.Debt <= most, "its silo's state store stalls");
        if (count == 0)
        {
            _backoff.Postpone(now);
            return;
        }

        _backoff.HandedOver(now);
        LogStateStoreStalls(settings.Silo, count);
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.StateStoreStalls,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: the state store can't keep up, while those of other silos can. The silo hands "
            + "{Groups} groups to other leaders. Check its disk, and what else uses its processors."
    )]
    private partial void LogStateStoreStalls(string silo, int groups);
}
