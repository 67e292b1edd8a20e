using System.Text.Json.Serialization;

namespace Orleans.Raft;

/// <summary>A backup of a cluster, as its manifest describes it.</summary>
public sealed record RaftBackup
{
    /// <summary>The name under which its sink has it.</summary>
    public string Name { get; init; } = "";

    /// <summary>Identifies the backup, whatever its copies are named.</summary>
    public Guid Id { get; init; }

    /// <summary>The moment as of which it has all states and reminders.</summary>
    public DateTimeOffset Time { get; init; }

    /// <summary>The <c>ClusterOptions.ServiceId</c> of the cluster that it was taken from.</summary>
    public string ServiceId { get; init; } = "";

    /// <summary>The identity of that cluster. A new cluster with the same configuration has another one.</summary>
    public Guid Cluster { get; init; }

    /// <summary>
    /// Where that cluster's data came from; null if it began empty, or a release before 0.4.0 restored it.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public RaftBackupOrigin? Origin { get; init; }

    /// <summary>The silo that took it.</summary>
    public string Silo { get; init; } = "";

    /// <summary>True if the schedule took it, and will delete it when there are enough newer ones.</summary>
    public bool IsScheduled { get; init; }

    /// <summary>One part for each grain storage provider, and one for reminders.</summary>
    public IReadOnlyList<RaftBackupPart> Parts { get; init; } = [];

    /// <summary>The cluster's families of groups that are not in it: those of the application's own state machines.</summary>
    public IReadOnlyList<string> LeftOut { get; init; } = [];

    /// <summary>
    /// Why it cannot be restored, as far as a listing shows: it is incomplete, or its manifest is unreadable. Otherwise
    /// null. Only a verification finds damage in the parts.
    /// </summary>
    public string? Problem { get; init; }

    /// <summary>How its parts are encrypted; null if they are not.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public RaftBackupEncryption? Encryption { get; init; }

    /// <summary>
    /// Its place in a chain, if it is an increment; null for a full backup. The parts of an increment have only the records
    /// that have changed or were deleted since its predecessor.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public RaftBackupIncrement? Increment { get; init; }

    /// <summary>In a listing or after a verification: the increments that follow this full backup; null if there are none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public RaftBackupChain? Chain { get; init; }

    /// <summary>After a restore: how many erasures came after the backup, and were repeated.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int RepeatedErasures { get; init; }

    /// <summary>After a restore: why erased data may be back, such as that there was no list of erasures; else null.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? ErasureWarning { get; init; }

    /// <summary>The length of all its parts.</summary>
    internal long Bytes => Parts.Sum(static part => part.Bytes);
}

/// <summary>The place of an increment in its chain, which is a full backup and the increments that follow it.</summary>
public sealed record RaftBackupIncrement
{
    /// <summary>The name of the full backup.</summary>
    public string Base { get; init; } = "";

    /// <summary>Counts the chain's increments from 1.</summary>
    public int Number { get; init; }

    /// <summary>The name of the increment before it, or of the full backup.</summary>
    public string Previous { get; init; } = "";

    /// <summary>The id of that predecessor.</summary>
    public Guid PreviousId { get; init; }

    /// <summary>The number of records in the full backup and in all increments before this one.</summary>
    public long RecordsBefore { get; init; }

    /// <summary>The length of their files.</summary>
    public long BytesBefore { get; init; }

    /// <summary>How many states exist at its restore point; null if they were not counted.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public long? States { get; init; }

    /// <summary>How many reminders exist at its restore point; null if they were not counted.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public long? Reminders { get; init; }
}

/// <summary>The increments that follow a full backup. The cluster can be restored as of each of them.</summary>
public sealed record RaftBackupChain
{
    /// <summary>How many there are.</summary>
    public int Increments { get; init; }

    /// <summary>The name of the newest one.</summary>
    public string Newest { get; init; } = "";

    /// <summary>The moment of the newest one.</summary>
    public DateTimeOffset Until { get; init; }

    /// <summary>The length of the files of all increments.</summary>
    public long Bytes { get; init; }

    /// <summary>How many states exist at the newest one's restore point; null if they were not counted.</summary>
    public long? States { get; init; }

    /// <summary>How many reminders exist at the newest one's restore point; null if they were not counted.</summary>
    public long? Reminders { get; init; }
}

/// <summary>The cluster whose data another cluster has taken over, by a restore or by an offline recovery.</summary>
public sealed record RaftBackupOrigin
{
    /// <summary>The identity of the earlier cluster.</summary>
    public Guid Cluster { get; init; }

    /// <summary>The name of the backup or increment that was restored; null after a recovery.</summary>
    public string? Mark { get; init; }

    /// <summary>The moment as of which the data was taken over.</summary>
    public DateTimeOffset Time { get; init; }

    /// <summary>When that happened.</summary>
    public DateTimeOffset Since { get; init; }
}

/// <summary>What the manifest of an encrypted <see cref="RaftBackup"/> says about its key. None of it is secret.</summary>
public sealed record RaftBackupEncryption
{
    /// <summary>The name that the key had in <see cref="Configuration.RaftBackupOptions.Keys"/>.</summary>
    public string Key { get; init; } = "";

    /// <summary>A value that is derived from the key, and tells a wrong key from a damaged backup.</summary>
    public string KeyCheck { get; init; } = "";

    /// <summary>The HMAC-SHA256 of the manifest's content, in lower-case hexadecimal.</summary>
    public string Signature { get; init; } = "";
}

/// <summary>The part of a <see cref="RaftBackup"/> that holds one family of groups.</summary>
public sealed record RaftBackupPart
{
    /// <summary>The family's name: that of the grain storage provider, or <c>orleans-reminders</c>.</summary>
    public string Name { get; init; } = "";

    /// <summary>What its records are: <c>states</c> or <c>reminders</c>.</summary>
    public string Kind { get; init; } = "";

    /// <summary>The name of its file.</summary>
    public string File { get; init; } = "";

    /// <summary>The number of states or reminders.</summary>
    public long Records { get; init; }

    /// <summary>The serialized size of the largest record, in bytes.</summary>
    public int LargestRecord { get; init; }

    /// <summary>The length of the file.</summary>
    public long Bytes { get; init; }

    /// <summary>The SHA-256 checksum of the file, in lower-case hexadecimal.</summary>
    public string Sha256 { get; init; } = "";

    /// <summary>The feature level that a cluster needs to restore it; 0 if every cluster that has its family can.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int FeatureLevel { get; init; }

    /// <summary>
    /// True if another grain storage or reminder service had the family's records, before a move into Raft or after one
    /// out of it. The part is then empty or outdated, and is never restored.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsElsewhere { get; init; }
}
