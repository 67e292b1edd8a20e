namespace Orleans.Raft.ClusterSimulation;

/// <summary>What goes wrong in a run, and what operators do meanwhile.</summary>
[Flags]
internal enum Fault
{
    None = 0,
    Crash = 1 << 0,
    PowerCut = 1 << 1,
    Restart = 1 << 2,
    Pause = 1 << 3,
    Partition = 1 << 4,
    OneWayPartition = 1 << 5,
    LostMessages = 1 << 6,
    RepeatedMessages = 1 << 7,
    LateMessages = 1 << 8,
    SlowDisk = 1 << 9,
    HangingDisk = 1 << 10,
    FullDisk = 1 << 11,
    WrongClocks = 1 << 12,
    LateMembership = 1 << 13,
    CancelledCalls = 1 << 14,
    FailingSink = 1 << 15,
    Wipe = 1 << 16,
    RollBack = 1 << 17,
    LostSilo = 1 << 18,
    DamagedFile = 1 << 19,
    WrongRow = 1 << 20,
    LostMajority = 1 << 21,
    Join = 1 << 22,
    Drain = 1 << 23,
    Upgrade = 1 << 24,
    Split = 1 << 25,
    Move = 1 << 26,
    Transfer = 1 << 27,
    Backup = 1 << 28,
}
