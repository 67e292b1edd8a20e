namespace Orleans.Raft.Wire;

/// <summary>One incarnation of a replica. What was addressed to another incarnation is dropped
/// (docs/safety/history.md#incarnations).</summary>
/// <param name="Store">Id of the data directory, made once; empty while the sender doesn't know it.</param>
/// <param name="OpenCounter">Which opening of the directory.</param>
/// <param name="Activation">Which activation of the replica since then.</param>
internal readonly record struct ReplicaIncarnation(Guid Store, long OpenCounter, long Activation)
{
    /// <inheritdoc/>
    public override string ToString() => $"{Store:N}#{OpenCounter}.{Activation}";
}
