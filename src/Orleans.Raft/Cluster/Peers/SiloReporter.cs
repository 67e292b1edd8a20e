using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// What a silo reports about itself for the planner: its settings, its condition, and its disk. A report must not wait
/// for a disk that hangs, so sizes are measured in the background, and a report has the last ones.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="states">Its state store.</param>
/// <param name="groups">Its groups.</param>
/// <param name="record">Has the cluster's genesis.</param>
/// <param name="disk">Knows whether a store has failed.</param>
/// <param name="progress">Knows what the silo waits for.</param>
/// <param name="hasRestarted">Whether the silo has run on its data directory before.</param>
internal sealed class SiloReporter(
    RaftSiloSettings settings,
    IStateStore states,
    GroupRegistry groups,
    SiloRecord record,
    DiskMonitor disk,
    SiloJoinProgress progress,
    bool hasRestarted
)
{
    private static readonly TimeSpan MeasuringPause = TimeSpan.FromSeconds(1);

    // A write that has waited this long shows a broken disk, not a busy one.
    private static readonly TimeSpan HangLimit = TimeSpan.FromSeconds(30);

    private readonly Lock _gate = new();
    private volatile Sizes _sizes = new([], null);
    private Task _measuring = Task.CompletedTask;
    private TimeSpan? _measuredAt;
    private (TimeSpan Since, bool? Holds, string Zone)? _steady;

    /// <summary>Whether the silo is in full service.</summary>
    public bool IsInService { get; set; }

    /// <summary>Counts the bytes of groups that may have to be split.</summary>
    public GroupSizes Rows => field ??= new GroupSizes(settings, states, groups, BytesOf);

    /// <summary>Finds the groups that are busy enough to be split.</summary>
    public GroupLoads Loads { get; } = new(settings, groups, hasRestarted);

    /// <summary>Bytes of a replica's state and log, roughly.</summary>
    public long BytesOf(Replica replica) => _sizes.Rows.GetValueOrDefault(replica.Generation) + replica.LogBytes;

    /// <summary>The volume as last measured; null before the first measurement, and for data in memory.</summary>
    public (long Free, long Size)? ReadVolume()
    {
        lock (_gate)
        {
            MeasureIfDue_Locked(settings.Clock.Now);
        }

        return _sizes.Volume;
    }

    /// <summary>The silo as of now.</summary>
    public SiloFacts Read()
    {
        var placement = settings.Placement();
        var status = disk.Status;
        var failure = DescribeFailure(status);
        var steadyFor = Update(placement, isWell: IsInService && failure.Length == 0 && progress.Waiting is null);
        var volume = _sizes.Volume;
        return new SiloFacts
        {
            Mode = (int)placement.ModeIn(record.Genesis),
            DeadAfterTicks = placement.DeadAfter.Ticks,
            SettleTicks = placement.SettleTime.Ticks,
            MovesPerSilo = placement.MovesPerSilo,
            Factors =
            {
                settings.Families.ToDictionary(static one => one.Key, static one => one.Value.ReplicationFactor),
            },
            Splitting =
            {
                settings
                    .Families.Where(static one => one.Value.Splitting is not null)
                    .ToDictionary(static one => one.Key, static one => one.Value.Splitting!.Report()),
            },
            MaxGroupBytes = placement.MaxGroupBytes,
            Processors = Platform.Current.Processors,
            HasSpareProcessor =
                Platform.Current
                    is { LacksProcessors: false, IsMachineBusy: false }
                        or { HasIdleCores: true, Processors: 1 },
            IsWarmingUp = Loads.IsWarmingUp,
            IsInService = IsInService,
            SteadyTicks = steadyFor.Ticks,
            Failure = failure,
            Damage = progress.Damage ?? "",
            AreFilesGone = progress.MissingFile is not null && disk.Failure is null,
            IsRestoring = progress.Restoring is not null,
            DiskBytes = volume?.Size ?? 0,
            FreeBytes = volume?.Free ?? 0,
            IsShort = status.Shortage is not null,
            LacksFiles = status.LacksFiles,
            IsHanging = status.OldestPendingAge >= DiskMonitor.LongestBusy * settings.ElectionTimeout,
            IdleGroups =
            {
                progress
                    .IdleGroups.OrderBy(static one => one.Key, RaftGroupId.Order)
                    .Select(static one => new IdleGroup
                    {
                        Group = one.Key.ToString(),
                        Term = one.Value.Term,
                        Index = one.Value.Index,
                    }),
            },
            Vote = settings.Vote?.Report(),
            Certificate = settings.Certificate(),
            Directory = settings.FullDirectory,
        };
    }

    private string DescribeFailure(LogStoreStatus status)
    {
        if (disk.Failure is not null)
        {
            return WireTexts.StoreFailed;
        }

        if (progress.Damage is not null)
        {
            return "its data directory is damaged";
        }

        if (status.OldestPendingAge > HangLimit)
        {
            return "its disk hangs";
        }

        if (progress.Refusal is not null)
        {
            return "its data directory was rejected";
        }

        return progress.Failure is null ? "" : "it has stopped following the catalog";
    }

    // Returns how long the silo has been well, in one role and one zone.
    private TimeSpan Update(PlacementSettings placement, bool isWell)
    {
        lock (_gate)
        {
            var now = settings.Clock.Now;
            MeasureIfDue_Locked(now);
            var isSame = _steady is { } last && (last.Holds, last.Zone) == (placement.HoldsReplicas, placement.Zone);
            if (!isWell)
            {
                _steady = null;
            }
            else if (!isSame)
            {
                _steady = (now, placement.HoldsReplicas, placement.Zone);
            }

            return now - (_steady?.Since ?? now);
        }
    }

    private void MeasureIfDue_Locked(TimeSpan now)
    {
        if (states is ISizedStateStore sized && _measuring.IsCompleted && !(now - _measuredAt < MeasuringPause))
        {
            _measuredAt = now;
            _measuring = Task.Run(() => Measure(sized));
        }
    }

    private void Measure(ISizedStateStore sized)
    {
        try
        {
            var generations = groups.Replicas.Select(static replica => replica.Generation).Distinct();
            _sizes = new(generations.ToDictionary(static one => one, sized.MeasureRows), sized.MeasureVolume());
        }
        catch (ObjectDisposedException)
        {
            // The silo has closed its stores.
        }
    }

    private sealed record Sizes(Dictionary<long, long> Rows, (long Free, long Size)? Volume);
}
