using System.Collections.Concurrent;

namespace Orleans.Raft.Storage.Import;

/// <summary>
/// Keeps the rows of one state in the order of an import's input, although several chunks are written at once. A chunk
/// that shares a state with an unfinished one waits until that is finished.
/// </summary>
internal sealed class ChunkOrder
{
    private readonly ConcurrentDictionary<List<ImportRow>, OpenChunk> _open = new();

    /// <summary>Takes the chunks in their order, before they are written.</summary>
    public List<ImportRow> Enter(List<ImportRow> chunk)
    {
        var states = chunk.Select(static row => row.Id).ToHashSet();
        var earlier = _open.Values.Where(one => one.States.Overlaps(states)).Select(static one => one.Finished.Task);
        _open[chunk] = new(states, Task.WhenAll(earlier));
        return chunk;
    }

    /// <summary>Completes when a chunk may be written.</summary>
    public Task WaitAsync(List<ImportRow> chunk, CancellationToken cancellationToken) =>
        _open[chunk].Earlier.WaitAsync(cancellationToken);

    /// <summary>A chunk is written. One that fails ends the import instead.</summary>
    public void Leave(List<ImportRow> chunk)
    {
        _open.TryRemove(chunk, out var left);
        left!.Finished.SetResult();
    }

    private sealed record OpenChunk(HashSet<RaftStateId> States, Task Earlier)
    {
        public TaskCompletionSource Finished { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
