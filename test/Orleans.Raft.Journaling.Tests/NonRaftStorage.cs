using System.Collections.Concurrent;
using Orleans.Serialization;
using Orleans.Storage;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>A grain storage in memory that checks ETags, and whose states can be listed.</summary>
internal sealed class NonRaftStorage(Serializer serializer) : IGrainStorage
{
    public ConcurrentDictionary<RaftStateId, (byte[]? Bytes, string? ETag)> States { get; } = new();

    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        var (bytes, etag) = States.GetValueOrDefault(new(grainId, stateName));
        grainState.State = bytes is null ? Activator.CreateInstance<T>() : serializer.Deserialize<T>(bytes);
        (grainState.ETag, grainState.RecordExists) = (etag, bytes is not null);
        return Task.CompletedTask;
    }

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        StoreAsync(new(grainId, stateName), grainState, serializer.SerializeToArray(grainState.State));

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        StoreAsync(new(grainId, stateName), grainState, bytes: null);

    private Task StoreAsync<T>(RaftStateId id, IGrainState<T> grainState, byte[]? bytes)
    {
        lock (States)
        {
            if (States.GetValueOrDefault(id).ETag != grainState.ETag)
            {
                throw new InconsistentStateException($"The state {id} has another ETag.");
            }

            (grainState.ETag, grainState.RecordExists) = ($"{Guid.NewGuid()}", bytes is not null);
            States[id] = (bytes, grainState.ETag);
            return Task.CompletedTask;
        }
    }
}
