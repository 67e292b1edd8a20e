using System.IO.Pipelines;
using System.Net;
using System.Security.Authentication;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>Puts the <see cref="PortHandshake"/> in front of Orleans' connections: the silo port, the gateway and a client.</summary>
internal sealed partial class OrleansPorts(PortHandshake handshake, TimeProvider time, ILogger<PortState> logger)
    : IConfigureOptions<SiloConnectionOptions>,
        IConfigureOptions<ClientConnectionOptions>,
        IDisposable
{
    /// <summary>The most handshakes at a time on one port. All clients of a silo that has restarted arrive together.</summary>
    public const int MaxPending = 256;

    // Each buffer is one call of SslStream, and a record has at most 16 KiB.
    // An idle client holds none, which costs a second read each time, and so is not done for the few silos.
    private const int BufferBytes = 32 * 1024;

    private readonly PortState _state = handshake.State;
    private readonly SummarizingLogger _logger = new(logger, time, ["Port", "Reason"]);

    private bool IsUsed => _state.Keys is { Best: > Protection.Plain, IsOrleansTlsCoded: false };

    /// <inheritdoc/>
    public void Configure(SiloConnectionOptions options)
    {
        if (IsUsed)
        {
            options.ConfigureSiloInboundConnection(Accepting(PortKind.Silo));
            options.ConfigureGatewayInboundConnection(Accepting(PortKind.Gateway));
            options.ConfigureSiloOutboundConnection(Dialing(PortKind.Silo));
        }
    }

    /// <inheritdoc/>
    public void Configure(ClientConnectionOptions options)
    {
        if (IsUsed)
        {
            options.ConfigureConnection(Dialing(PortKind.Gateway));
        }
    }

    public void Dispose() => _logger.Dispose();

    private Action<IConnectionBuilder> Accepting(PortKind port)
    {
        var pending = new PendingHandshakes(MaxPending);
        return builder => builder.Use(next => connection => AcceptAsync(connection, next, port, pending));
    }

    private Action<IConnectionBuilder> Dialing(PortKind port) =>
        builder => builder.Use(next => connection => DialAsync(connection, next, port));

    private async Task AcceptAsync(
        ConnectionContext connection,
        ConnectionDelegate next,
        PortKind port,
        PendingHandshakes pending
    )
    {
        var inner = new PortStream(connection.Transport.Input, connection.Transport.Output);
        var place = pending.Add(connection.Abort);
        SecuredConnection? secured;
        try
        {
            using var limit = new CancellationTokenSource(PortHandshake.Limit, time);
            if (await inner.PeekAsync(limit.Token) is not { } isTls)
            {
                // A probe of a load balancer.
                return;
            }

            if (!isTls && !_state.Allows(port is PortKind.Silo, Protection.Plain))
            {
                throw new AuthenticationException(
                    "It speaks plainly. It needs the secret or a certificate, and 0.7.0 or later."
                );
            }

            secured = isTls ? await handshake.AcceptAsync(inner, port, limit.Token) : null;
        }
        catch (Exception failure)
        {
            // Catches every exception: what a stranger sends must cost one line, and Orleans would log a stack each time.
            var reason =
                failure is OperationCanceledException ? "Its handshake has not ended in time." : failure.Message;
            LogRefused(_logger, port, connection.RemoteEndPoint, reason);
            return;
        }
        finally
        {
            pending.Remove(place);
        }

        using (secured)
        {
            if (secured?.Peer is { IsProbe: true })
            {
                await AwaitEndAsync(secured);
            }
            else
            {
                await RunAsync(connection, next, secured, port is PortKind.Silo, connection.RemoteEndPoint);
            }
        }
    }

    // Orleans drops what it has not sent when it closes a connection, which could be the hello.
    private async Task AwaitEndAsync(SecuredConnection probe)
    {
        using var limit = new CancellationTokenSource(PortHandshake.Limit, time);
        Task reading = probe.Stream.ReadAsync(new byte[1], limit.Token).AsTask();
        await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task DialAsync(ConnectionContext connection, ConnectionDelegate next, PortKind port)
    {
        var inner = new PortStream(connection.Transport.Input, connection.Transport.Output);
        using var secured = await IsPlainAsync(connection, port) ? null : await SecureAsync(inner, port);
        await RunAsync(connection, next, secured, isSilo: true, from: null);
    }

    // Orleans dials only once, and a failed connection fails its calls. So a probe finds out what the silo speaks.
    private async Task<bool> IsPlainAsync(ConnectionContext connection, PortKind port)
    {
        var least = _state.Policy.Silos;
        var mayBeOpen = least is Protection.Plain || (least is Protection.Unknown && _state.HasOlderData);
        if (!mayBeOpen || _state.Keys.HasClientSecret)
        {
            return false;
        }

        var found = await handshake.ProbeAsync(connection.RemoteEndPoint!, port, connection.ConnectionClosed);
        if (found.IsTls is false)
        {
            _state.Adopt(PortPolicy.Open);
        }

        // A plain gateway closes the probe without a word.
        return found.IsTls is not true && _state.Allows(isSilo: true, Protection.Plain);
    }

    private async Task<SecuredConnection> SecureAsync(PortStream inner, PortKind port)
    {
        using var limit = new CancellationTokenSource(PortHandshake.Limit, time);
        try
        {
            return await handshake.ConnectAsync(inner, port, isProbe: false, limit.Token);
        }
        catch (Exception failure) when (failure is IOException or AuthenticationException && inner.IsTls is not true)
        {
            throw new AuthenticationException(
                "The silo does not answer with TLS. It is stopping, or has neither a secret nor certificates.",
                failure
            );
        }
    }

    private async Task RunAsync(
        ConnectionContext connection,
        ConnectionDelegate next,
        SecuredConnection? secured,
        bool isSilo,
        EndPoint? from
    )
    {
        var transport = connection.Transport;
        using var watch = _state.Watch(new(isSilo, secured?.Protection ?? Protection.Plain, from, connection.Abort));
        if (secured is not null)
        {
            connection.Transport = new DuplexPipe(
                PipeReader.Create(
                    secured.Stream,
                    new(bufferSize: BufferBytes, leaveOpen: true, useZeroByteReads: !isSilo)
                ),
                PipeWriter.Create(secured.Stream, new(minimumBufferSize: BufferBytes, leaveOpen: true))
            );
        }

        try
        {
            await next(connection);
        }
        finally
        {
            connection.Transport = transport;
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.ConnectionRefused,
        Level = LogLevel.Warning,
        Message = "{Port} port: the connection from {Remote} was refused. {Reason}"
    )]
    private static partial void LogRefused(ILogger logger, PortKind port, EndPoint? remote, string reason);
}

/// <summary>The two directions of a connection.</summary>
internal sealed record DuplexPipe(PipeReader Input, PipeWriter Output) : IDuplexPipe;
