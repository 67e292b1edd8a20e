using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// A replica's copy of a grain state in a named grain storage. That storage's own serializer writes it, so it has a
/// parameterless constructor and settable members. Grain and state name are only for people reading the database; the
/// row is identified by its key.
/// </summary>
[GenerateSerializer]
[Alias("Orleans.Raft.BackedPayload")]
internal sealed class BackedPayload
{
    /// <summary>The grain's id, for people reading the database.</summary>
    [Id(0)]
    public string? Grain { get; set; }

    /// <summary>The state's name, for people reading the database.</summary>
    [Id(1)]
    public string? State { get; set; }

    /// <summary>The record's version, which is its ETag.</summary>
    [Id(2)]
    public string? Version { get; set; }

    /// <summary>Checksum of the payload, in hexadecimal digits.</summary>
    [Id(3)]
    public string? Checksum { get; set; }

    /// <summary>The serialized state.</summary>
    [Id(4)]
    public byte[]? Payload { get; set; }

    /// <summary>The parsed <see cref="Version"/>; null if the text is not a version of this provider.</summary>
    public RecordVersion? ParsedVersion() => RecordVersion.TryParse(Version, out var version) ? version : null;

    /// <summary>Whether this row holds the record's payload: version and checksum match.</summary>
    public bool Matches(in GrainRecord record) =>
        Payload is not null && ParsedVersion() == record.Version && GrainCommand.ChecksumOf(Payload) == record.Checksum;

    /// <summary>Whether this row holds a later write from the same incarnation of the group.</summary>
    public bool IsNewerThan(RecordVersion version) =>
        ParsedVersion() is { } found && found.Incarnation == version.Incarnation && found.IsAfter(version);
}
