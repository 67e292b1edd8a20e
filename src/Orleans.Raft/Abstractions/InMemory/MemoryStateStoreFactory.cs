using System.ComponentModel;

namespace Orleans.Raft;

/// <summary>Opens state stores that live in memory only.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class MemoryStateStoreFactory : IStateStoreFactory
{
    /// <inheritdoc/>
    public ValueTask<IStateStore> OpenAsync(
        LogStoreSettings settings,
        ILogStore log,
        CancellationToken cancellationToken
    ) => new(new MemoryStateStore());
}
