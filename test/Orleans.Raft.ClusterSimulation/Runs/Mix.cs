using Orleans.Configuration;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>What callers do.</summary>
[Flags]
internal enum Work
{
    None = 0,
    Reminders = 1,
    Journals = 2,
    Bank = 4,
    LargeValues = 8,
    Listings = 16,
    ScheduledBackups = 32,
    Expiry = 64,

    /// <summary>See <see cref="Mix.HasChangeFeed"/>.</summary>
    ChangeFeed = 128,
    Indexes = 1 << 10,

    /// <summary>Has an effect only with <see cref="ScheduledBackups"/>.</summary>
    Increments = 1 << 11,
    Encryption = 1 << 12,
}

/// <summary>
/// The size, options, workloads and faults of a run. Each seed leaves many of them out, since faults that always occur
/// together hide each other's effects.
/// </summary>
internal sealed record Mix
{
    public string ServiceId { get; init; } = ClusterOptions.DefaultServiceId;
    public int Silos { get; init; } = 3;
    public int Founders { get; init; } = 3;
    public int Zones { get; init; }

    /// <summary>So many silos are in the first zone before the others take the zones in turn.</summary>
    public int ZoneSkew { get; init; }

    /// <summary>Whether the names of the silos sort in another order than their ages.</summary>
    public bool HasUnorderedNames { get; init; }
    public int Factor { get; init; } = 3;
    public int Groups { get; init; } = 2;
    public int Queues { get; init; } = 1;
    public int FirstLevel { get; init; } = FeatureLevels.Known;
    public Work Work { get; init; }
    public Fault Faults { get; init; }
    public TimeSpan Duration { get; init; } = Seconds(60);
    public TimeSpan CallPause { get; init; } = Seconds(1);
    public TimeSpan FaultPause { get; init; } = Seconds(5);
    public TimeSpan NetworkLatency { get; init; } = Millis(0.5);
    public TimeSpan DiskLatency { get; init; } = Millis(0.5);
    public int LateTurnPercent { get; init; }
    public int StalledWritePercent { get; init; }
    public bool HasColdRows { get; init; }
    public bool ExceedsCache { get; init; }
    public bool ReadsByLease { get; init; }
    public bool Hibernates { get; init; } = true;
    public bool DeletesOnClear { get; init; }
    public TimeSpan ClearedRetention { get; init; } = Seconds(600);
    public bool HasTinyLogs { get; init; }
    public bool HasTinyQueues { get; init; }
    public bool HasTinyWindows { get; init; }
    public bool HasTinyReserves { get; init; }
    public bool HasLongHolds { get; init; }
    public bool HasTransactions { get; init; }

    /// <summary>Whether a silo that is cut off from most others cannot read the membership table.</summary>
    public bool CutsMembership { get; init; }
    public bool HasSteadyClocks { get; init; }
    public int AimedPercent { get; init; }
    public int SplitPageBytes { get; init; } = 4 << 20;
    public TimeSpan RequestTimeout { get; init; } = Seconds(10);
    public TimeSpan DeadAfter { get; init; } = Seconds(20);
    public TimeSpan SettleTime { get; init; } = Seconds(5);
    public TimeSpan AuditInterval { get; init; } = TimeSpan.FromDays(1);

    /// <summary>Whether the run has a <see cref="UniqueWorkload"/>.</summary>
    public bool HasUniqueNames { get; init; }

    public bool WaitsForRestore { get; init; }
    public TimeSpan? KeepIncrements { get; init; }

    public bool HasIncrements => Has(Work.ScheduledBackups | Work.Increments);

    /// <summary>The feed uses the bank's queues, which must have room for each state and be of this release.</summary>
    public bool HasChangeFeed => Has(Work.ChangeFeed | Work.Bank) && !Has(Work.LargeValues) && !HasTinyReserves;

    /// <summary>What a scenario adds to the configuration, at each start of a silo.</summary>
    public Action<ISiloBuilder>? ConfigureMore { get; init; }

    public static Mix Choose(Random random)
    {
        var (silos, share) = (
            random.OneOf(1, 2, 3, 3, 3, 3, 3, 3, 4, 4, 4, 4, 5, 5, 5, 6, 7, 8, 9),
            random.OneOf(15, 30, 50)
        );
        var faults = Enum.GetValues<Fault>()
            .Where(one => random.Percent(one is Fault.Split or Fault.Backup or Fault.Crash ? 60 : share))
            .Aggregate(Fault.None, static (all, one) => all | one);
        var mix = new Mix
        {
            Silos = silos,
            Founders = Math.Min(silos, faults.HasFlag(Fault.LostMajority) ? 5 : random.OneOf(1, 3, 3, 3, 5)),
            Zones = random.OneOf(0, 0, 2, 3),
            ZoneSkew = random.OneOf(0, 0, 2, 4),
            HasUnorderedNames = random.Percent(50),
            Factor = random.OneOf(1, 2, 3, 3, 3, 3, 3, 3, 3, 3, 3, 5),
            Groups = random.OneOf(1, 2, 3, 5),
            Queues = random.OneOf(1, 1, 2, 3),
            FirstLevel = faults.HasFlag(Fault.Upgrade) ? FeatureLevels.Floor : FeatureLevels.Known,
            Work = Enum.GetValues<Work>()
                .Where(one =>
                    random.Percent(one is Work.Bank or Work.ChangeFeed or Work.Listings or Work.Increments ? 60 : 25)
                )
                .Aggregate(Work.None, static (all, one) => all | one),
            Faults = faults,
            Duration = Seconds(random.OneOf(20, 40, 40, 90)),
            CallPause = Seconds(random.OneOf(0.5, 1, 1, 16)),
            FaultPause = Seconds(random.OneOf(2, 5, 12)),
            NetworkLatency = Millis(random.OneOf(0.1, 0.5, 2, 8)),
            DiskLatency = Millis(random.OneOf(0.1, 1, 4)),
            LateTurnPercent = random.OneOf(0, 5, 30),
            StalledWritePercent = random.OneOf(0, 0, 5, 50),
            HasColdRows = random.Percent(30),
            ReadsByLease = random.Percent(30),
            Hibernates = random.Percent(85),
            DeletesOnClear = random.Percent(50),
            HasTinyLogs = random.Percent(60),
            HasTinyQueues = random.Percent(50),
            HasTinyWindows = random.Percent(25),
            SplitPageBytes = random.OneOf(64, 64, 512, 4 << 20),
            RequestTimeout = Seconds(random.OneOf(1, 3, 10)),
            DeadAfter = Seconds(random.OneOf(3, 8, 20)),
            SettleTime = Seconds(random.OneOf(0, 2, 8)),
            AuditInterval = faults.HasFlag(Fault.WrongRow) || random.Percent(30) ? Seconds(20) : TimeSpan.FromDays(1),
            HasLongHolds = random.Percent(50),
            CutsMembership = random.Percent(70),
            AimedPercent = random.OneOf(0, 20, 50),
            KeepIncrements = random.Percent(50) ? Seconds(20) : null,
        };
        return mix with
        {
            HasTinyReserves = mix.HasTinyQueues && !mix.Has(Work.LargeValues) && random.Percent(30),
            ExceedsCache = random.Percent(40),
        };
    }

    /// <summary>The keys that the silos have.</summary>
    public BackupKeys GetKeys()
    {
        var options = new RaftBackupOptions();
        Configure(options);
        return new(options);
    }

    public bool Has(Fault fault) => Faults.HasFlag(fault);

    public bool Has(Work work) => Work.HasFlag(work);

    /// <summary>The application's configuration of a silo.</summary>
    public void Configure(ISiloBuilder silo, SimMachine machine)
    {
        silo.AddRaft(raft => Configure(raft, machine))
            .Configure<ClusterOptions>(options => options.ServiceId = ServiceId);
        var indexes = Has(Work.Indexes) ? ItemIndex.Deploy(machine) : [];
        silo.AddRaftGrainStorage(SiloServices.Storage, (RaftGrainStorageOptions storage) =>
        {
            (storage.Groups, storage.ReplicationFactor, storage.DeleteStateOnClear) = (Groups, Factor, DeletesOnClear);
            storage.ClearedStateRetention = ClearedRetention;

            // Large values are blanks, which stay large only where they are not packed.
            storage.Packing = Has(Work.LargeValues) && machine.Number % 3 > 0 ? RaftStatePacking.None : storage.Packing;
            storage.MaxOutboxBytes = HasTinyQueues ? 4 << 10 : storage.MaxOutboxBytes;
            storage.MaxStateSize = HasTinyReserves ? 6 << 10 : storage.MaxStateSize;
            storage.ChangeFeedProvider = HasChangeFeed ? SiloServices.Streams : null;
            storage.ChangeFeedStream = HasChangeFeed ? FeedCheck.StreamOf : null;
            ExpiringGrain.Declare(Has(Work.Expiry) ? storage.Indexes : []);
            Array.ForEach<RaftIndex>(HasUniqueNames ? [UniqueWorkload.ByName] : [], storage.Indexes.Add);
            Array.ForEach(indexes, index => storage.Indexes.Add(index.Declaration));
        });
        silo.ConfigureRaftBackups(Configure);
        if (Has(Work.Reminders))
        {
            silo.UseRaftReminderService(reminders =>
                (reminders.Groups, reminders.ReplicationFactor) = ((Groups + 1) / 2, Factor)
            );
        }

        if (Has(Work.Journals))
        {
            silo.AddRaftJournalStorage(journals =>
                (journals.Groups, journals.ReplicationFactor) = ((Groups + 1) / 2, Factor)
            );
        }

        if (Has(Work.Bank))
        {
            // Subscriptions are a part of Orleans' delivery, so their storage is never used.
            silo.Services.AddKeyedSingleton<Orleans.Storage.IGrainStorage>("PubSubStore", static (_, _) =>
                throw new NotSupportedException()
            );
            silo.AddRaftStreams(SiloServices.Streams, streams =>
            {
                (streams.Groups, streams.ReplicationFactor) = (Queues, Factor);
                streams.MaxQueueBytes =
                    HasTinyReserves ? 48 << 10
                    : HasTinyQueues ? 16 << 10
                    : streams.MaxQueueBytes;
            });
        }
    }

    public void Configure(RaftBackupOptions backups)
    {
        backups.MaxHold = HasLongHolds ? Seconds(1) : Millis(50) + (8 * NetworkLatency);
        backups.FirstHold = backups.MaxHold;
        (backups.RetryTimeout, backups.Keep, backups.WaitForRestore) = (Seconds(10), 1, WaitsForRestore);
        backups.Interval = Has(Work.ScheduledBackups) ? Seconds(12) : null;
        backups.IncrementInterval = HasIncrements ? Seconds(2) : null;
        backups.KeepIncrements = HasIncrements ? KeepIncrements : null;
        if (Has(Work.Encryption))
        {
            (backups.Keys["simulated"], backups.EncryptWith) = (new string('7', 64), "simulated");
        }
    }

    private void Configure(RaftOptions raft, SimMachine machine)
    {
        raft.InitialSilos = [.. machine.Cluster.Machines.Take(Founders).Select(static founder => founder.Name)];
        (raft.DataDirectory, raft.Zone) = ($"/simulated/{machine.Name}", machine.Zone);
        (raft.ReadMode, raft.Hibernation) = (ReadsByLease ? RaftReadMode.Lease : RaftReadMode.Safe, Hibernates);
        (raft.RequestTimeout, raft.AuditInterval) = (RequestTimeout, AuditInterval);
        (raft.DeadAfter, raft.SettleTime, raft.ReplacementDelay) = (DeadAfter, SettleTime, SettleTime);
        raft.MaxGroupBytes = Has(Work.LargeValues) && Has(Fault.Split) ? 400 << 10 : raft.MaxGroupBytes;
        if (HasTinyLogs)
        {
            (raft.CompactionEntries, raft.CompactionTailEntries, raft.MaxConcurrentSnapshots) = (10, 2, 1);
        }

        if (HasTinyWindows)
        {
            (raft.MaxEntryBytes, raft.MaxInflightAppends, raft.MaxWaitingRequests) = (1 << 10, 2, 8);
        }
    }
}
