using Orleans.Raft.Core;

namespace Orleans.Raft;

/// <summary>A group's log, opened.</summary>
/// <param name="Group">Which group.</param>
/// <param name="Owner">Number under which its writes are accepted until the next open.</param>
/// <param name="Reader">Reads what is written; sees a batch once its write has completed.</param>
internal sealed record GroupLog(RaftGroupId Group, long Owner, ILogReader Reader)
{
    /// <summary>
    /// Generation of the group's rows in the state store as of the opening: given at creation, replaced by
    /// <see cref="WriteBatch.ResetTo"/> when a received snapshot becomes current (docs/safety/disk.md#snapshots,
    /// #applied-index).
    /// </summary>
    public long Generation { get; init; }

    /// <summary>
    /// What <see cref="WriteBatch.SetMetadata"/> stored last, as of the opening; empty in a new group.
    /// </summary>
    public ReadOnlyMemory<byte> Metadata { get; init; }
}
