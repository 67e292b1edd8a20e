using Orleans;
using Orleans.Runtime;
using Orleans.Storage;

namespace MoveShop;

/// <summary>Gives each state a row of its own in ADO.NET, whose table has no grain type and stores some keys as numbers.</summary>
internal sealed class SeparateRows(IGrainStorage storage) : IGrainStorage
{
    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        storage.ReadStateAsync($"{stateName}/{grainId}", grainId, grainState);

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        storage.WriteStateAsync($"{stateName}/{grainId}", grainId, grainState);

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        storage.ClearStateAsync($"{stateName}/{grainId}", grainId, grainState);
}
