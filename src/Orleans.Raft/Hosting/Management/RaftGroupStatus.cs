using System.Collections.Immutable;
using System.Globalization;

namespace Orleans.Raft;

/// <summary>A group as of a moment, merged from the reports of its replicas.</summary>
/// <param name="Name">Name of its family.</param>
/// <param name="Index">Its number in the family.</param>
/// <param name="Leader">Silo of its leader; null if none is known.</param>
/// <param name="Term">Highest term that any replica reports.</param>
/// <param name="Committed">Highest index known to be committed.</param>
/// <param name="Applied">Highest index that the leader has applied; without a leader, the highest of any
/// replica.</param>
/// <param name="Replicas">Its replicas, by number.</param>
[GenerateSerializer]
[Immutable]
[Alias("Orleans.Raft.RaftGroupStatus")]
public sealed record RaftGroupStatus(
    string Name,
    int Index,
    string? Leader,
    long Term,
    long Committed,
    long Applied,
    ImmutableArray<RaftReplicaStatus> Replicas
)
{
    /// <summary>
    /// Bytes that its largest replica takes on disk, state and log together. This is an estimate. It leaves out payloads
    /// in a backing storage, and with <c>RaftOptions.InMemory</c> it is the size of the log alone.
    /// </summary>
    [Id(0)]
    public long Bytes { get; init; }

    /// <summary>
    /// True when a replica was placed by hand, so that the autopilot only repairs and drains the group. See
    /// <see cref="IRaftManagementGrain.UnpinGroupAsync"/>.
    /// </summary>
    [Id(1)]
    public bool IsPinned { get; init; }

    /// <summary>The last comparison of its replicas; null before the first.</summary>
    [Id(40)]
    public RaftGroupAudit? Audit { get; init; }

    /// <summary>
    /// True when the group has a leader and every replica votes, answers and has caught up. With three replicas or more
    /// any one of them can be lost then, and the group goes on.
    /// </summary>
    public bool IsWhole =>
        Leader is not null
        && Replicas.All(replica =>
            replica is { Role: RaftReplicaRole.Leader or RaftReplicaRole.Follower, IsCaughtUp: true }
        );

    /// <summary>
    /// One line: <c>orders/17 leader=s1 term=9 commit=183 applied=183 | 1@s1 Leader … | 2@s2 Follower …</c>.
    /// </summary>
    public string Describe() =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{Name}/{Index} leader={Leader ?? "none"} term={Term} commit={Committed} applied={Applied}"
        ) + string.Concat(Replicas.Select(replica => " | " + replica.Describe()));

    /// <inheritdoc/>
    public override string ToString() => Describe();
}
