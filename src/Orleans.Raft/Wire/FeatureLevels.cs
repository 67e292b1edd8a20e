namespace Orleans.Raft.Wire;

/// <summary>
/// What binaries can read, as one number. A format or a result that differs from what older binaries know gets the
/// next number, is read from then on, and is written only where the catalog's level has come to it: when every silo in
/// service reads it (docs/safety/commands.md#feature-levels, which lists them all). Levels below <see cref="Floor"/>
/// are named here only if stored entries, catalogs or backups depend on them.
/// </summary>
internal static class FeatureLevels
{
    /// <summary>
    /// Groups pass over commands that the meta group names (docs/safety/commands.md#skipped-commands).
    /// </summary>
    public const int SkippedCommands = 2;

    /// <summary>
    /// Directories record their registrations. Other silos need not read this, but binaries of a lower level record
    /// none.
    /// </summary>
    public const int RecordedRegistrations = 2;

    /// <summary>The catalog distinguishes silos that were gone from those that were removed.</summary>
    public const int GoneSilos = 3;

    /// <summary>
    /// The catalog records how slots follow from grains (<see cref="SlotRule"/>), and commands of grain states have
    /// optional parts. Every silo with this release's protocol between silos knows it, so the first family with
    /// such a rule raises the catalog's level to it.
    /// </summary>
    public const int SlotsOfGrains = 5;

    /// <summary>
    /// The control group takes <see cref="CatalogChange"/>s. The catalog records which silos are holders, and forgets
    /// silos that have left.
    /// </summary>
    public const int Holders = 6;

    /// <summary>
    /// The cluster runs itself. The catalog records zones, dead silos, replication factors and the planner's events.
    /// </summary>
    public const int Autopilot = 7;

    /// <summary>Replicas are compared on a schedule, and the catalog records which of them are damaged.</summary>
    public const int Audits = 8;

    /// <summary>Leaders hold writes for a backup, and the catalog keeps metadata about backups and restores.</summary>
    public const int Backups = 8;

    /// <summary>Groups split: the catalog lists splits, and groups take their commands.</summary>
    public const int Splits = 8;

    /// <summary>The numbers of a queue jump to the clock in each term, so that no token is given out twice.</summary>
    public const int RisingTokens = 9;

    /// <summary>Queues give back the room behind an event that cannot be delivered, and can skip or park it.</summary>
    public const int StuckEvents = 9;

    /// <summary>The catalog drops a family of groups that no silo registers.</summary>
    public const int Drops = 13;

    /// <summary>
    /// The catalog records the groups that continue without their data, and silos refuse their requests.
    /// </summary>
    public const int EmptiedGroups = 17;

    /// <summary>The catalog records a pause of the autopilot, and tells a drained silo from a removed one.</summary>
    public const int OperatorHolds = 17;

    /// <summary>Groups refuse the writes of an import that has missed an erasure.</summary>
    public const int ErasureFences = 18;

    /// <summary>A transaction checks the states that it has only read, and does not write them.</summary>
    public const int CheckedReads = 18;

    /// <summary>An erasure may be limited to some grain types.</summary>
    public const int ErasedTypes = 18;

    /// <summary>Groups add up the entries of an index, and entries carry included values.</summary>
    public const int Aggregates = 18;

    /// <summary>The highest that these binaries know: that of release 0.8.0.</summary>
    public const int Known = 18;

    /// <summary>
    /// The lowest level at which these binaries serve: that of release 0.7.0. Formats up to it are written without
    /// asking (docs/safety/commands.md#floor).
    /// </summary>
    public const int Floor = 17;

    /// <summary>
    /// What the voters of the membership table announce. No later level concerns their group, so it needs no holding.
    /// </summary>
    public const int OfVoters = 12;

    /// <summary>The features that wait for <see cref="Known"/>.</summary>
    public const string AboveFloor =
        "erasures by grain type, the refusal of imports that have missed an erasure, transactions that read without "
        + "writing, indexes with included values, and aggregates that the groups compute";

    /// <summary>Why these binaries must not work with a catalog of the given level; null if they may.</summary>
    public static string? WhyTooNew(int level) =>
        level <= Known
            ? null
            : $"the cluster's feature level is {level}, and this silo's binaries know only {Known}. Upgrade this silo";
}
