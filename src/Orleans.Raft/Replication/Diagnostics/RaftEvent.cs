namespace Orleans.Raft.Replication;

/// <summary>Numbers of this library's log events.</summary>
internal enum RaftEvent
{
    /// <summary>A replica changed role or leader.</summary>
    ReplicaRole = 181001,

    /// <summary>A replica stopped for good.</summary>
    ReplicaFaulted = 181002,

    /// <summary>A replica dropped a message.</summary>
    ReplicaDropped = 181003,

    /// <summary>A replica hands leadership over.</summary>
    ReplicaHandOver = 181004,

    /// <summary>A replica cuts its log.</summary>
    LogCompacted = 181005,

    /// <summary>A snapshot goes to a follower.</summary>
    SnapshotSent = 181006,

    /// <summary>A snapshot was installed.</summary>
    SnapshotInstalled = 181007,

    /// <summary>A decision of a replica's algorithm.</summary>
    ReplicaDecision = 181008,

    /// <summary>A leader changes its group's membership.</summary>
    MembershipStep = 181009,

    /// <summary>A backing storage holds a replica up.</summary>
    ReplicaHeldUp = 181053,

    /// <summary>A read goes to another replica.</summary>
    ReadElsewhere = 181054,

    /// <summary>A replica falls asleep or wakes.</summary>
    ReplicaSleep = 181012,

    /// <summary>A leader's check of a write disagrees with this replica's row.</summary>
    WrongHint = 181013,

    /// <summary>The silo's Raft host opened its store and replicas.</summary>
    HostOpened = 181010,

    /// <summary>The host closed.</summary>
    HostClosed = 181011,

    /// <summary>A silo does not answer on its channel.</summary>
    LaneBroken = 181020,

    /// <summary>A channel was set up.</summary>
    ChannelReached = 181021,

    /// <summary>A channel refused what came.</summary>
    ChannelRefused = 181022,

    /// <summary>A grain attached or detached its replica.</summary>
    GrainAttached = 181030,

    /// <summary>A grain could not be called to attach its replica.</summary>
    GrainNotReached = 181031,

    /// <summary>The silo's disk does not answer.</summary>
    DiskHangs = 181060,

    /// <summary>It answers again.</summary>
    DiskAnswers = 181061,

    /// <summary>The silo's state store can't keep up while others can, and its leaders hand over.</summary>
    StateStoreStalls = 181092,

    /// <summary>The silo's disk has too little room for more commands.</summary>
    DiskFull = 181090,

    /// <summary>It has room again.</summary>
    DiskHasRoom = 181091,

    /// <summary>The log or state store has stopped for good.</summary>
    StoreFailed = 181062,

    /// <summary>The silo has a cluster.</summary>
    Bootstrapped = 181040,

    /// <summary>The cluster is not bootstrapped yet.</summary>
    WaitsForBootstrap = 181041,

    /// <summary>A founder has another store than the one that took part in the bootstrap.</summary>
    NoFounder = 181042,

    /// <summary>The catalog is not followed any more.</summary>
    FollowingFailed = 181043,

    /// <summary>The meta group refused the silo's store.</summary>
    StoreRefused = 181044,

    /// <summary>The silo's directory has turned out to be a restored copy.</summary>
    CopyRecognized = 181170,

    /// <summary>Replicas of a restored directory are not replaced yet, or can't be.</summary>
    CopyNotReplaced = 181171,

    /// <summary>All replicas of a restored directory have been replaced.</summary>
    CopyReplaced = 181172,

    /// <summary>Replicas of a restored directory run again at an operator's request.</summary>
    CopyResumed = 181173,

    /// <summary>A grain call filter has rejected a call between silos.</summary>
    CallRejected = 181174,

    /// <summary>A feature works less well, because internals of Orleans differ.</summary>
    OrleansDiffers = 181175,

    /// <summary>Orleans' assemblies differ in version, or are newer than those that were tested.</summary>
    OrleansVersion = 181976,

    /// <summary>Membership shows another silo of this name, which does not answer.</summary>
    DoubleSilent = 181059,

    /// <summary>A family is configured differently than it was created.</summary>
    ConfigurationDiffers = 181045,

    /// <summary>A replica's family is not registered.</summary>
    FamilyNotRegistered = 181046,

    /// <summary>A replica's log is gone.</summary>
    ReplicaLost = 181047,

    /// <summary>States can't be saved.</summary>
    CompactionFailed = 181048,

    /// <summary>A silo's name is bound to another store.</summary>
    BoundAnew = 181049,

    /// <summary>A replica was made to join its group.</summary>
    ReplicaPlaced = 181050,

    /// <summary>A replica left its group and was erased.</summary>
    ReplicaErased = 181051,

    /// <summary>The replicas of a dropped family were erased.</summary>
    FamilyDropped = 181940,

    /// <summary>A request for a replica's next step failed.</summary>
    RequestFailed = 181052,

    /// <summary>A silo requested the leadership of a group of which it is the first choice.</summary>
    LeaderClaimed = 181057,

    /// <summary>InitialSilos differ from those of the cluster's bootstrap.</summary>
    InitialSilosDiffer = 181058,

    /// <summary>A silo's store is not bound to its name yet.</summary>
    WaitsForBinding = 181055,

    /// <summary>An entry, or the cluster, is in a format that only newer binaries know.</summary>
    NeedsUpgrade = 181056,

    /// <summary>The cluster's feature level is below the floor, and can't be raised yet.</summary>
    WaitsForFloor = 181077,

    /// <summary>The silo has raised the cluster's feature level to the floor.</summary>
    RaisedToFloor = 181078,

    /// <summary>A command on which a state machine throws was passed over.</summary>
    CommandPassedOver = 181063,

    /// <summary>A replica starts anew because of what was decided about such a command.</summary>
    ReplicaStartsAnew = 181064,

    /// <summary>Work that a silo does again and again has failed once.</summary>
    RoundFailed = 181065,

    /// <summary>A step of a feature's background work has failed for a reason that usually passes.</summary>
    WorkPostponed = 181130,

    /// <summary>It has failed for another reason.</summary>
    WorkFailed = 181131,

    /// <summary>A state machine could not write its state out.</summary>
    StateNotSaved = 181066,

    /// <summary>Silos that held nothing and are gone were taken out of service.</summary>
    GoneRetired = 181067,

    /// <summary>Something threw when it was cancelled because the silo stops.</summary>
    CancellationFailed = 181068,

    /// <summary>A state machine has no snapshots, so its logs are never cut.</summary>
    NeverCut = 181069,

    /// <summary>Groups lost a replica for good, and no silo could take it over.</summary>
    FewerReplicas = 181070,

    /// <summary>A summary of lines that have repeated.</summary>
    Repeated = 181140,

    /// <summary>The call of an external client was rejected.</summary>
    ClientRejected = 181141,

    /// <summary>A silo stops, and groups that other silos still use have no majority without it.</summary>
    MajorityLeaves = 181142,

    /// <summary>Silos that have left were deleted from the catalog.</summary>
    SilosForgotten = 181071,

    /// <summary>A request has placed replicas on a silo that is no holder.</summary>
    PlacedOnOther = 181072,

    /// <summary>A new family can't be created yet.</summary>
    FamilyWaits = 181073,

    /// <summary>The control group gets further replicas.</summary>
    ControlGroupGrows = 181074,

    /// <summary>An operator has had a group recovered from one replica, or that replica has carried it out.</summary>
    GroupRecovered = 181076,

    /// <summary>The planner has stored a step.</summary>
    AutopilotStep = 181230,

    /// <summary>Something has stood in the planner's way for a while.</summary>
    AutopilotWaits = 181231,

    /// <summary>Options have changed while the silo runs.</summary>
    OptionsReloaded = 181232,

    /// <summary>Options that have changed while the silo runs are invalid.</summary>
    ReloadRejected = 181233,

    /// <summary>An audit has found replicas that differ.</summary>
    AuditFinding = 181440,

    /// <summary>A replica's quarantine has begun or ended.</summary>
    Quarantine = 181441,

    /// <summary>A report on a replica was written to the data directory.</summary>
    EvidenceSaved = 181442,

    /// <summary>A file of the data directory is corrupt or missing.</summary>
    DirectoryDamaged = 181443,

    /// <summary>A damaged data directory can't be renewed now.</summary>
    DirectoryKept = 181444,

    /// <summary>A damaged data directory was emptied.</summary>
    DirectorySetAside = 181445,

    /// <summary>A silo runs, and only other silos reach it.</summary>
    LinkCut = 181810,

    /// <summary>The process or its thread pool has stood still.</summary>
    SiloStalled = 181811,

    /// <summary>A split is complete.</summary>
    GroupSplit = 181700,

    /// <summary>A split keeps failing.</summary>
    SplitWaits = 181701,

    /// <summary>A family is configured with fewer groups than before.</summary>
    GroupsLowered = 181702,

    /// <summary>A replica does not run, because its state machine can't serve a family that has been split.</summary>
    SplitRefused = 181703,

    /// <summary>The TLS files were read, and are in use.</summary>
    CertificateUsed = 181850,

    /// <summary>The TLS files have changed, and are wrong.</summary>
    CertificateNotUsed = 181851,

    /// <summary>Every user of the machine may read the data directory.</summary>
    DirectoryOpenToAll = 181852,

    /// <summary>The least protection that the ports accept has changed.</summary>
    PortPolicy = 181854,

    /// <summary>The file that keeps the ports closed can't be written.</summary>
    PortPolicyNotSaved = 181855,

    /// <summary>The silo port or the gateway has refused a connection.</summary>
    ConnectionRefused = 181856,

    /// <summary>Only an operator's command is missing to close the gateway.</summary>
    GatewayOpen = 181857,

    /// <summary>A configuration key of a client has no effect.</summary>
    UnknownSetting = 181080,

    /// <summary>A key, a path, a duration or a switch does not mean what it seems to.</summary>
    MistypedSetting = 181087,

    /// <summary>Another process listens on the gateway port.</summary>
    GatewayPortTaken = 181082,

    /// <summary>Another process listens on the silo port, and may be about to end.</summary>
    SiloPortTaken = 181083,

    /// <summary>The silo has all its replicas, and they know their leaders.</summary>
    SiloReady = 181014,

    /// <summary>No data directory is configured outside of development.</summary>
    DefaultDirectory = 181015,

    /// <summary>The folder above the data directory can't be used.</summary>
    ParentClosed = 181017,
}
