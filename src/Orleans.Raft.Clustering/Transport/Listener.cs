using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Accepts connections to a voter. Handshakes are limited in number and time.</summary>
internal sealed partial class Listener(
    Handshake handshake,
    ITransportHandler handler,
    SslServerAuthenticationOptions? tls,
    TimeProvider time,
    ILogger logger
) : IAsyncDisposable
{
    private static readonly string NoRoom =
        $"It had not finished the handshake when {TransportLimits.MaxPendingHandshakes} newer ones had not, either.";

    private static readonly string LateHandshake =
        $"The handshake did not end within {TransportLimits.HandshakeTime.TotalSeconds} s.";

    private readonly CancellationTokenSource _stopping = new();
    private readonly ConcurrentDictionary<Task, byte> _connections = new();
    private readonly PendingHandshakes _pending = new(TransportLimits.MaxPendingHandshakes);
    private readonly SummarizingLogger _logger = new(logger, time, ["Peer", "Reason"]);
    private IListeningPort? _port;
    private Task _accepting = Task.CompletedTask;

    /// <summary>Carries the connections.</summary>
    public VoterNetwork Network { get; init; } = VoterNetwork.Tcp;

    /// <inheritdoc cref="ClusteringNodeSettings.Security"/>
    public ClusteringPortSecurity? Security { get; init; }

    /// <summary>Where it listens.</summary>
    public IPEndPoint EndPoint => _port!.EndPoint;

    /// <summary>Connections that are open.</summary>
    public int ConnectionCount => _connections.Count;

    /// <summary>Starts to listen. May be repeated after a failure.</summary>
    /// <exception cref="SocketException">The address can't be bound.</exception>
    public void Start(IPEndPoint address)
    {
        _port = Network.Listen(address);
        _accepting = Task.Run(AcceptAsync);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        _port?.Dispose();
        await _accepting.ConfigureAwait(false);
        await Task.WhenAll(_connections.Keys).ConfigureAwait(false);
        _stopping.Dispose();
        _logger.Dispose();
    }

    private async Task AcceptAsync()
    {
        while (!_stopping.IsCancellationRequested)
        {
            Stream accepted;
            EndPoint? remote;
            try
            {
                (accepted, remote) = await _port!.AcceptAsync(_stopping.Token).ConfigureAwait(false);
            }
            catch (Exception) when (_stopping.IsCancellationRequested)
            {
                return;
            }
            catch (SocketException failure)
            {
                // The peer was gone before it was accepted, or descriptors are used up: neither ends the listener.
                LogNotAccepted(_logger, failure.Message);
                await Task.Delay(TransportLimits.FirstBackOff, time, CancellationToken.None).ConfigureAwait(false);
                continue;
            }

            if (_connections.Count >= TransportLimits.MaxConnections)
            {
                LogTooMany(_logger, _connections.Count);
                await accepted.DisposeAsync().ConfigureAwait(false);
                continue;
            }

            var pending = _pending.Add(accepted.Dispose);
            var serving = Task.Run(() => ServeAsync(accepted, remote, pending));
            _connections.TryAdd(serving, 0);
            _ = serving.ContinueWith(done => _connections.TryRemove(done, out _), TaskScheduler.Default);
        }
    }

    private async Task ServeAsync(Stream stream, EndPoint? remote, LinkedListNode<Action> pending)
    {
        PeerIdentity? peer = null;
        var hadRoom = true;
        try
        {
            var begun = time.GetTimestamp();
            var accepted = Security is { IsUsed: true }
                ? await RestOfHandshake(begun)
                    .RunAsync(token => Security.AcceptAsync(stream, token))
                    .ConfigureAwait(false)
                : null;
            await using var secured = accepted?.Stream
                ?? (tls is null ? stream : new SslStream(stream, leaveInnerStreamOpen: true));
            if (tls is not null)
            {
                await SecureAsync((SslStream)secured, RestOfHandshake(begun)).ConfigureAwait(false);
            }

            var frames = new FrameStream(secured);
            var proven = "";
            string? readOnly = null;
            peer = await RestOfHandshake(begun)
                .RunAsync(token => handshake.AcceptAsync(frames, Judge, token, accepted))
                .ConfigureAwait(false);
            hadRoom = _pending.Remove(pending);
            using var watch = accepted?.Watch(isSilo: readOnly is null, proven, remote, stream.Dispose);
            await new ServerConnection(frames, peer, handler, time) { WhyReadOnly = readOnly }
                .ServeAsync(_stopping.Token)
                .ConfigureAwait(false);

            string? Judge(PeerIdentity other, string secret)
            {
                proven = secret;
                readOnly = accepted?.WhyReadOnly(other, secret);
                return Admit(other, readOnly);
            }
        }
        catch (Exception) when (_stopping.IsCancellationRequested)
        {
            // This side closed the connection: nothing to log.
        }
        catch (Exception failure)
        {
            // Catches every exception: the user's code checks certificates, and every reason for closing a connection
            // is worth logging.
            hadRoom &= peer is not null || _pending.Remove(pending);
            LogClosed(_logger, remote, peer?.ToString() ?? "a stranger", hadRoom ? failure.Message : NoRoom);
        }
        finally
        {
            await stream.DisposeAsync().ConfigureAwait(false);
            _pending.Remove(pending);
        }
    }

    private ConnectionStepTimeout RestOfHandshake(long begun)
    {
        var rest = TransportLimits.HandshakeTime - time.GetElapsedTime(begun);
        return new ConnectionStepTimeout(
            rest > TimeSpan.Zero ? rest : TimeSpan.Zero,
            LateHandshake,
            time,
            _stopping.Token
        );
    }

    private async Task SecureAsync(SslStream ssl, ConnectionStepTimeout limit)
    {
        try
        {
            await limit.RunAsync(token => ssl.AuthenticateAsServerAsync(tls!, token)).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            throw TransportException.OfTls(
                failure,
                "This voter has ServerTls, so silos and clients need ClientTls, and each end must accept the other's "
                    + "certificate."
            );
        }
    }

    // Clients are refused before the listener is full, so that voters and silos still get a connection.
    private string? Admit(PeerIdentity peer, string? readOnly)
    {
        if (peer.IsVoter || peer.IsSilo)
        {
            return readOnly ?? handler.Admit(peer);
        }

        if (_connections.Count <= TransportLimits.MaxClientConnections)
        {
            return handler.Admit(peer);
        }

        return $"{TransportLimits.MaxClientConnections} connections are open.";
    }

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "Clustering connection from {Remote} ({Peer}) was closed: {Reason}"
    )]
    private static partial void LogClosed(ILogger logger, EndPoint? remote, string peer, string reason);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Clustering connection was not accepted: {Reason}")]
    private static partial void LogNotAccepted(ILogger logger, string reason);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "Clustering connection was closed at once: {Connections} are open."
    )]
    private static partial void LogTooMany(ILogger logger, int connections);
}
