using System.Text.Json.Serialization;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// The catalog's record of the chain that the schedule is extending, as a part of <see cref="BackupMetadata"/>
/// (docs/safety/backups.md#increments). Each method is one step of the chain's life, and changes nothing if it is repeated.
/// </summary>
/// <param name="Era">The era to which the groups are raised before the next restore point.</param>
/// <param name="Kept">The first era whose change records are still needed. Above <paramref name="Era"/>, recording
/// is off.</param>
internal sealed record ChainState([property: JsonPropertyName("round")] uint Era, uint Kept) : MetadataObject
{
    public static ChainState None { get; } = new(0, 1);

    /// <summary>The backup or increment on which the next increment builds; null until a full backup has begun a chain.</summary>
    public ChainLink? Last { get; init; }

    /// <summary>
    /// While a scheduled full backup is being written: the era from which its first increment will need change records.
    /// </summary>
    public uint? Pinned { get; init; }

    /// <summary>The latest increment's lease.</summary>
    [JsonPropertyName("turn")]
    public BackupLease? Lease { get; init; }

    /// <summary>The newest restore point of any chain. It outlasts the chain's end.</summary>
    public DateTimeOffset? Reached { get; init; }

    /// <summary>For how long the groups go on recording while no increment succeeds. Silos without the option need it, too.</summary>
    public TimeSpan StallLimit { get; init; }

    [JsonIgnore]
    public bool IsRecording => Kept <= Era;

    /// <summary>A scheduled full backup is about to take its restore point.</summary>
    public ChainState Pin(TimeSpan stallLimit) =>
        this with
        {
            Era = Math.Max(Era, Kept),
            Pinned = Math.Max(Era, Kept),
            StallLimit = stallLimit,
        };

    /// <summary>That backup has ended. If it has a link, the next increment begins a new chain on it.</summary>
    /// <remarks>An increment may still be running on the former link, so only the eras before both are given up.</remarks>
    public ChainState Unpin(ChainLink? link) =>
        link is not null && Pinned is not null && Kept <= link.Era
            ? Reach(link) with
            {
                Kept = Math.Max(Kept, Math.Min(link.Era, Last?.Era ?? link.Era)),
                Pinned = null,
            }
            : this with
            {
                Pinned = null,
            };

    /// <summary>An increment is complete. If a new chain has begun meanwhile, it stays the end of the old one.</summary>
    public ChainState Extend(ChainLink previous, ChainLink link) =>
        Last == previous ? Reach(link) with { Kept = Math.Max(Kept, Math.Min(link.Era, Pinned ?? link.Era)) } : this;

    /// <summary>The chain ends. The groups go on recording only if a full backup is about to begin the next one.</summary>
    public ChainState Drop() => Pinned is { } era ? this with { Last = null, Kept = Math.Max(Kept, era) } : End();

    /// <summary>The chain ends, and the groups stop recording. The next chain uses higher eras than any before.</summary>
    /// <param name="kept">A group's own number, if it is ahead of the catalog.</param>
    public ChainState End(uint kept = 0) =>
        this with
        {
            Kept = Math.Max(Math.Max(Kept, kept), Era + 1),
            Last = null,
            Pinned = null,
        };

    private ChainState Reach(ChainLink link) =>
        this with
        {
            Era = Math.Max(Era, link.Era + 1),
            Last = link,
            Reached = link.Number == 0 && Reached > link.Time ? Reached : link.Time,
        };
}

/// <summary>A complete backup or increment, with all that its successor must know of it.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Id">Its id.</param>
/// <param name="Number">0 for the full backup.</param>
/// <param name="Time">Its restore point.</param>
/// <param name="Silo">The silo that has written it.</param>
/// <param name="Era">Every change after its restore point is recorded under this era or a later one.</param>
/// <param name="History">What must stay the same for the change records to tell all changes.</param>
internal sealed record ChainLink(
    string Name,
    Guid Id,
    int Number,
    DateTimeOffset Time,
    string Silo,
    [property: JsonPropertyName("round")] uint Era,
    ChainHistory History
) : MetadataObject
{
    /// <summary>The records of the chain up to here.</summary>
    public long Records { get; init; }

    /// <summary>The length of its files up to here.</summary>
    public long Bytes { get; init; }

    /// <summary>The name of the chain's full backup.</summary>
    [JsonIgnore]
    public string Base => IncrementName.BaseOf(Name);

    /// <summary>The place of an increment that follows.</summary>
    [JsonIgnore]
    public RaftBackupIncrement Successor =>
        new()
        {
            Base = Base,
            Number = Number + 1,
            Previous = Name,
            PreviousId = Id,
            RecordsBefore = Records,
            BytesBefore = Bytes,
        };

    public static ChainLink Of(RaftBackup backup, uint era, ChainHistory history) =>
        new(backup.Name, backup.Id, backup.Increment?.Number ?? 0, backup.Time, backup.Silo, era, history)
        {
            Records = (backup.Increment?.RecordsBefore ?? 0) + backup.Parts.Sum(static part => part.Records),
            Bytes = (backup.Increment?.BytesBefore ?? 0) + backup.Bytes,
        };
}

/// <summary>What all links of a chain have in common. A recovery may lose writes together with their change records.</summary>
/// <param name="Cluster">The cluster's incarnation, which an offline recovery changes.</param>
/// <param name="RecoveredAt">The catalog's version at the latest recovery of a group.</param>
/// <param name="Families">The names and incarnations of the families.</param>
/// <param name="IsEncrypted">Whether the links are encrypted, with any key.</param>
internal sealed record ChainHistory(Guid Cluster, long RecoveredAt, string Families, bool IsEncrypted)
{
    public static ChainHistory Of(Catalog catalog, IEnumerable<string> families, bool isEncrypted)
    {
        CatalogFamily[] saved = [.. families.SelectMany(name => catalog.Families.Where(one => one.Name == name))];
        return new(
            catalog.Cluster,
            catalog
                .Placements.Values.Where(placement => saved.Any(family => family.Name == placement.Group.Name))
                .Select(static placement => placement.RecoveredAt)
                .DefaultIfEmpty()
                .Max(),
            string.Join(
                ' ',
                saved.Select(static family => FormattableString.Invariant($"{family.Name}@{family.Incarnation}"))
            ),
            isEncrypted
        );
    }

    /// <summary>Why a link of this history can't follow one of another; null if it can.</summary>
    public string? WhyNotAfter(ChainHistory earlier)
    {
        if (Cluster != earlier.Cluster || RecoveredAt != earlier.RecoveredAt)
        {
            return "a recovery may have lost writes";
        }

        if (Families != earlier.Families)
        {
            return "the silos have other providers than before";
        }

        return IsEncrypted != earlier.IsEncrypted ? "encryption was turned on or off" : null;
    }
}
