using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Watches a disk that may hang, fill up or fail. While the disk hangs, this silo's leaders can still send, but can
/// neither acknowledge nor apply; while it is full, they accept no commands. In both cases they hand leadership over
/// before followers or callers have waited for long. When the disk has failed, every replica of the silo stops for
/// good, and leaders announce that first. A disk that is as slow as those of all other silos is busy and not faulty:
/// leaders then stay, since a change would only add a pause. Nor is the disk blamed while the silo lacks processor time.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="store">The log on the disk.</param>
/// <param name="groups">The silo's groups.</param>
/// <param name="successors">Take leadership over.</param>
/// <param name="stalls">Knows whether the silo lacks processor time.</param>
internal sealed partial class DiskMonitor(
    RaftSiloSettings settings,
    ILogStore store,
    GroupRegistry groups,
    Successors successors,
    StallMonitor stalls
)
{
    /// <summary>Election timeouts after which a disk is reported even if it seems merely busy.</summary>
    public const int LongestBusy = 5;

    // A successor's disk must be this many times as quick.
    private const int Quicker = 4;

    private readonly ILogger _logger = settings.Logger;

    private readonly HandOverBackoff _backoff = new(settings.ElectionTimeout / 2);
    private volatile string? _failure;

    // Used by the ticker only, like the policy.
    private bool _isHanging;
    private TimeSpan? _fullSince;

    /// <summary>Why the log or the state store has failed for good; null if none has.</summary>
    public string? Failure => store.GetStatus().Failure?.Message ?? _failure;

    /// <summary>The log's status. The time in which the whole process stood still does not count against the disk.</summary>
    public LogStoreStatus Status
    {
        get
        {
            var status = store.GetStatus();
            var age = status.OldestPendingAge;
            if (age <= settings.TickInterval)
            {
                return status;
            }

            return status with
            {
                OldestPendingAge = age - Platform.Current.LastPause.Within(age),
            };
        }
    }

    /// <summary>
    /// True while a write has been pending for half an election timeout. After a whole timeout the followers would
    /// elect another leader.
    /// </summary>
    public bool IsStalled => Status.OldestPendingAge >= settings.ElectionTimeout / 2;

    /// <summary>True while it is stalled, unless it is merely as busy as all others, or the processors are.</summary>
    public bool IsHanging => IsStalled && !IsMerelyBusy(Status.OldestPendingAge);

    /// <summary>Looks at the disk. Called with each tick.</summary>
    public void Watch(LogStoreStatus status)
    {
        var now = settings.Clock.Now;
        WatchRoom(status, now);
        if (status.Failure is not null || (!IsStalled && _fullSince is null))
        {
            if (_isHanging && status.Failure is null)
            {
                LogDiskAnswers(settings.Silo);
            }

            _isHanging = false;
            return;
        }

        if (_fullSince is null && IsMerelyBusy(status.OldestPendingAge))
        {
            return;
        }

        var fullFor = now - (_fullSince ?? now);
        if (!_backoff.IsOver(fullFor > status.OldestPendingAge ? fullFor : status.OldestPendingAge, now))
        {
            return;
        }

        if (!_isHanging && _fullSince is null)
        {
            _isHanging = true;
            LogDiskHangs(settings.Silo, status.OldestPendingAge.TotalMilliseconds);
        }

        HandOver(_fullSince is null ? QuickerThan(status.OldestPendingAge) : static _ => true, now);
    }

    /// <summary>The log or the state store has failed for good.</summary>
    public void OnFailed(LogStoreException failure)
    {
        _failure ??= failure.Message;
        LogStoreFailed(settings.Silo, failure);
        foreach (var replica in groups.Replicas)
        {
            replica.Post(new ReplicaWork(ReplicaWorkKind.WriteFailed, Payload: failure));
        }
    }

    private static Func<SiloLoad, bool> QuickerThan(TimeSpan wait) =>
        load => load.DiskWait < wait.TotalMilliseconds / Quicker;

    private bool IsMerelyBusy(TimeSpan wait) =>
        wait < LongestBusy * settings.ElectionTimeout
        && (stalls.IsOverworked || successors.AreAllAsLoaded(QuickerThan(wait)));

    private void HandOver(Func<SiloLoad, bool> isBetter, TimeSpan now)
    {
        var reason = _fullSince is null ? "its silo's disk hangs" : "its silo's disk is full";
        if (successors.HandOverByLoad(groups, isBetter, reason) > 0)
        {
            _backoff.HandedOver(now);
        }
        else
        {
            _backoff.Postpone(now);
        }
    }

    private void WatchRoom(LogStoreStatus status, TimeSpan now)
    {
        if (status.Shortage is not null && _fullSince is null)
        {
            _fullSince = now;
            LogDiskFull(settings.Silo, status.Shortage, Shortages.RemedyFor(status.LacksFiles));
        }
        else if (status.Shortage is null && _fullSince is not null)
        {
            _fullSince = null;
            LogDiskHasRoom(settings.Silo);
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.DiskHangs,
        Level = LogLevel.Error,
        Message = "Raft on {Silo}: a write to the log has been waiting for {Milliseconds:0} ms; the disk is "
            + "considered stalled, and the silo hands its groups to other leaders."
    )]
    private partial void LogDiskHangs(string silo, double milliseconds);

    [LoggerMessage(
        EventId = (int)RaftEvent.DiskAnswers,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: the disk answers again."
    )]
    private partial void LogDiskAnswers(string silo);

    [LoggerMessage(
        EventId = (int)RaftEvent.DiskFull,
        Level = LogLevel.Error,
        Message = "Raft on {Silo}: takes no commands, and its leaders hand over to silos that have room: "
            + "{Shortage}. {Remedy}; the silo then resumes automatically."
    )]
    private partial void LogDiskFull(string silo, string shortage, string remedy);

    [LoggerMessage(
        EventId = (int)RaftEvent.DiskHasRoom,
        Level = LogLevel.Information,
        Message = "Raft on {Silo}: the shortage is over, and the silo accepts commands."
    )]
    private partial void LogDiskHasRoom(string silo);

    [LoggerMessage(
        EventId = (int)RaftEvent.StoreFailed,
        Level = LogLevel.Critical,
        Message = "Raft on {Silo}: the store has failed; all replicas of this silo stop. Their groups remain "
            + "available if a majority runs on other silos. Fix the disk and restart the silo."
    )]
    private partial void LogStoreFailed(string silo, Exception exception);
}
