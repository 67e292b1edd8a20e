using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// This process's connection to one voter, which is dialed again whenever it ends. Each connection belongs to one run
/// of both processes: frames that were queued on one connection are not sent on the next (docs/safety/history.md#incarnations).
/// </summary>
/// <param name="name">The voter that must answer.</param>
/// <param name="handshake">Opens each connection.</param>
/// <param name="addresses">Addresses of a voter as <c>host:port</c>; called before each dialing.</param>
/// <param name="tls">TLS as code has set it, or none.</param>
/// <param name="time">For waits.</param>
/// <param name="logger">Logs each failure once.</param>
internal sealed partial class Link(
    string name,
    Handshake handshake,
    Func<string, IReadOnlyList<string>> addresses,
    SslClientAuthenticationOptions? tls,
    TimeProvider time,
    ILogger logger
) : ITableServer, IAsyncDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly StartLogPolicy _startLogs = new();
    private readonly long _createdAt = time.GetTimestamp();
    private Task _running = Task.CompletedTask;
    private string? _nextAddress;
    private long? _acceptedAt;
    private int _reconnects;

    // Written by the dialing task, and by DisposeAsync after that task has ended; read from any thread.
    private volatile TaskCompletionSource<ClientConnection> _connecting = NewAttempt();
    private volatile TaskCompletionSource _dialNow = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile TransportException[] _failures = [];
    private volatile bool _wasRejectedBefore;
    private volatile bool _isUnanswered;

    /// <inheritdoc/>
    public string Name { get; } = name;

    /// <summary>Opens the TCP connections.</summary>
    public Dialer Dialer { get; init; } = new(time);

    /// <summary>Carries them.</summary>
    public VoterNetwork Network { get; init; } = VoterNetwork.Tcp;

    /// <inheritdoc cref="ClusteringNodeSettings.Security"/>
    public ClusteringPortSecurity? Security { get; init; }

    /// <summary>Whether the link dials again; asked after each pause. <see cref="DialNow"/> dials in any case.</summary>
    public Func<bool> IsNeeded { get; init; } = static () => true;

    /// <inheritdoc cref="ClientConnection.OnAddresses"/>
    public Action<ReadOnlyMemory<byte>>? OnAddresses { get; init; }

    /// <summary>Identity of the voter while the link is connected; else null.</summary>
    public PeerIdentity? Peer => Current?.Peer;

    /// <summary>Whether the link is connected and the voter answers heartbeats.</summary>
    public bool IsHeard => Current is { IsHeard: true };

    /// <summary>Why the voter could not be reached the last time; empty while the link is connected.</summary>
    public string Failure { get; private set; } = "not dialed yet";

    /// <summary>How the lists of voters of both ends differ before the bootstrap; null where they don't.</summary>
    public string? Difference => Describe(TransportFailure.OtherVoters);

    /// <summary>Why the voter refuses this process; null if the voter accepts it or does not answer.</summary>
    public string? Refusal => Describe(TransportFailure.Refusal);

    /// <summary>
    /// Why there is no connection although the voter runs; null if that is not known to be so. One failed handshake proves
    /// nothing, since the voter may just have ended.
    /// </summary>
    public string? Rejection => _wasRejectedBefore && IsNeeded() ? LastRejection : null;

    /// <summary>
    /// Whether a process takes the connections and leaves the handshake unanswered, as a voter does that is frozen or waits
    /// for TLS. A connection that is closed at once does not count: a proxy does that for a voter that is down.
    /// </summary>
    public bool IsUnanswered => _isUnanswered && IsNeeded();

    private string? LastRejection =>
        Array.Find(_failures, static failure => failure.Kind is not TransportFailure.Other)?.Message;

    private ClientConnection? Current =>
        _connecting.Task is { IsCompletedSuccessfully: true } done ? done.Result : null;

    /// <summary>Starts to dial.</summary>
    public void Start() => _running = Task.Run(RunAsync);

    /// <summary>Dials at once unless the link is connected.</summary>
    public void DialNow() => _dialNow.TrySetResult();

    /// <summary>Ends the current connection, also one that is in its handshake, and dials again at once.</summary>
    public void Reconnect()
    {
        Interlocked.Increment(ref _reconnects);
        DialNow();
        Current?.Close();
    }

    /// <summary>Ends the current connection; the next attempt tries this address first.</summary>
    public void MoveTo(string address)
    {
        Volatile.Write(ref _nextAddress, address);
        Current?.Close();
    }

    /// <summary>
    /// Sends a message of the group if the link is connected; else the message is lost, as on any network.
    /// </summary>
    public bool TrySend(ReadOnlyMemory<byte> body) => Current?.TrySend(new Frame(FrameKind.Message, 0, body)) ?? false;

    /// <inheritdoc/>
    public async Task<Answer> AskAsync(FrameKind kind, ReadOnlyMemory<byte> body, CancellationToken cancellationToken)
    {
        var connection = await _connecting.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        return await connection.AskAsync(kind, body, cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
        Fail("The link is closed.");
        _stopping.Dispose();
    }

    private static TaskCompletionSource<ClientConnection> NewAttempt()
    {
        var attempt = new TaskCompletionSource<ClientConnection>(TaskCreationOptions.RunContinuationsAsynchronously);

        // A failure that no request waits for is observed here.
        attempt.Task.Ignore();
        return attempt;
    }

    private string? Describe(TransportFailure kind) => Array.Find(_failures, failure => failure.Kind == kind)?.Message;

    private async Task RunAsync()
    {
        var backoff = new Backoff(TransportLimits.FirstBackOff, TransportLimits.MaxBackOff);
        var pauses = 0L;
        var wasConnected = false;
        while (!_stopping.IsCancellationRequested)
        {
            _dialNow = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            wasConnected = await ConnectAnyAsync(wasConnected).ConfigureAwait(false);
            if (wasConnected)
            {
                pauses = 0;
            }

            do
            {
                // A random part keeps voters that restart together from dialing in step.
                var pause = backoff.After(pauses++) * (0.5 + Platform.Current.Random.NextDouble());
                await _dialNow.Task.CompletesWithinAsync(pause, time, _stopping.Token).ConfigureAwait(false);
            } while (!_stopping.IsCancellationRequested && !_dialNow.Task.IsCompleted && !IsNeeded());

            if (_stopping.IsCancellationRequested)
            {
                return;
            }

            _connecting = NewAttempt();
        }
    }

    /// <summary>
    /// Tries the addresses in turn, and runs the connection until it ends. False if no address connected.
    /// </summary>
    /// <param name="wasConnected">Whether the last attempt had a connection. If the voter has ended that because it stops,
    /// it may still accept this one, and end it during the handshake.</param>
    private async Task<bool> ConnectAnyAsync(bool wasConnected)
    {
        var reasons = new List<string>();
        var failures = new List<Exception>();
        var isLasting = false;
        var isUnanswered = false;
        string[] first = Interlocked.Exchange(ref _nextAddress, null) is { } next ? [next] : [];
        foreach (var address in first.Union(addresses(Name)))
        {
            try
            {
                _acceptedAt = null;
                await ConnectAsync(address).ConfigureAwait(false);
                reasons.Add($"{address}: the connection was closed.");
            }
            catch (Exception) when (_stopping.IsCancellationRequested)
            {
                Fail("The link is closed.");
                return false;
            }
            catch (Exception failure)
            {
                // Catches every exception: the user's own code checks certificates, and an exception that left the loop
                // would silently end the link for good.
                reasons.Add($"{address}: {failure.Message}");
                failures.Add(failure);
                isLasting |= failure is not SocketException && Current is null && !wasConnected;
                isUnanswered |= _acceptedAt is { } at && time.GetElapsedTime(at) >= TransportLimits.HandshakeTime / 2;
            }

            if (Current is not null)
            {
                break;
            }
        }

        var stood = Current is not null;
        _wasRejectedBefore = LastRejection is not null;
        _isUnanswered = isUnanswered && !stood;
        _failures = [.. failures.OfType<TransportException>()];
        Fail(
            reasons.Count == 0 ? $"No address of voter {Name} is known." : string.Join("; ", reasons),
            isLasting || reasons.Count == 0
        );
        return stood;
    }

    private void Fail(string reason, bool isLasting = false)
    {
        Failure = reason;
        if (_connecting.Task.IsCompleted)
        {
            _connecting = NewAttempt();
        }

        _connecting.TrySetException(new TransportException($"Voter {Name} cannot be reached: {reason}"));

        // Logs anew when a voter that was away now answers, but fails the handshake.
        var what = isLasting ? "lasting" : "away";
        if (
            !_stopping.IsCancellationRequested
            && _startLogs.HasNews(what, isLasting, time.GetElapsedTime(_createdAt), out var isWarning)
        )
        {
            LogUnreachable(isWarning ? LogLevel.Warning : LogLevel.Information, Name, reason);
        }
    }

    // While a cluster turns its protection on, a voter may be plain, or lack the secret. Each guess takes a connection.
    private async Task ConnectAsync(string address)
    {
        if (Security is not { IsUsed: true })
        {
            await ConnectAsync(address, plan: null).ConfigureAwait(false);
        }
        else if (!await TrySecretsAsync(address, isPlain: false).ConfigureAwait(false))
        {
            await TrySecretsAsync(address, isPlain: true).ConfigureAwait(false);
        }
    }

    private async Task<bool> TrySecretsAsync(string address, bool isPlain)
    {
        var left = new Queue<string>(Security!.SecretsToProve(isPlain));
        while (true)
        {
            try
            {
                var plan = new DialPlan(left.TryDequeue(out var secret) ? secret : null, isPlain);
                return await ConnectAsync(address, plan).ConfigureAwait(false);
            }
            catch (TransportException failure)
                when (failure is { Kind: TransportFailure.Distrust, InnerException: not AuthenticationException }
                    && left.Count > 0
                    && Current is null
                )
            {
                // The voter has another secret.
            }
        }
    }

    // False if the voter has answered TLS plainly.
    private async Task<bool> ConnectAsync(string address, DialPlan? plan)
    {
        if (!VoterAddress.TryParse(address, out var host, out var port))
        {
            throw new TransportException("The address does not have the form host:port.");
        }

        var (connected, remote) = await Network.DialAsync(Dialer, host, port, _stopping.Token).ConfigureAwait(false);
        await using var network = connected;
        _acceptedAt = time.GetTimestamp();
        _isUnanswered = true;
        using var secured = plan is { IsPlain: false }
            ? await Within(TransportLimits.HandshakeTime)
                .RunAsync(token => Security!.ConnectAsync(network, token))
                .ConfigureAwait(false)
            : null;
        if (plan is { IsPlain: false } && secured is null)
        {
            return false;
        }

        await using var coded = tls is null ? null : new SslStream(network, leaveInnerStreamOpen: true);
        if (coded is not null)
        {
            await SecureAsync(coded, OptionsFor(tls!, host)).ConfigureAwait(false);
        }

        const string Hint =
            $" Whatever answers there does not speak as a clustering voter does. {Handshake.PortHint} If the "
            + "voters have ServerTls, this process needs ClientTls.";
        var reconnects = Volatile.Read(ref _reconnects);
        var (frames, peer) = await Within(TransportLimits.HandshakeTime, Hint)
            .RunAsync(token => ShakeHandsAsync(secured?.Stream ?? coded ?? network, remote, plan, token))
            .ConfigureAwait(false);
        using var watch = plan is null ? null : Security!.OnConnected(secured, plan.Secret!, network.Dispose);
        var connection = new ClientConnection(frames, peer, time) { OnAddresses = OnAddresses };
        Failure = "";
        _failures = [];
        _isUnanswered = false;
        _connecting.TrySetResult(connection);
        _startLogs.End();
        LogConnected(peer.ToString(), address == $"{remote}" ? address : $"{address} ({remote})");
        if (Volatile.Read(ref _reconnects) != reconnects)
        {
            connection.Close();
        }

        await connection.RunAsync(_stopping.Token).ConfigureAwait(false);
        return true;
    }

    // With TLS 1.3, a voter rejects a client's certificate only after the client's side of TLS has succeeded.
    private async Task<(FrameStream Frames, PeerIdentity Peer)> ShakeHandsAsync(
        Stream stream,
        EndPoint remote,
        DialPlan? plan,
        CancellationToken cancellationToken
    )
    {
        try
        {
            var frames = new FrameStream(
                Security is { IsUsed: false }
                    ? await Security.AwaitChallengeAsync(stream, remote, cancellationToken).ConfigureAwait(false)
                    : stream
            );
            return (frames, await handshake.ConnectAsync(frames, Name, cancellationToken, plan).ConfigureAwait(false));
        }
        catch (IOException failure)
            when (tls is not null && failure is not TransportException { Kind: not TransportFailure.Other })
        {
            var hint = tls.ClientCertificateContext?.TargetCertificate is { } own
                ? $"The voter has probably rejected this process's certificate '{own.Subject}', which is issued by "
                    + $"'{own.Issuer}' and valid until {CertificateAuthorities.Show(own.NotAfter)}. "
                : "";
            throw new TransportException(hint + failure.Message, TransportFailure.Distrust, failure);
        }
    }

    private async Task SecureAsync(SslStream ssl, SslClientAuthenticationOptions options)
    {
        try
        {
            await Within(TransportLimits.HandshakeTime)
                .RunAsync(token => ssl.AuthenticateAsClientAsync(options, token))
                .ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            throw TransportException.OfTls(
                failure,
                $"The voter needs a certificate that is valid for '{options.TargetHost}' and that ClientTls trusts. "
                    + "If the voter has no ServerTls, set that or remove ClientTls. Its log may say more."
            );
        }
    }

    /// <summary>Copies the user's options for one host: another connection may be using the original.</summary>
    internal static SslClientAuthenticationOptions OptionsFor(SslClientAuthenticationOptions given, string host)
    {
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = string.IsNullOrEmpty(given.TargetHost) ? host : given.TargetHost,
            AllowRenegotiation = given.AllowRenegotiation,
            AllowTlsResume = given.AllowTlsResume,
            ApplicationProtocols = given.ApplicationProtocols,
            ClientCertificates = given.ClientCertificates,
            ClientCertificateContext = given.ClientCertificateContext,
            CipherSuitesPolicy = given.CipherSuitesPolicy,
            RemoteCertificateValidationCallback = given.RemoteCertificateValidationCallback,
            LocalCertificateSelectionCallback = given.LocalCertificateSelectionCallback,
            EnabledSslProtocols = given.EnabledSslProtocols,
            EncryptionPolicy = given.EncryptionPolicy,
            CertificateRevocationCheckMode = given.CertificateRevocationCheckMode,
            CertificateChainPolicy = given.CertificateChainPolicy,
        };
        if (OperatingSystem.IsLinux() || OperatingSystem.IsWindows())
        {
            options.AllowRsaPkcs1Padding = given.AllowRsaPkcs1Padding;
            options.AllowRsaPssPadding = given.AllowRsaPssPadding;
        }

        return options;
    }

    private ConnectionStepTimeout Within(TimeSpan limit, string hint = "") =>
        new(limit, $"It took longer than {limit.TotalSeconds} s.{hint}", time, _stopping.Token);

    [LoggerMessage(Level = LogLevel.Information, Message = "Clustering voter {Peer} is connected at {Address}.")]
    private partial void LogConnected(string peer, string address);

    [LoggerMessage(Message = "Clustering voter {Voter} cannot be reached, retrying: {Trouble}")]
    private partial void LogUnreachable(LogLevel level, string voter, string trouble);
}
