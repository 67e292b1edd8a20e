using System.Collections.Concurrent;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// One dialed connection after its handshake: sends messages and requests, matches answers, notices silence.
/// </summary>
internal sealed class ClientConnection(FrameStream stream, PeerIdentity peer, TimeProvider time)
{
    private readonly FrameConnection _frames = new(stream, time);
    private readonly ConcurrentDictionary<long, TaskCompletionSource<Answer>> _waiting = new();
    private long _lastId;
    private long _heard = time.GetTimestamp();
    private ReadOnlyMemory<byte> _addresses;
    private volatile bool _hasEnded;

    /// <summary>Identity of the voter at the other end.</summary>
    public PeerIdentity Peer { get; } = peer;

    /// <summary>Takes the body of a heartbeat's answer when it differs from the last.</summary>
    public Action<ReadOnlyMemory<byte>>? OnAddresses { get; init; }

    /// <summary>False while the answer to a heartbeat is overdue.</summary>
    public bool IsHeard => time.GetElapsedTime(Volatile.Read(ref _heard)) < TransportLimits.HeartbeatOverdue;

    /// <summary>Sends a frame, or drops it when the queue is full.</summary>
    public bool TrySend(in Frame frame) => _frames.TrySend(frame);

    /// <summary>Ends the connection once the queued frames have been sent.</summary>
    public void Close() => _frames.Close();

    /// <summary>Asks and waits for the answer.</summary>
    /// <exception cref="TransportException">The connection ended before the answer, or its queue is full.</exception>
    public async Task<Answer> AskAsync(FrameKind kind, ReadOnlyMemory<byte> body, CancellationToken cancellationToken)
    {
        var id = Interlocked.Increment(ref _lastId);
        var answered = new TaskCompletionSource<Answer>(TaskCreationOptions.RunContinuationsAsynchronously);
        _waiting[id] = answered;
        try
        {
            // RunAsync fails only the requests that are registered when it ends; a later request must check the flag.
            if (_hasEnded || !_frames.TrySend(new Frame(kind, id, body)))
            {
                throw new TransportException($"The connection to {Peer.Silo} is closed or its send queue is full.");
            }

            return await answered.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _waiting.TryRemove(id, out _);
        }
    }

    /// <summary>Sends, reads, and keeps the connection alive until it ends; throws the reason.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var interval = TransportLimits.HeartbeatInterval;
        var heartbeat = new Frame(FrameKind.Heartbeat, 0, default);
        using var heartbeats = time.CreateTimer(_ => TrySend(heartbeat), null, interval, interval);
        try
        {
            await _frames.RunAsync(OnFrame, "Nothing was heard", cancellationToken).ConfigureAwait(false);
            throw new TransportException("The other end closed the connection.");
        }
        finally
        {
            _hasEnded = true;
            var why = $"The connection to {Peer.Silo} ended before the answer.";
            foreach (var waiting in _waiting.Values)
            {
                waiting.TrySetException(new TransportException(why));
            }
        }
    }

    private void OnFrame(Frame frame, CancellationToken ending)
    {
        Volatile.Write(ref _heard, time.GetTimestamp());
        if (frame.Kind is FrameKind.Answer && _waiting.TryGetValue(frame.Id, out var waiting))
        {
            waiting.TrySetResult(Answer.Decode(frame.Body));
        }
        else if (frame.Kind is FrameKind.HeartbeatAnswer && !frame.Body.Span.SequenceEqual(_addresses.Span))
        {
            _addresses = frame.Body;
            OnAddresses?.Invoke(frame.Body);
        }
    }
}
