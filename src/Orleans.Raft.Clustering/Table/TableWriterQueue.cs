namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Gives silos turns to change the table. A silo's write is conditional on what it has read, so of many silos that read
/// at the same time only one would succeed. A turn ends with the write, or after a time limit.
/// </summary>
/// <param name="turn">Longest turn.</param>
/// <param name="time">Measures it.</param>
internal sealed class TableWriterQueue(TimeSpan turn, TimeProvider time)
{
    private readonly Lock _gate = new();
    private TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private string _holder = "";
    private long _begun;

    /// <summary>
    /// Completes when it is the silo's turn, or after waiting for the length of two turns. Reading out of turn causes
    /// at worst a conflict.
    /// </summary>
    public async Task WaitAsync(string silo, CancellationToken cancellationToken)
    {
        var deadline = Deadline.After(2 * turn, time);
        while (!deadline.HasPassed)
        {
            Task ended;
            TimeSpan left;
            lock (_gate)
            {
                left = turn - time.GetElapsedTime(_begun);
                if (_holder.Length == 0 || _holder == silo || left <= TimeSpan.Zero)
                {
                    _holder = silo;
                    _begun = time.GetTimestamp();
                    return;
                }

                ended = _ended.Task;
            }

            await ended.CompletesWithinAsync(left, time, cancellationToken).ConfigureAwait(false);
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    /// <summary>A silo has written: its turn ends.</summary>
    public void End(string silo)
    {
        lock (_gate)
        {
            if (silo.Length == 0 || silo != _holder)
            {
                return;
            }

            _holder = "";
            _ended.TrySetResult();
            _ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        }
    }
}
