namespace Orleans.Raft;

/// <summary>A state store that takes many sorted rows for a new generation more cheaply than in batches.</summary>
internal interface IBulkLoadStore
{
    /// <summary>Begins to load a generation that holds nothing.</summary>
    IBulkLoad BeginLoad(long generation);
}

/// <summary>Rows on their way into a generation. One call at a time; disposing drops what is not stored yet.</summary>
internal interface IBulkLoad : IDisposable
{
    /// <summary>Adds rows, whose keys ascend strictly over all calls.</summary>
    /// <param name="rows">The rows; they belong to the load until the task completes.</param>
    /// <param name="isLast">True to make all rows visible and durable.</param>
    /// <returns>False if the volume has no room. The load is over then, and the store goes on.</returns>
    Task<bool> TryAddAsync(IReadOnlyList<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)> rows, bool isLast);
}
