namespace Orleans.Raft;

/// <summary>
/// Injects the <see cref="IRaftOutbox"/> of one state into a grain's constructor. The activation fails if the state's
/// storage is not a Raft grain storage, or if the state is in a journal or a custom storage.
/// </summary>
/// <param name="stateName">The state's name, as in <c>[PersistentState]</c> or <c>[TransactionalState]</c>. That of a
/// <c>Grain&lt;TState&gt;</c> is <c>state</c>, and that of an event-sourced grain is the full name of its
/// class.</param>
/// <param name="storageName">The name of the state's storage provider; null for the default one.</param>
[AttributeUsage(AttributeTargets.Parameter)]
public sealed class RaftOutboxAttribute(string stateName, string? storageName = null) : Attribute, IFacetMetadata
{
    /// <summary>The state's name.</summary>
    public string StateName { get; } = stateName;

    /// <summary>The name of the state's storage provider; null for the default one.</summary>
    public string? StorageName { get; } = storageName;
}
