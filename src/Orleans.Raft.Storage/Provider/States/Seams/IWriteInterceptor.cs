using Orleans.Raft.Hosting;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// Stands between the provider and its groups. Only the package Orleans.Raft.Testing registers one. What the provider does
/// about an outcome, such as the ETag after an unknown one, happens above it, and so is the same as in production.
/// </summary>
internal interface IWriteInterceptor
{
    /// <inheritdoc cref="IRaftGroup.ProposeAsync"/>
    ValueTask<ReadOnlyMemory<byte>> ProposeAsync(InterceptedWrite write, CancellationToken cancellationToken);
}

/// <summary>A write or clear of a grain's state, encoded with its events.</summary>
internal sealed record InterceptedWrite(
    GrainId Grain,
    string StateName,
    IRaftGroup Group,
    byte[] Command,
    long HeldBytes
)
{
    /// <summary>Passes it on to its group.</summary>
    public ValueTask<ReadOnlyMemory<byte>> ProposeAsync(CancellationToken cancellationToken) =>
        RaftGroup.ProposeAsync(Group, Command, HeldBytes, cancellationToken);
}
