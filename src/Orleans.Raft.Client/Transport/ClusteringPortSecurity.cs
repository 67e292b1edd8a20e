using System.Net;
using System.Security.Authentication;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Puts the <see cref="PortHandshake"/> in front of the clustering port's own <see cref="Handshake"/>.
/// <para>
/// In the plain protocol the voter speaks first, and in TLS the dialing end does. So a voter that still takes plain
/// connections waits a moment for TLS, and then sends its challenge with the remark that it also takes TLS. A dialing end
/// always begins with TLS. If the answer is plain, it dials again, and continues plainly only without that remark.
/// </para>
/// </summary>
internal sealed class ClusteringPortSecurity(PortHandshake handshake, TimeProvider time)
{
    private static readonly TimeSpan WaitForTls = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan WaitForChallenge = TimeSpan.FromSeconds(2);

    public PortState State => handshake.State;

    /// <summary>False in a process that has neither a secret nor certificates.</summary>
    public bool IsUsed => Keys.Best > Protection.Plain;

    private PortKeys Keys => State.Keys;

    /// <summary>The secrets to try in turn with a voter; none if it must not be spoken to in that way.</summary>
    public string[] SecretsToProve(bool isPlain)
    {
        var policy = State.Policy;
        string[] own = [.. Keys.Secrets.Select(static one => one.Text)];

        // A voter that proves no secret may be a stranger, so it is believed only with evidence of such a past.
        var mayLack = policy.Secret is SecretUse.Optional || (policy.Secret is SecretUse.Unknown && State.HasOlderData);
        string[] none = mayLack ? [""] : [];
        if (!isPlain)
        {
            // As in TLS, white space around a secret does not count. It does in the plain handshake.
            return [.. own.Take(1).SelectMany(static one => (string[])[one.Trim(), one]).Distinct(), .. none];
        }

        if (Keys.HasClientSecret)
        {
            return [];
        }

        var isOpen = policy.Silos switch
        {
            Protection.Unknown => State.HasOlderData || Keys.Best is Protection.Secret,
            _ => policy.Silos is Protection.Plain,
        };

        // The plain proof would let a listener test guesses, so a secret that the cluster may not have yet comes last.
        return isOpen ? [.. none, .. own] : [];
    }

    /// <summary>Runs the dialing end of TLS.</summary>
    /// <returns>Null if the voter has answered plainly.</returns>
    public async Task<SecuredConnection?> ConnectAsync(Stream network, CancellationToken cancellationToken)
    {
        var inner = PortStream.Of(network);
        try
        {
            return await handshake
                .ConnectAsync(inner, PortKind.Clustering, false, cancellationToken)
                .ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is IOException or AuthenticationException)
        {
            return inner.IsTls is false ? null : throw TransportException.OfTls(failure, Handshake.PortHint);
        }
    }

    /// <summary>For a process without protection: waits for the challenge, and throws if the voter waits for TLS instead.</summary>
    public async Task<Stream> AwaitChallengeAsync(Stream network, EndPoint voter, CancellationToken cancellationToken)
    {
        var inner = PortStream.Of(network);
        inner.EndHandshake();
        return
            await SpeaksWithinAsync(inner, WaitForChallenge, cancellationToken).ConfigureAwait(false)
            || await handshake.ProbeAsync(voter, PortKind.Clustering, cancellationToken).ConfigureAwait(false)
                is not { IsTls: true }
            || await SpeaksWithinAsync(inner, WaitForTls, cancellationToken).ConfigureAwait(false)
            ? inner
            : throw new TransportException(
                "The voter requires the cluster's secret or a certificate, and this process has neither. Set "
                    + "Orleans:Clustering:Secret (the variable Orleans__Clustering__Secret).",
                TransportFailure.Distrust
            );
    }

    /// <summary>Learns from a voter that has accepted a secret, and watches the connection.</summary>
    /// <param name="secured">Null for a plain connection.</param>
    /// <param name="secret">The secret that both ends have proven; empty for none.</param>
    /// <param name="close">Ends the connection.</param>
    public IDisposable? OnConnected(SecuredConnection? secured, string secret, Action close)
    {
        if (secured?.Peer is null)
        {
            // One voter's secret says nothing of the others where some are known to lack it.
            var ports = secured is null ? PortPolicy.Open : default;
            var isOfAll = secret is not "" && State.Policy.Secret is SecretUse.Unknown;
            State.Adopt(ports with { Secret = isOfAll ? SecretUse.All : SecretUse.Optional });
        }

        return State.Watch(
            new(IsSilo: true, secured?.Protection ?? Protection.Plain, From: null, close)
            {
                LacksSecret = Lacks(secret),
            }
        );
    }

    /// <summary>Runs the accepting end of TLS, unless the other end is plain and may be.</summary>
    public async Task<AcceptedConnection> AcceptAsync(Stream network, CancellationToken cancellationToken)
    {
        var inner = PortStream.Of(network);
        try
        {
            if (
                State.Allows(isSilo: false, Protection.Plain)
                && !(
                    await SpeaksWithinAsync(inner, WaitForTls, cancellationToken).ConfigureAwait(false)
                    && inner.IsTls is true
                )
            )
            {
                inner.EndHandshake();
                return new(this, inner, Protection.Plain, WhyNoSilo: null);
            }

            var secured = await handshake
                .AcceptAsync(inner, PortKind.Clustering, cancellationToken)
                .ConfigureAwait(false);
            return new(this, secured.Stream, secured.Protection, secured.WhyNoSilo);
        }
        catch (Exception failure) when (failure is IOException or AuthenticationException or OperationCanceledException)
        {
            throw inner.IsTls is true
                ? TransportException.OfTls(failure, "")
                : new TransportException(
                    "It does not speak TLS. It needs the secret or a certificate, and 0.7.0 or later."
                );
        }
    }

    /// <summary>Whether a connection whose ends have proven this text goes without the secret of this process.</summary>
    public bool Lacks(string secret) => secret is "" && Keys.HasSecret;

    // Also true if the other end closes the connection, which the next read reports.
    private async Task<bool> SpeaksWithinAsync(PortStream stream, TimeSpan limit, CancellationToken cancellationToken)
    {
        using var deadline = new CancellationTokenSource(limit, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        try
        {
            await stream.PeekAsync(either.Token).ConfigureAwait(false);
            return true;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return false;
        }
    }
}

/// <summary>A connection that a voter with a secret or certificates has accepted, and what its other end may do.</summary>
/// <param name="Security">The voter's.</param>
/// <param name="Stream">Carries the frames.</param>
/// <param name="Protection">What secures it.</param>
/// <param name="WhyNoSilo">Why TLS has given it only a client's rights; null if it has not.</param>
internal sealed record AcceptedConnection(
    ClusteringPortSecurity Security,
    Stream Stream,
    Protection Protection,
    string? WhyNoSilo
)
{
    /// <summary>The secrets of which the other end must prove one.</summary>
    public string[] Secrets =>
        [
            .. State.Keys.Secrets.SelectMany(static one => (string[])[one.Text.Trim(), one.Text, one.ForClients]),
            .. State.AllowsWithoutSecret(isSilo: false, Protection) ? [""] : Array.Empty<string>(),
        ];

    private PortState State => Security.State;

    /// <summary>Why an end that has proven this secret may only read the table; null if it has a silo's rights.</summary>
    public string? WhyReadOnly(PeerIdentity peer, string secret) =>
        FindLack(peer, secret) is { } why ? $"it acts as a silo, but {why}." : null;

    private string? FindLack(PeerIdentity peer, string secret)
    {
        if (WhyNoSilo is { } reason)
        {
            return reason;
        }

        if (Array.Exists(State.Keys.Secrets, one => one.ForClients == secret))
        {
            return "it has only a client's secret";
        }

        if (!State.Allows(isSilo: true, Protection))
        {
            return "it speaks plainly, which this cluster's silos no longer may";
        }

        if (Security.Lacks(secret) && !State.AllowsWithoutSecret(isSilo: true, Protection))
        {
            return "it lacks the secret";
        }

        return peer.IsSilo || peer.IsVoter ? null : "it has connected as a client";
    }

    /// <inheritdoc cref="PortState.Watch"/>
    public IDisposable? Watch(bool isSilo, string secret, EndPoint? from, Action close) =>
        State.Watch(new(isSilo, Protection, from, close) { LacksSecret = Security.Lacks(secret) });
}
