namespace Orleans.Raft.Storage.Clustering;

/// <summary>Limits the time of each step of a connection: dialing, handshake, reading or writing a frame.</summary>
/// <param name="limit">How long one step may take.</param>
/// <param name="late">Message of the <see cref="TransportException"/> that ends a step which takes longer.</param>
/// <param name="time">Measures the steps.</param>
/// <param name="ending">Cancels a step before its limit.</param>
internal sealed class ConnectionStepTimeout(TimeSpan limit, string late, TimeProvider time, CancellationToken ending)
{
    public async Task RunAsync(Func<CancellationToken, Task> step)
    {
        using var deadline = new CancellationTokenSource(limit, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, ending);
        try
        {
            await step(either.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (deadline.IsCancellationRequested)
        {
            throw new TransportException(late);
        }
    }

    public async Task<T> RunAsync<T>(Func<CancellationToken, Task<T>> step)
    {
        T result = default!;
        await RunAsync(KeepResultAsync).ConfigureAwait(false);
        return result;

        async Task KeepResultAsync(CancellationToken token) => result = await step(token).ConfigureAwait(false);
    }
}
