using Orleans.Core;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>
/// What a grain with an outbox has in place of Orleans' own state. It passes everything on, and shows the outbox the
/// grain's reads (<see cref="StagedEvents.ReadForGrainAsync"/>).
/// </summary>
/// <param name="inner">Orleans' state.</param>
/// <param name="findEvents">Gets its staged events; null if the grain's outbox is for another state.</param>
internal sealed class OutboxStateWrapper<T>(IStorage<T> inner, Func<StagedEvents?> findEvents)
    : IPersistentState<T>,
        IGrainMigrationParticipant
{
    /// <inheritdoc/>
    public T State
    {
        get => inner.State;
        set => inner.State = value;
    }

    /// <inheritdoc/>
    public string? Etag => inner.Etag;

    /// <inheritdoc/>
    public bool RecordExists => inner.RecordExists;

    /// <inheritdoc/>
    public Task ReadStateAsync() => ReadAsync(inner.ReadStateAsync);

    /// <inheritdoc/>
    public Task ReadStateAsync(CancellationToken cancellationToken) =>
        ReadAsync(() => inner.ReadStateAsync(cancellationToken));

    /// <inheritdoc/>
    public Task WriteStateAsync() => inner.WriteStateAsync();

    /// <inheritdoc/>
    public Task WriteStateAsync(CancellationToken cancellationToken) => inner.WriteStateAsync(cancellationToken);

    /// <inheritdoc/>
    public Task ClearStateAsync() => inner.ClearStateAsync();

    /// <inheritdoc/>
    public Task ClearStateAsync(CancellationToken cancellationToken) => inner.ClearStateAsync(cancellationToken);

    /// <inheritdoc/>
    public void OnDehydrate(IDehydrationContext dehydrationContext) =>
        (inner as IGrainMigrationParticipant)?.OnDehydrate(dehydrationContext);

    /// <inheritdoc/>
    public void OnRehydrate(IRehydrationContext rehydrationContext) =>
        (inner as IGrainMigrationParticipant)?.OnRehydrate(rehydrationContext);

    private Task ReadAsync(Func<Task> read) => findEvents()?.ReadForGrainAsync(read) ?? read();
}
