using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// Reads from a group's view at a backup's barrier entry. All replicas have the same view under the same id, so a page
/// can come from any of them, and the loss of a replica costs nothing that was read before.
/// </summary>
internal sealed class BarrierView(IReplicaReads group, Guid barrierId, TimeProvider time)
{
    private const int MaxAttempts = 3;

    // How long the replica that gave the last page has for the next one, before any replica may answer.
    private static readonly TimeSpan HeadStart = TimeSpan.FromSeconds(3);

    private ReplicaId _last;

    public RaftGroupId Id => group.Id;

    /// <summary>The id of the view.</summary>
    public Guid BarrierId => barrierId;

    /// <summary>The time of the backup that it belongs to; null if that is not known.</summary>
    public DateTimeOffset? Moment { get; init; }

    /// <summary>For an increment, the first era whose changes are wanted; null if all rows are.</summary>
    public uint? Since { get; init; }

    /// <summary>How many slots it has, which tells its share of the family's rows.</summary>
    public int Slots { get; init; } = 1;

    /// <summary>Whether the rows are left out, because a move has made them partial or outdated.</summary>
    public bool IsElsewhere { get; init; }

    /// <summary>Answers a query that names the view.</summary>
    /// <exception cref="RaftUnavailableException">No replica that has the view answers.</exception>
    public async Task<ReadOnlyMemory<byte>> ReadAsync(ReadOnlyMemory<byte> query, CancellationToken cancellationToken)
    {
        // BackupGroups has made sure that the views of all groups together have each slot once.
        var answer = await AskAsync(query, cancellationToken);
        SplitCodec.TryUnlabel(ref answer, out _);
        return answer;
    }

    private async Task<ReadOnlyMemory<byte>> AskAsync(ReadOnlyMemory<byte> query, CancellationToken cancellationToken)
    {
        if (!_last.IsNone)
        {
            // Otherwise every page would first go to a replica that lacks the view, such as one that has restarted.
            using var limit = new CancellationTokenSource(HeadStart, time);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, limit.Token);
            try
            {
                return (await group.ReadOnAsync(query, _last, either.Token)).Answer;
            }
            catch (Exception exception) when (exception is RaftException or OperationCanceledException)
            {
                // Another replica continues at the same key.
            }
        }

        for (var attempt = 1; ; attempt++)
        {
            try
            {
                (_last, var answer) = await group.ReadOnAsync(query, ReplicaId.None, cancellationToken);
                return answer;
            }
            catch (RaftUnavailableException) when (attempt < MaxAttempts)
            {
                // The read has waited for its whole timeout. An election or an overload may be over by the next one.
            }
        }
    }
}
