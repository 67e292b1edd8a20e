using Orleans.Storage;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// A grain storage that passes its calls on to another, and does something around them. A feature that must see a
/// grain's call begin and end is such a wrapper. <c>RaftGrainStorageFactory</c> puts them around the provider.
/// </summary>
internal abstract class StorageWrapper(IGrainStorage inner) : IGrainStorage
{
    public IGrainStorage Inner => inner;

    /// <inheritdoc/>
    public abstract Task ReadStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    );

    /// <inheritdoc/>
    public abstract Task WriteStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    );

    /// <inheritdoc/>
    public abstract Task ClearStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    );

    /// <inheritdoc/>
    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

    /// <inheritdoc/>
    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

    /// <inheritdoc/>
    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ClearStateAsync(stateName, grainId, grainState, CancellationToken.None);
}
