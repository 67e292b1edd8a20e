using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>Options of a silo → settings of its Raft.</summary>
internal static class RaftSettings
{
    /// <summary>
    /// Bytes of entries in one append, of which one may be larger: on a slow link a large one takes longer than a batch
    /// may, and breaks the channel of all groups.
    /// </summary>
    public const int AppendBytes = 64 * 1024;

    /// <summary>Where silos without a configured data directory have theirs, each under its name.</summary>
    public const string DataRoot = "raft-data";

    /// <summary>Bytes that a message between silos may have beside a command or query.</summary>
    private const int EnvelopeBytes = 32 * 1024;

    /// <summary>Stands for any longer response timeout, which may be infinite.</summary>
    private static readonly TimeSpan LongestResponse = TimeSpan.FromHours(1);

    /// <summary>Settings of a silo.</summary>
    public static RaftSiloSettings Of(RaftOptions options, IServiceProvider services)
    {
        var silo = services.GetRequiredService<ILocalSiloDetails>();
        var messaging = services.GetRequiredService<IOptions<SiloMessagingOptions>>().Value;
        var families = services
            .GetServices<RaftGroupFamily>()
            .ToDictionary(family => family.Name, StringComparer.Ordinal);
        var maxRequestBytes = messaging.MaxMessageBodySize - EnvelopeBytes;
        var window = options.WindowFor(families.Values.Select(family => family.MaxCommandBytes).DefaultIfEmpty().Max());
        var (usualBytes, leastBytes) = options.InMemory ? (512L << 20, 4L << 20) : (4L << 30, 16L << 20);
        var logger = services.GetSummarizedLog<RaftHost>();
        var voters = services.GetService<ClusteringVoters>();
        return new RaftSiloSettings
        {
            Silo = silo.Name,
            Address = silo.SiloAddress.ToParsableString(),
            ServiceId = services.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId,
            DataDirectory = options.DataDirectory ?? Path.Combine(DataRoot, silo.Name),
            Placement = services.GetRequiredService<PlacementSource>().Read,
            Vote = services.GetService<IClusteringVote>(),
            Certificate = services.GetRequiredService<CertificateMonitor>().Report,
            HasConfiguredDirectory = options is { InMemory: false, DataDirectory: not null },
            IsInMemory = options.InMemory,
            InitialSilos = [.. options.InitialSilos],
            Voters = voters?.SeenBy(silo.Name) ?? [],
            FounderCount = voters is not null && options.InitialSilos.Count == 0 ? voters.FounderCount : int.MaxValue,
            Families = families.Values.ToDictionary(
                family => family.Name,
                family => SettingsOf(family, options, services),
                StringComparer.Ordinal
            ),
            Errors = services.GetRequiredService<CallRejections>(),
            Node = family => Node(options, families.GetValueOrDefault(family)?.Options.ReadMode, window),
            TickInterval = options.TickInterval,
            ElectionTicks = options.ElectionTicks,
            RequestTimeout = options.RequestTimeout,
            ResponseTimeout = Finite(messaging.ResponseTimeout),
            FindCaller = GrainCallerResolver.FinderOf(services),
            ReplacementDelay = options.ReplacementDelay,
            HoldsUpgrade = options.HoldUpgrade,
            ResumesIrreplaceableReplicas = options.ResumeIrreplaceableReplicas,
            LeaderBalancingInterval = options.LeaderBalancing ? options.LeaderBalancingInterval : null,
            SleepAfterTicks = options.Hibernation ? 2 * options.ElectionTicks : 0,
            GivesHints = options.CheckWritesOnce,
            MaxWaiting = options.MaxWaitingRequests,
            HasConfiguredWaiting = options.MaxWaitingRequests != RaftOptions.DefaultMaxWaitingRequests,
            MaxRequestBytes = maxRequestBytes,
            MaxFrameBytes = maxRequestBytes + (EnvelopeBytes / 2),

            // An entry that fits no message would never get from its leader's log into another one's.
            MaxEntryBytes = Math.Min(options.MaxEntryBytes, maxRequestBytes / 2),
            WindowBytes = window,
            Compacts = options.InMemory || services.GetService<IStateStoreFactory>() is not null,
            CompactionEntries = options.CompactionEntries,
            TailEntries = options.CompactionTailEntries,
            HasConfiguredTail = options.CompactionTailEntries > RaftOptions.DefaultCompactionTailEntries,
            CompactionBytes = options.CompactionBytes ?? usualBytes,
            HasConfiguredCompactionBytes = options.CompactionBytes is not null,
            LogMemoryBytes = options is { InMemory: true, CompactionBytes: null }
                ? Platform.Current.MemoryBytes / 8
                : long.MaxValue,
            HeldEntries = HeldEntries(options),
            LeastCompactionBytes = leastBytes,
            MaxSnapshots = options.MaxConcurrentSnapshots,
            SnapshotBytesPerSecond = options.SnapshotBytesPerSecond,
            Time = SiloTime.Of(services),
            Metrics = new RaftMetrics(services.GetRequiredService<IMeterFactory>().Create(RaftMetrics.Name)),
            Logger = logger,
        };
    }

    private static TimeSpan Finite(TimeSpan response) =>
        response > TimeSpan.Zero && response < LongestResponse ? response : LongestResponse;

    private static FamilySettings SettingsOf(RaftGroupFamily family, RaftOptions options, IServiceProvider services) =>
        new(
            family.Name,
            family.Options.Groups,
            family.Options.ReplicationFactor,
            family.Options.RequestTimeout ?? options.RequestTimeout,
            origin => family.Create(services, origin)
        )
        {
            Splitting = family.Splitting,
            Inspect = family.Inspect,
        };

    // An entry takes up to 48 bytes in the log's index, so this is a twentieth of the memory. A silo that keeps its
    // logs in memory returns without them, and numbers of entries that the user has chosen are not exceeded.
    private static long HeldEntries(RaftOptions options) =>
        options
            is {
                InMemory: false,
                CompactionEntries: RaftOptions.DefaultCompactionEntries,
                CompactionTailEntries: RaftOptions.DefaultCompactionTailEntries,
            }
            ? Platform.Current.MemoryBytes / 1000
            : 0;

    /// <summary>Settings of the algorithm for a family; a null read mode means that of the options.</summary>
    public static RaftConfig Node(RaftOptions options, RaftReadMode? readMode, int windowBytes)
    {
        var readsByLease = (readMode ?? options.ReadMode) == RaftReadMode.Lease;
        return new()
        {
            // Each replica's own.
            Id = ReplicaId.None,
            ElectionTicks = options.ElectionTicks,
            HeartbeatTicks = options.HeartbeatTicks,
            MaxSizePerMessage = Math.Min(options.MaxEntryBytes, AppendBytes),
            MaxCommittedSizePerReady = 4L * options.MaxEntryBytes,
            MaxUncommittedSize = 4L * windowBytes,
            MaxInflightMessages = options.MaxInflightAppends,
            MaxInflightBytes = options.MaxInflightBytes,
            ReadOnlyOption = readsByLease ? ReadOnlyOption.LeaseBased : ReadOnlyOption.Safe,

            // No longer than a follower refuses votes anyway, so that no election waits for it. In safe mode none is
            // given, and a leader that was configured otherwise has no lease.
            VotePromise = readsByLease ? options.TickInterval * options.ElectionTicks : TimeSpan.Zero,
            ClockDriftPercent = ClockRates.UnusablePercent,
            PreVote = options.PreVote,
            CheckQuorum = options.CheckQuorum,
        };
    }
}
