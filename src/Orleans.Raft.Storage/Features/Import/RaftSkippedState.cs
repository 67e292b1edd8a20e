namespace Orleans.Raft;

/// <summary>Why an import has not written a row.</summary>
public enum RaftSkipReason
{
    /// <summary>The state exists.</summary>
    Kept,

    /// <summary>The state was cleared.</summary>
    Cleared,

    /// <summary>
    /// The state may have been cleared and purged, and the mode is <see cref="RaftImportMode.KeepCleared"/>.
    /// </summary>
    Untraced,

    /// <summary>The grain was erased.</summary>
    Erased,

    /// <summary>The row is wrong: it is too large, its class can't read it, or an index can't take it.</summary>
    Refused,
}

/// <summary>A row that an import has not written.</summary>
public sealed class RaftSkippedState
{
    internal RaftSkippedState(long row, GrainId grainId, string stateName, RaftSkipReason reason, string? error)
    {
        Row = row;
        GrainId = grainId;
        StateName = stateName;
        Reason = reason;
        Error = error;
    }

    /// <summary>Its number in the input, counted from 1.</summary>
    public long Row { get; }

    /// <summary>The grain that owns the state.</summary>
    public GrainId GrainId { get; }

    /// <summary>Name of the state.</summary>
    public string StateName { get; }

    /// <summary>Why it was not written.</summary>
    public RaftSkipReason Reason { get; }

    /// <summary>What is wrong with a row that was refused; otherwise null.</summary>
    public string? Error { get; }

    /// <inheritdoc/>
    public override string ToString() => $"Row {Row}, state '{StateName}' of {GrainId}: {Error ?? $"{Reason}"}";
}
