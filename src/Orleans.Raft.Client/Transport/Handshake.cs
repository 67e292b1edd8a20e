using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Identity of one end of a connection: one run of one process (docs/safety/history.md#openings,
/// #incarnations).</summary>
/// <param name="Silo">Name of the silo or client.</param>
/// <param name="Store">Store of a voter; empty for others.</param>
/// <param name="OpenCounter">Which opening of the store.</param>
/// <param name="Incarnation">The group that the end belongs to; empty while it knows none.</param>
/// <param name="Process">Random value that is created at that opening. A directory restored from an earlier backup
/// reaches the same counter again, but with another value here.</param>
/// <param name="Address">Where a voter can be reached, by its own configuration; empty for others.</param>
/// <param name="IsSilo">False for a client, which names no voters.</param>
internal sealed record PeerIdentity(
    string Silo,
    Guid Store,
    long OpenCounter,
    Guid Incarnation,
    Guid Process = default,
    string Address = "",
    bool IsSilo = false
)
{
    /// <summary>True for an end that has a voter's store.</summary>
    public bool IsVoter => Store != Guid.Empty;

    /// <inheritdoc/>
    public override string ToString() => IsVoter ? $"{Silo} (store {Store:N}#{OpenCounter})" : Silo;
}

/// <summary>How a process that has a secret or certificates dials a voter.</summary>
/// <param name="Secret">The secret to prove; empty for none, and null if the process must not speak to a plain voter.</param>
/// <param name="IsPlain">Whether the connection is plain, because the voter has answered TLS plainly.</param>
internal sealed record DialPlan(string? Secret, bool IsPlain);

/// <summary>
/// Both ends prove that they know the secret by a keyed hash over both nonces and their identities; the secret itself
/// is not sent. The server sends a challenge, the client answers with its identity, and the server sends its own
/// identity or the reason for a refusal. A client without the secret gets no reason.
/// </summary>
/// <param name="cluster">The cluster's id.</param>
/// <param name="secret">What both ends must know.</param>
/// <param name="self">The present identity of this end.</param>
/// <param name="voters">Names of the voters that a silo is configured with, separated by commas; empty in a client,
/// whose list may be incomplete.</param>
internal sealed class Handshake(string cluster, string secret, Func<PeerIdentity> self, string voters = "")
{
    /// <summary>Hint at the most frequent cause when something other than a voter answers.</summary>
    public const string PortHint =
        "Voters needs the port that a voter has for clustering, which is neither its silo port nor its gateway port.";

    private const int Protocol = TransportLimits.Protocol;
    private const int NonceBytes = 32;
    private const byte FromClient = 1;
    private const byte FromServer = 2;

    /// <summary>A second secret that the accepting side admits, and then answers with; empty for none.</summary>
    public string AlternateSecret { get; init; } = "";

    /// <summary>
    /// Runs the handshake as the dialing side. <paramref name="expected"/> is the voter that must answer.
    /// </summary>
    /// <exception cref="TransportException">The other end is not that voter, does not know the secret, or
    /// refuses.</exception>
    /// <exception cref="SocketException">The voter takes no connections yet.</exception>
    public async Task<PeerIdentity> ConnectAsync(
        FrameStream stream,
        string expected,
        CancellationToken cancellationToken,
        DialPlan? plan = null
    )
    {
        var challenge = await ReadChallengeAsync(stream, cancellationToken).ConfigureAwait(false);
        var protocol = challenge.Protocol.ToCount();
        var theirs = challenge.Nonce.ToByteArray();
        if (protocol != Protocol)
        {
            throw new TransportException(
                $"The other end speaks protocol {protocol}, this one {Protocol}. {TransportLimits.ProtocolHint}",
                TransportFailure.OtherProtocol
            );
        }

        var key = KeyOf(plan is null ? secret : SecretFor(plan, challenge));
        var mine = RandomNumberGenerator.GetBytes(NonceBytes);
        var hello = EncodeHello(self(), expected, mine);
        await stream.WriteAsync(Seal(key, hello, FromClient, theirs, mine), cancellationToken).ConfigureAwait(false);
        var welcome = await ReadAsync(
                stream,
                "a welcome (it closes without a word on a wrong secret)",
                cancellationToken
            )
            .ConfigureAwait(false);
        var answer = Hello.Decode(Open(welcome, [key], FromServer, theirs, mine).Content);
        if (FindDifference(answer, self()) is { } difference)
        {
            throw new TransportException(difference, TransportFailure.OtherVoters);
        }

        if (answer.Refusal.Length > 0)
        {
            throw new TransportException(
                $"{answer.Peer.Silo} refuses the connection: {answer.Refusal}",
                TransportFailure.Refusal
            );
        }

        return IsSame(answer.Peer.Silo, expected)
            ? answer.Peer
            : throw new TransportException(
                $"At the address of {expected} answers {answer.Peer.Silo}; check Voters and the addresses."
            );
    }

    /// <summary>Runs the handshake as the accepting side.</summary>
    /// <param name="stream">The connection.</param>
    /// <param name="admit">Gets the peer and the secret that it has proven. Returns null to accept it, else the reason for
    /// refusing it.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <param name="accepted">Of a voter that has a secret or certificates.</param>
    /// <exception cref="TransportException">The other end does not know the secret, or was refused.</exception>
    public async Task<PeerIdentity> AcceptAsync(
        FrameStream stream,
        Func<PeerIdentity, string, string?> admit,
        CancellationToken cancellationToken,
        AcceptedConnection? accepted = null
    )
    {
        var mine = RandomNumberGenerator.GetBytes(NonceBytes);
        var challenge = new Schema.Challenge
        {
            Protocol = Protocol,
            Nonce = ByteString.CopyFrom(mine),
            TakesTls = accepted is not null,
        }.ToByteArray();
        await stream.WriteAsync(challenge, cancellationToken).ConfigureAwait(false);
        var sealedHello = await ReadAsync(stream, "a handshake", cancellationToken).ConfigureAwait(false);
        var secrets = accepted?.Secrets
            ?? (string.IsNullOrEmpty(AlternateSecret) ? [secret] : [secret, AlternateSecret]);
        var keys = Array.ConvertAll(secrets, KeyOf);
        var (hello, theirs, key) = ReadHello(sealedHello, keys, mine);
        var me = self();
        var refusal = Refuse(hello, me) ?? admit(hello.Peer, secrets[Array.IndexOf(keys, key)]);
        var welcome = EncodeHello(me, hello.Peer.Silo, mine, refusal ?? "");
        await stream.WriteAsync(Seal(key, welcome, FromServer, mine, theirs), cancellationToken).ConfigureAwait(false);
        return refusal is null ? hello.Peer : throw new TransportException($"{hello.Peer} was refused: {refusal}");
    }

    private static async ValueTask<byte[]> ReadAsync(
        FrameStream stream,
        string what,
        CancellationToken cancellationToken
    ) =>
        await stream.ReadAsync(TransportLimits.MaxHandshakeBytes, cancellationToken).ConfigureAwait(false)
        ?? throw new TransportException(
            $"The other end closed the connection instead of sending {what}.",
            TransportFailure.Distrust
        );

    private static async ValueTask<Schema.Challenge> ReadChallengeAsync(
        FrameStream stream,
        CancellationToken cancellationToken
    )
    {
        const string TlsHint =
            "If the voters have ServerTls, this process needs ClientTls, and where they require it, a certificate that "
            + "they trust, with its private key.";
        try
        {
            var sent = await stream
                .ReadAsync(TransportLimits.MaxHandshakeBytes, cancellationToken)
                .ConfigureAwait(false);
            if (sent is not null)
            {
                var challenge = SchemaBytes.Read<Schema.Challenge>(sent);
                return challenge is { Nonce.Length: NonceBytes, Protocol: <= int.MaxValue }
                    ? challenge
                    : throw new TransportException("The challenge has no nonce.");
            }
        }
        catch (Exception failure) when (failure is WireFormatException or TransportException)
        {
            throw new TransportException($"What answers there is not a clustering voter. {PortHint}", inner: failure);
        }
        catch (IOException failure) when (failure.InnerException is not (null or SocketException))
        {
            // With TLS 1.3, a client learns only at its first read that its certificate is refused.
            throw TransportException.OfTls(failure, TlsHint);
        }

        throw new TransportException(
            $"The other end closed the connection instead of sending a challenge; its log says why. {TlsHint}"
        );
    }

    private static string SecretFor(DialPlan plan, Schema.Challenge challenge) =>
        plan.IsPlain && challenge.TakesTls
            ? throw new SocketException((int)SocketError.TryAgain, "It had stopped waiting for TLS.")
            : plan.Secret
                ?? throw new TransportException(
                    "The voter has neither a secret nor certificates, and this process speaks only TLS. "
                        + "Secure the silos that have data first.",
                    TransportFailure.Distrust
                );

    private static (Hello Hello, byte[] Nonce, byte[] Key) ReadHello(byte[] message, byte[][] keys, byte[] mine)
    {
        try
        {
            var (content, theirs, key) = Open(message, keys, FromClient, mine, null);
            return (Hello.Decode(content), theirs, key);
        }
        catch (WireFormatException failure)
        {
            throw new TransportException(
                $"What connects is neither a silo nor a client that has UseRaftClustering, and this port is for those "
                    + $"alone: {failure.Message}",
                inner: failure
            );
        }
    }

    private string? Refuse(Hello hello, PeerIdentity me)
    {
        if (hello.Protocol != Protocol)
        {
            return $"protocol {hello.Protocol}, here it is {Protocol}. {TransportLimits.ProtocolHint}";
        }

        if (hello.Cluster != cluster)
        {
            return $"{hello.Peer.Silo} has the ClusterId '{hello.Cluster}', {me.Silo} has '{cluster}'.";
        }

        if (!IsSame(hello.Expected, me.Silo))
        {
            return $"it looks for voter '{hello.Expected}', this is '{me.Silo}'.";
        }

        return FindDifference(hello, me);
    }

    // The bootstrap takes the group's voters from these lists, so they must be equal until it is done. Later they are
    // only hints.
    private string? FindDifference(Hello other, PeerIdentity me) =>
        voters.Length > 0
        && other.Voters.Length > 0
        && !IsSame(other.Voters, voters)
        && other.Peer.Incarnation == Guid.Empty
        && me.Incarnation == Guid.Empty
            ? $"the voters of {other.Peer.Silo} are {other.Voters}, here they are {voters}; "
                + "make Voters equal everywhere"
            : null;

    // Names of voters are configuration keys, which are case-insensitive.
    private static bool IsSame(string name, string other) =>
        string.Equals(name, other, StringComparison.OrdinalIgnoreCase);

    private static byte[] KeyOf(string secret) =>
        SHA256.HashData(Encoding.UTF8.GetBytes("Orleans.Raft clustering 1\n" + secret));

    private static byte[] Seal(byte[] key, byte[] content, byte role, byte[] serverNonce, byte[] clientNonce) =>
        new Schema.Sealed
        {
            Content = UnsafeByteOperations.UnsafeWrap(content),
            Proof = UnsafeByteOperations.UnsafeWrap(Prove(key, content, role, serverNonce, clientNonce)),
        }.ToByteArray();

    private static (ReadOnlyMemory<byte> Content, byte[] Nonce, byte[] Key) Open(
        byte[] message,
        byte[][] keys,
        byte role,
        byte[] serverNonce,
        byte[]? clientNonce
    )
    {
        var read = SchemaBytes.Read<Schema.Sealed>(message);
        var content = read.Content.Memory;
        var proof = read.Proof.Memory;
        var nonce = clientNonce ?? SchemaBytes.Read<Schema.Hello>(content).Nonce.ToByteArray();
        return nonce.Length == NonceBytes && Array.Find(keys, IsProven) is { } proven
            ? (content, nonce, proven)
            : throw new TransportException(
                "The other end does not prove that it knows the secret.",
                TransportFailure.Distrust
            );

        bool IsProven(byte[] key) =>
            CryptographicOperations.FixedTimeEquals(Prove(key, content.Span, role, serverNonce, nonce), proof.Span);
    }

    private static byte[] Prove(
        byte[] key,
        ReadOnlySpan<byte> content,
        byte role,
        byte[] serverNonce,
        byte[] clientNonce
    ) => HMACSHA256.HashData(key.AsSpan(), [role, .. serverNonce, .. clientNonce, .. content]);

    private byte[] EncodeHello(PeerIdentity me, string expected, byte[] nonce, string refusal = "") =>
        new Schema.Hello
        {
            Protocol = Protocol,
            Cluster = cluster,
            Silo = me.Silo,
            Store = me.Store.ToBytes(),
            OpenCounter = (ulong)me.OpenCounter,
            Incarnation = me.Incarnation.ToBytes(),
            Expected = expected,
            Nonce = UnsafeByteOperations.UnsafeWrap(nonce),
            Refusal = Answer.Shortened(refusal),
            Voters = voters,
            Process = me.Process.ToBytes(),
            Address = me.Address,
        }.ToByteArray();

    /// <summary>The message in which the other end has sent its identity.</summary>
    private sealed class Hello(Schema.Hello read)
    {
        public PeerIdentity Peer { get; } =
            new(
                read.Silo.ToText(),
                read.Store.ToIdentity(),
                read.OpenCounter.ToNumber(),
                read.Incarnation.ToIdentity(),
                read.Process.ToIdentity(),
                read.Address.ToText(),
                IsSilo: read.Voters.Length > 0
            );

        public int Protocol { get; } = read.Protocol.ToCount();

        public string Cluster { get; } = read.Cluster.ToText();

        public string Expected { get; } = read.Expected.ToText();

        public string Refusal { get; } = read.Refusal.ToText();

        public string Voters { get; } = read.Voters.ToText();

        public static Hello Decode(ReadOnlyMemory<byte> input) =>
            SchemaBytes.Read<Schema.Hello, Hello>(input, static read => new(read));
    }
}
