using System.Text.Json;
using Orleans.Storage;

namespace ReleaseSilo;

/// <summary>
/// A grain storage that several processes share, and that can be a part of golden data. Each state is a file with a
/// line of JSON for each version, and the number of lines is its ETag. A clear adds the line <c>null</c>.
/// </summary>
internal sealed class FileStorage(string directory) : IGrainStorage
{
    /// <summary>The keys whose calls fail in this process.</summary>
    public static string[] Failing { get; set; } = [];

    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        UseAsync(stateName, grainId, grainState, next: null);

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        UseAsync(stateName, grainId, grainState, JsonSerializer.Serialize(grainState.State));

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        UseAsync(stateName, grainId, grainState, "null");

    private async Task UseAsync<T>(string name, GrainId grain, IGrainState<T> state, string? next)
    {
        if (Failing.Contains($"{grain.Key}"))
        {
            throw new IOException($"{grain} is made to fail.");
        }

        Directory.CreateDirectory(directory);
        var path = Path.Combine(directory, Uri.EscapeDataString($"{grain.Type}.{grain.Key}.{name}"));
        FileStream? opened = null;
        await GoldenSilos.UntilAsync(() => Task.FromResult((opened = TryLock(path + ".lock")) is not null));
        await using var held = opened;
        string[] versions = File.Exists(path) ? await File.ReadAllLinesAsync(path) : [];
        if (next is not null)
        {
            if ((state.ETag ?? "0") != $"{versions.Length}")
            {
                throw new InconsistentStateException($"{grain} has version {versions.Length}, not {state.ETag}.");
            }

            await File.AppendAllLinesAsync(path, [next]);
            versions = [.. versions, next];
        }

        (state.ETag, state.RecordExists) = (versions is [] ? null : $"{versions.Length}", versions is [.., not "null"]);
        state.State = state.RecordExists ? JsonSerializer.Deserialize<T>(versions[^1])! : Activator.CreateInstance<T>();
    }

    private static FileStream? TryLock(string path)
    {
        try
        {
            return new FileStream(path, FileMode.OpenOrCreate, FileAccess.Write, FileShare.None);
        }
        catch (IOException) when (File.Exists(path))
        {
            return null;
        }
    }
}
