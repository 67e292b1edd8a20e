namespace Orleans.Raft.Storage.Backup;

/// <summary>Lets the chunks of a restore, which are prepared at the same time, send their commands in order.</summary>
/// <param name="before">Completes when the chunk before has sent its commands, or has ended.</param>
internal sealed class ChunkTurn(Task before)
{
    private readonly TaskCompletionSource _passed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public Task WaitAsync(CancellationToken cancellationToken) => before.WaitAsync(cancellationToken);

    /// <summary>Lets the next chunk send.</summary>
    public void Pass() => _passed.TrySetResult();

    public ChunkTurn Next() => new(_passed.Task);
}
