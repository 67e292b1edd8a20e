using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;

namespace Orleans.Raft.Testing.Tests;

/// <summary>An application's decorator of a storage, which leaves the grain's scheduler before each call.</summary>
public sealed class Decorator(IServiceProvider services, string provider) : IGrainStorage
{
    private readonly IGrainStorage _inner = services.GetRequiredKeyedService<IGrainStorage>(provider);

    /// <summary>Whether it passes a new object each time, as one that encrypts does.</summary>
    public bool Copies { get; init; }

    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        PassAsync(grainState, passed => _inner.ReadStateAsync(stateName, grainId, passed));

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        PassAsync(grainState, passed => _inner.WriteStateAsync(stateName, grainId, passed));

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        PassAsync(grainState, passed => _inner.ClearStateAsync(stateName, grainId, passed));

    private async Task PassAsync<T>(IGrainState<T> state, Func<IGrainState<T>, Task> call)
    {
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        var passed = Copies ? new GrainState<T>(state.State!, state.ETag) : state;
        await call(passed);
        state.State = passed.State;
        state.ETag = passed.ETag;
        state.RecordExists = passed.RecordExists;
    }
}
