namespace Orleans.Raft.Replication;

/// <summary>What rows stand for. Only rows of one form can be compared. Numbers are sent between silos.</summary>
internal enum ComparedRowFormat
{
    /// <summary>The state can't be written out.</summary>
    None = 0,

    /// <summary>The rows of the state store.</summary>
    Stored = 1,

    /// <summary>The rows of the state store, without the payloads that belong into a backing storage.</summary>
    WithoutPayloads = 2,

    /// <summary>One row, with the snapshot of a state in memory.</summary>
    Snapshot = 3,
}

/// <summary>A replica's state at one index, as rows that are the same on all replicas of its group.</summary>
/// <param name="Form">What the rows stand for.</param>
/// <param name="Rows">The rows in key order; may be read on any thread, until this is disposed.</param>
/// <param name="View">Keeps them readable.</param>
internal sealed record ComparableRows(ComparedRowFormat Form, IEnumerable<StateRow> Rows, IDisposable? View = null)
    : IDisposable
{
    /// <inheritdoc/>
    public void Dispose() => View?.Dispose();
}
