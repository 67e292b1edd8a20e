namespace Orleans.Raft;

/// <summary>The result of a rehearsal or a comparison. Each state is counted once for each time that it is listed.</summary>
public sealed record RaftMoveReport
{
    /// <summary>The states that can be moved, or that are equal in both storages.</summary>
    public long States { get; init; }

    /// <summary>The states that were cleared, or that were listed and do not exist.</summary>
    public long Absent { get; init; }

    /// <summary>The listed states that another provider was seen to serve.</summary>
    public long Skipped { get; init; }

    /// <summary>The states that were not compared, because they have yet to be copied or mirrored.</summary>
    public long Pending { get; init; }

    /// <summary>The states that cannot be moved, that differ, or that could not be read.</summary>
    public long Failed { get; init; }

    /// <summary>The size of <see cref="States"/> in Raft, in bytes, for one replica.</summary>
    public long Bytes { get; init; }

    /// <summary>The size of the largest of them, in bytes.</summary>
    public long LargestBytes { get; init; }

    /// <summary>
    /// After a rehearsal, an estimate of the copy's duration on a busy cluster: that of the rehearsal plus 50 ms for each
    /// 32 states, times about six, because the copy yields to grains. It is several times faster on an idle cluster.
    /// </summary>
    public TimeSpan ExpectedTime { get; init; }

    /// <summary>
    /// Up to 20 of the states that have <see cref="Failed"/>. A rehearsal names three for each cause, and adds the totals.
    /// </summary>
    public IReadOnlyList<RaftMoveProblem> Problems { get; init; } = [];
}
