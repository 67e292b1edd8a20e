using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;

namespace RigApplication;

/// <summary>The Raft storage behind a semaphore, as a database is behind its pool of connections.</summary>
internal sealed class LimitedStorage([FromKeyedServices(WorkStore.Raft)] IGrainStorage raft) : IGrainStorage
{
    public const string Name = "semaphore";
    public const int Limit = 200;

    private readonly SemaphoreSlim _semaphore = new(Limit);

    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        LimitAsync(() => raft.ReadStateAsync(stateName, grainId, grainState));

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        LimitAsync(() => raft.WriteStateAsync(stateName, grainId, grainState));

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        LimitAsync(() => raft.ClearStateAsync(stateName, grainId, grainState));

    private async Task LimitAsync(Func<Task> operation)
    {
        await _semaphore.WaitAsync();
        try
        {
            await operation();
        }
        finally
        {
            _semaphore.Release();
        }
    }
}
