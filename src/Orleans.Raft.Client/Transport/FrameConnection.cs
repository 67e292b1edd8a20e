using System.Threading.Channels;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Either end of a connection after its handshake. The queue of outgoing frames is bounded in frames and bytes. When
/// the queue is full, new frames are dropped: Raft repeats lost messages, and callers repeat requests. The connection
/// ends when a write takes too long or the peer is silent for too long.
/// </summary>
internal sealed class FrameConnection(FrameStream stream, TimeProvider time)
{
    private readonly Channel<byte[]> _queue = Channel.CreateUnbounded<byte[]>(
        new UnboundedChannelOptions { SingleReader = true }
    );
    private long _bytes;
    private int _frames;

    /// <summary>Queues a frame. Drops it and returns false if the queue is full or the connection has ended.</summary>
    public bool TrySend(in Frame frame)
    {
        if (
            Volatile.Read(ref _frames) >= TransportLimits.MaxQueuedFrames
            || Volatile.Read(ref _bytes) >= TransportLimits.MaxQueuedBytes
        )
        {
            return false;
        }

        var bytes = frame.Encode();
        Interlocked.Increment(ref _frames);
        Interlocked.Add(ref _bytes, bytes.Length);
        return _queue.Writer.TryWrite(bytes);
    }

    /// <summary>Accepts no more frames, and ends the connection once the queued frames have been sent.</summary>
    public void Close() => _queue.Writer.TryComplete();

    /// <summary>Sends and receives until either end closes the connection; throws where it fails.</summary>
    /// <param name="onFrame">Takes each frame, with a token that is cancelled when the connection ends.</param>
    /// <param name="silent">Start of the error message for a peer that sends nothing.</param>
    /// <param name="cancellationToken">Ends the connection.</param>
    public async Task RunAsync(
        Action<Frame, CancellationToken> onFrame,
        string silent,
        CancellationToken cancellationToken
    )
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task[] halves = [SendAsync(ending.Token), ReceiveAsync(onFrame, silent, ending.Token)];
        var first = await Task.WhenAny(halves).ConfigureAwait(false);
        await ending.CancelAsync().ConfigureAwait(false);
        Close();

        // Only the first half's outcome counts: the second half ended as a consequence.
        await Task.WhenAll(halves).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await first.ConfigureAwait(false);
    }

    private async Task SendAsync(CancellationToken ending)
    {
        var late = $"The other end has not taken a frame for {TransportLimits.WriteTime.TotalSeconds} s.";
        var limit = new ConnectionStepTimeout(TransportLimits.WriteTime, late, time, ending);
        await foreach (var bytes in _queue.Reader.ReadAllAsync(ending).ConfigureAwait(false))
        {
            await limit.RunAsync(token => stream.WriteAsync(bytes, token)).ConfigureAwait(false);
            Interlocked.Decrement(ref _frames);
            Interlocked.Add(ref _bytes, -bytes.Length);
        }
    }

    private async Task ReceiveAsync(Action<Frame, CancellationToken> onFrame, string silent, CancellationToken ending)
    {
        var late = $"{silent} for {TransportLimits.SilenceTime.TotalSeconds} s.";
        var limit = new ConnectionStepTimeout(TransportLimits.SilenceTime, late, time, ending);
        while (await limit.RunAsync(ReadAsync).ConfigureAwait(false) is { } bytes)
        {
            onFrame(Frame.Decode(bytes), ending);
        }

        Task<byte[]?> ReadAsync(CancellationToken token) => stream.ReadAsync(TransportLimits.MaxFrameBytes, token);
    }
}
