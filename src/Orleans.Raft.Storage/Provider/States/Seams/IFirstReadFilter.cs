namespace Orleans.Raft.Storage.States;

/// <summary>Sees the read of a state that has no ETag yet, which is the read of a grain that activates.</summary>
internal interface IFirstReadFilter
{
    /// <summary>The record that the grain is to get in place of the one that was found.</summary>
    ValueTask<GrainRecord?> FilterAsync(
        RaftStateId id,
        StateLocation location,
        GrainRecord? found,
        CancellationToken cancellationToken
    );
}
