namespace Orleans.Raft;

/// <summary>How far an export is.</summary>
/// <param name="Group">The group that is being exported.</param>
/// <param name="Index">The group's states are exported as of this log index.</param>
/// <param name="GroupsDone">Groups that are completely exported.</param>
/// <param name="Groups">Groups in all.</param>
/// <param name="States">States exported so far.</param>
/// <param name="Bytes">Serialized size of these states, in bytes.</param>
public readonly record struct RaftExportProgress(
    RaftGroupId Group,
    long Index,
    int GroupsDone,
    int Groups,
    long States,
    long Bytes
)
{
    /// <inheritdoc/>
    public override string ToString() =>
        $"{GroupsDone} of {Groups} groups, {States} states, {Bytes} bytes; {Group} as of {Index}";
}
