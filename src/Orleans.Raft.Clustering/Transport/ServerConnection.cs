using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// One accepted connection, from its handshake until it ends. Any input costs bounded memory and time. A failure ends
/// the connection with a single exception, whose message is logged once.
/// </summary>
internal sealed class ServerConnection(
    FrameStream stream,
    PeerIdentity peer,
    ITransportHandler handler,
    TimeProvider time
)
{
    private readonly FrameConnection _frames = new(stream, time);
    private readonly SemaphoreSlim _requests = new(TransportLimits.MaxRequestsPerConnection);

    /// <summary>Why the peer may only read the table; null if it has a silo's rights.</summary>
    public string? WhyReadOnly { get; init; }

    /// <summary>Serves the peer until the connection ends. Returns when the peer closed it in order.</summary>
    public Task ServeAsync(CancellationToken cancellationToken) =>
        _frames.RunAsync(OnFrame, "No complete frame arrived", cancellationToken);

    // Never waits: the next frame may be the Raft message that earlier requests need for their answers.
    private void OnFrame(Frame frame, CancellationToken cancellationToken)
    {
        // A longer read announces a write, and holds up the silos' writes.
        if (
            WhyReadOnly is not null
            && frame is not ({ Kind: FrameKind.Heartbeat } or { Kind: FrameKind.Read, Body.Length: <= 1 })
        )
        {
            throw new TransportException(WhyReadOnly);
        }

        switch (frame.Kind)
        {
            case FrameKind.Heartbeat:
                _frames.TrySend(new Frame(FrameKind.HeartbeatAnswer, frame.Id, handler.Addresses));
                break;
            case FrameKind.Message:
                handler.OnBatch(peer, frame.Body);
                break;
            case FrameKind.Submit or FrameKind.Read or FrameKind.Replace or FrameKind.Peer:
                OnRequest(frame, cancellationToken);
                break;
            default:
                throw new TransportException($"A frame of kind {(int)frame.Kind} does not belong here.");
        }
    }

    private void OnRequest(Frame frame, CancellationToken cancellationToken)
    {
        if (_requests.Wait(0, CancellationToken.None))
        {
            _ = AnswerAsync(frame, cancellationToken);
            return;
        }

        var busy = Answer.Busy($"{TransportLimits.MaxRequestsPerConnection} requests of this connection wait.");
        _frames.TrySend(new Frame(FrameKind.Answer, frame.Id, busy.Encode()));
    }

    private async Task AnswerAsync(Frame frame, CancellationToken cancellationToken)
    {
        Answer answer;
        try
        {
            answer = await handler.AnswerAsync(peer, frame.Kind, frame.Body, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is WireFormatException or TransportException)
        {
            answer = Answer.Refused(failure.Message);
        }
        catch (Exception failure)
        {
            answer = Answer.NotReady(failure.Message);
        }

        _frames.TrySend(new Frame(FrameKind.Answer, frame.Id, answer.Encode()));
        _requests.Release();
    }
}
