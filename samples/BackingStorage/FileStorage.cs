using System.Security.Cryptography;
using System.Text.Json;
using Orleans.Runtime;
using Orleans.Storage;

namespace BackingStorage;

/// <summary>An ordinary grain storage for one process, with a JSON file for each state. It knows nothing of Raft.</summary>
internal sealed class FileStorage(string directory) : IGrainStorage
{
    private readonly Lock _lock = new();

    /// <inheritdoc/>
    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        lock (_lock)
        {
            var json = Read(PathOf(stateName, grainId));
            grainState.State = json is null ? Activator.CreateInstance<T>() : JsonSerializer.Deserialize<T>(json)!;
            grainState.ETag = ETagOf(json);
            grainState.RecordExists = json is not null;
            return Task.CompletedTask;
        }
    }

    /// <inheritdoc/>
    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        Replace(PathOf(stateName, grainId), grainState, JsonSerializer.SerializeToUtf8Bytes(grainState.State));

    /// <inheritdoc/>
    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        Replace(PathOf(stateName, grainId), grainState, null);

    private static byte[]? Read(string path) => File.Exists(path) ? File.ReadAllBytes(path) : null;

    private static string? ETagOf(byte[]? json) => json is null ? null : Convert.ToHexString(SHA256.HashData(json));

    private string PathOf(string stateName, GrainId grainId) =>
        Path.Combine(directory, Uri.EscapeDataString($"{grainId}.{stateName}.json"));

    private Task Replace<T>(string path, IGrainState<T> grainState, byte[]? json)
    {
        lock (_lock)
        {
            if (ETagOf(Read(path)) != grainState.ETag)
            {
                throw new InconsistentStateException($"{path} has changed since it was read.");
            }

            if (json is null)
            {
                File.Delete(path);
            }
            else
            {
                using (var file = File.Create($"{path}.new"))
                {
                    file.Write(json);
                    file.Flush(flushToDisk: true);
                }

                File.Move($"{path}.new", path, overwrite: true);
            }

            grainState.ETag = ETagOf(json);
            grainState.RecordExists = json is not null;
            return Task.CompletedTask;
        }
    }
}
