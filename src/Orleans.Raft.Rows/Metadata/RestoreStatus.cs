using System.Text.Json.Serialization;

namespace Orleans.Raft.Storage.Metadata;

/// <summary>A restore.</summary>
/// <param name="Backup">The backup's id.</param>
/// <param name="Name">Its name.</param>
/// <param name="Silo">The silo that has run the restore last.</param>
/// <param name="Run">Tells that run from others.</param>
/// <param name="Stage">How far it is.</param>
/// <param name="Files">The files of the parts that it writes, separated by spaces.</param>
/// <param name="Before">While it is closing, the status that applies again if it is given up.</param>
internal sealed record RestoreStatus(
    Guid Backup,
    string Name,
    string Silo,
    Guid Run,
    RestoreStage Stage,
    string Files,
    RestoreStatus? Before
) : MetadataObject
{
    /// <summary>Where a later run continues; null at the first record.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public RestoreCheckpoint? Checkpoint { get; init; }

    /// <summary>Identifies the erasures whose grains it leaves out; null if there are none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Erasures { get; init; }
}

/// <summary>How far a restore has come (docs/safety/backups.md#resumed-restores).</summary>
/// <param name="Records">So many of the first records are written, counted over all parts.</param>
/// <param name="History">What must be unchanged for that to hold: the parts, and their groups' recoveries.</param>
internal sealed record RestoreCheckpoint(long Records, string History) : MetadataObject
{
    /// <summary>What is written of the records that follow; null if nothing is.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public RestoreWindow? Window { get; init; }
}

/// <summary>Consecutive records of a part that a restore writes in another order than the backup's.</summary>
/// <param name="Records">Their number.</param>
/// <param name="Order">The name of that order.</param>
/// <param name="Written">So many of the first ones in that order are written.</param>
internal sealed record RestoreWindow(long Records, string Order, long Written) : MetadataObject;

internal enum RestoreStage
{
    /// <summary>Grains are rejected, and nothing is written yet.</summary>
    Closing = 0,

    /// <summary>Grains are rejected, and the cluster was empty.</summary>
    Writing = 1,

    Complete = 2,
}
