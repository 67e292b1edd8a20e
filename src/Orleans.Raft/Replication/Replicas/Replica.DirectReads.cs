namespace Orleans.Raft.Replication;

/// <content>What other threads need to confirm and answer a read (docs/safety/reads.md#direct-reads).</content>
internal sealed partial class Replica
{
    /// <inheritdoc cref="StandingPublisher.Published"/>
    public (ReplicaStanding? Standing, long Committed) Published => _standing.Published;

    /// <summary>The incarnation of its group.</summary>
    public long GroupIncarnation => _context.Settings.Group.Incarnation;

    /// <summary>Whether it has applied its whole log; roughly, from any thread.</summary>
    public bool IsQuiet => _standing.LastIndex <= Applied;

    /// <summary>Whether a query is short, and may run on any thread.</summary>
    public bool MayQueryDirectly(ReadOnlyMemory<byte> query) =>
        _state is StoredReplicaState stored && stored.MayQueryDirectly(query);

    /// <summary>Answers such a query on this thread, from what is applied. False if only the loop can answer it.</summary>
    public bool TryQueryDirectly(ReadOnlyMemory<byte> query, out ReadOnlyMemory<byte> answer)
    {
        answer = default;

        // Rows are deleted only after they have ceased to be current. So the check comes after the reads.
        return WholeRows is { } rows
            && ((StoredReplicaState)_state).TryQueryCached(rows, query, out answer)
            && WholeRows == rows;
    }
}
