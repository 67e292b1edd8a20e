using Orleans.Serialization;
using Orleans.Storage;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>A grain storage that several processes share. Each state is a file with its ETag and its bytes.</summary>
internal sealed class FolderStorage(string folder, Serializer serializer) : IGrainStorage
{
    private const int ETagBytes = 16;

    public static IEnumerable<RaftStateId> List(string folder) =>
        Directory
            .EnumerateFiles(folder)
            .Select(static path => Array.ConvertAll(Path.GetFileName(path).Split(' '), Uri.UnescapeDataString))
            .Select(static parts => new RaftStateId(GrainId.Create(parts[0], parts[1]), parts[2]));

    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        using var file = await OpenAsync(stateName, grainId);
        var bytes = ReadAll(file);
        grainState.ETag = ETagIn(bytes);
        grainState.RecordExists = bytes.Length > ETagBytes;
        grainState.State = grainState.RecordExists
            ? serializer.Deserialize<T>(bytes[ETagBytes..])
            : Activator.CreateInstance<T>();
    }

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        StoreAsync(stateName, grainId, grainState, serializer.SerializeToArray(grainState.State));

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        StoreAsync(stateName, grainId, grainState, payload: []);

    private static string? ETagIn(byte[] bytes) => bytes is [] ? null : Convert.ToHexString(bytes, 0, ETagBytes);

    private static byte[] ReadAll(FileStream file)
    {
        var bytes = new byte[file.Length];
        file.ReadExactly(bytes);
        return bytes;
    }

    private async Task StoreAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, byte[] payload)
    {
        using var file = await OpenAsync(stateName, grainId);
        if (ETagIn(ReadAll(file)) != grainState.ETag)
        {
            throw new InconsistentStateException($"The state {stateName} of {grainId} has another ETag.");
        }

        byte[] bytes = [.. Guid.NewGuid().ToByteArray(), .. payload];
        file.Position = 0;
        file.Write(bytes);
        file.SetLength(bytes.Length);
        grainState.ETag = ETagIn(bytes);
        grainState.RecordExists = payload is not [];
    }

    // Waits while another call has the file.
    private async Task<FileStream> OpenAsync(string stateName, GrainId grainId)
    {
        string[] parts = [$"{grainId.Type}", $"{grainId.Key}", stateName];
        var path = Path.Combine(folder, string.Join(' ', parts.Select(Uri.EscapeDataString)));
        FileStream? file = null;
        await Until.TrueAsync(() =>
            Xunit.Record.Exception(() => file = new(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None))
                is null
        );
        return file!;
    }
}
