namespace Orleans.Raft.Storage.States;

/// <summary>Whether a state has a value, as its grain would say.</summary>
internal enum StatePresence
{
    /// <summary>It has no record.</summary>
    Absent,

    /// <summary>It is not known to have had a value. Its record only keeps a version.</summary>
    Placeholder,

    /// <summary>It was cleared, and its tombstone is not purged yet.</summary>
    Cleared,

    Exists,
}

/// <summary>One version of a state, on which a change can be made.</summary>
/// <param name="Id">The state.</param>
/// <param name="Stored">Its record, which may be damaged; null if it has none.</param>
/// <param name="Presence">What the record means.</param>
internal sealed record FoundState(RaftStateId Id, GrainRecord? Stored, StatePresence Presence)
{
    /// <summary>What a write must expect.</summary>
    public WritePrecondition Precondition =>
        Stored is { } record ? WritePrecondition.Exactly(record.Version) : WritePrecondition.Absent;

    /// <summary>A state whose record has a value if it has a payload, which is so unless it is transactional.</summary>
    public static FoundState Of(RaftStateId id, GrainRecord? stored) =>
        new(
            id,
            stored,
            stored switch
            {
                null => StatePresence.Absent,
                { Exists: true } => StatePresence.Exists,
                { IsPlaceholder: true } => StatePresence.Placeholder,
                _ => StatePresence.Cleared,
            }
        );
}

/// <summary>A state's holder that knows when its clear only has to change the version.</summary>
internal interface IPlaceholderSource
{
    /// <summary>Whether the state has never had a value.</summary>
    bool IsPlaceholder { get; }
}
