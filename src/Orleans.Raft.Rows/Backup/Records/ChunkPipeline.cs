using System.Runtime.CompilerServices;

namespace Orleans.Raft.Storage.Backup;

/// <summary>Cuts the records of a restore or an import into chunks, and writes several of those at once.</summary>
internal static class ChunkPipeline
{
    private const int ChunkBytes = 1 << 20;

    public static async IAsyncEnumerable<List<T>> ChunksAsync<T>(
        IAsyncEnumerable<T> items,
        Func<T, RaftStateRecord?> recordOf,
        int maxItems,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var most = Platform.Current.Limit(maxItems);
        var chunk = new List<T>();
        var bytes = 0L;
        await foreach (var item in items.WithCancellation(cancellationToken))
        {
            chunk.Add(item);
            bytes += recordOf(item) is { } record ? record.GrainId.Key.Value.Length + record.Payload.Length : 0;
            if (bytes >= ChunkBytes || chunk.Count >= most)
            {
                yield return chunk;
                chunk = [];
                bytes = 0;
            }
        }

        if (chunk.Count > 0)
        {
            yield return chunk;
        }
    }

    /// <summary>Writes all chunks. After a failure, it returns when none is being written any more.</summary>
    /// <param name="chunks">The chunks.</param>
    /// <param name="write">Writes one.</param>
    /// <param name="onWritten">Gets them in their order, because a later run skips the records that were
    /// reported.</param>
    /// <param name="maxChunks">How many are written at once.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public static async Task RunAsync<T>(
        IAsyncEnumerable<List<T>> chunks,
        Func<List<T>, ChunkTurn, CancellationToken, Task> write,
        Func<List<T>, Task> onWritten,
        int maxChunks,
        CancellationToken cancellationToken
    )
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var open = new Queue<(List<T> Chunk, Task Writing)>();
        var next = new ChunkTurn(Task.CompletedTask);
        try
        {
            await foreach (var chunk in chunks)
            {
                var turn = next;
                next = turn.Next();
                open.Enqueue((chunk, Task.Run(() => WriteChunkAsync(chunk, turn), stop.Token)));
                await FinishAsync(keep: maxChunks - 1);
            }

            await FinishAsync(keep: 0);
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(open.Select(static one => one.Writing))
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        async Task WriteChunkAsync(List<T> chunk, ChunkTurn turn)
        {
            await write(chunk, turn, stop.Token);
            turn.Pass();
        }

        async Task FinishAsync(int keep)
        {
            while (open.TryPeek(out var first) && (open.Count > keep || first.Writing.IsCompleted))
            {
                await open.Dequeue().Writing;
                await onWritten(first.Chunk);
            }
        }
    }
}
