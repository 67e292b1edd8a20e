using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Orleans.Raft;

/// <summary>The authorities of a file, and the checks of certificates against them.</summary>
/// <remarks>
/// A chain is trusted if it leads to an authority of the file, its <em>anchor</em>. .NET accepts only roots as anchors,
/// but a company's root also vouches for all other teams. So a chain that .NET has rejected gets a second check, which
/// ends at an intermediate authority of the file (docs/safety/history.md#certificates).
/// </remarks>
/// <param name="Path">The file.</param>
/// <param name="Certificates">Its certificates.</param>
internal sealed record CertificateAuthorities(string Path, X509Certificate2Collection Certificates)
{
    /// <summary>The usage that a certificate needs to accept connections.</summary>
    public const string ServerUsage = "1.3.6.1.5.5.7.3.1";

    /// <summary>The usage that a certificate needs to open connections.</summary>
    public const string ClientUsage = "1.3.6.1.5.5.7.3.2";

    private const X509ChainStatusFlags Unrooted =
        X509ChainStatusFlags.PartialChain | X509ChainStatusFlags.UntrustedRoot;

    private const X509ChainStatusFlags Unsigned = Unrooted | X509ChainStatusFlags.NotSignatureValid;

    /// <summary>Names an authority by its key, which stays when its certificate is only extended.</summary>
    public static string IdOf(X509Certificate2 authority) =>
        Convert.ToHexString(SHA256.HashData(authority.PublicKey.ExportSubjectPublicKeyInfo()), 0, 8);

    /// <summary>Whether a certificate is that of an authority below a root.</summary>
    public static bool IsIntermediate(X509Certificate2 certificate) =>
        certificate.Subject != certificate.Issuer
        && certificate.Extensions.OfType<X509BasicConstraintsExtension>().Any(static one => one.CertificateAuthority);

    /// <summary>The subject and the fingerprint, which is written as OpenSSL prints it.</summary>
    public static string Show(X509Certificate2 authority) =>
        $"'{authority.Subject}' (SHA-256 {string.Join(':', SHA256.HashData(authority.RawData).Select(static one => $"{one:X2}"))})";

    /// <summary>A time in UTC, as messages show it.</summary>
    public static string Show(DateTime time) => $"{time.ToUniversalTime():u}";

    /// <summary>
    /// Ends a TLS handshake whose peer is not acceptable. It throws, because .NET gives no reason if a callback returns
    /// false.
    /// </summary>
    /// <param name="certificate">The peer's certificate.</param>
    /// <param name="chain">As .NET has built it.</param>
    /// <param name="errors">What .NET has found. Names are checked here, since silos are dialed by their addresses.</param>
    /// <param name="check">Continues "The certificate …" if a valid one has no right to this connection.</param>
    /// <exception cref="CertificateException">It is not acceptable.</exception>
    public static bool Accept(
        X509Certificate? certificate,
        X509Chain? chain,
        SslPolicyErrors errors,
        Func<X509Certificate2, string?> check
    )
    {
        if (certificate is not X509Certificate2 peer)
        {
            throw new CertificateException("The other end has sent no certificate.");
        }

        var isValid = (errors & ~SslPolicyErrors.RemoteCertificateNameMismatch) is SslPolicyErrors.None;
        var fault = (isValid ? null : FindFault(chain)) ?? check(peer);
        return fault is null
            ? true
            : throw new CertificateException($"The other end's certificate '{peer.Subject}' {fault}.");
    }

    /// <summary>
    /// Continues "The certificate …" for a chain that .NET has rejected. Null if the chain is valid up to an intermediate
    /// authority that its policy trusts.
    /// </summary>
    public static string? FindFault(X509Chain? rejected)
    {
        if (rejected is not { ChainElements: [var first, ..] })
        {
            return "is not valid";
        }

        // The peer may have sent another certificate for the anchor's key, with other dates or fewer constraints.
        var sent = rejected.ChainElements.Skip(1).Select(static one => one.Certificate).ToArray();
        var faults = rejected
            .ChainPolicy.CustomTrustStore.Where(one => IsIntermediate(one) && sent.Select(IdOf).Contains(IdOf(one)))
            .Select(anchor =>
            {
                var policy = rejected.ChainPolicy.Clone();
                policy.CustomTrustStore.Clear();
                policy.ExtraStore.Clear();
                policy.ExtraStore.AddRange(sent.TakeWhile(one => IdOf(one) != IdOf(anchor)).ToArray());
                using var chain = new X509Chain { ChainPolicy = policy.Clone() };
                chain.ChainPolicy.ExtraStore.Add(anchor);
                chain.Build(first.Certificate);
                return FindFault(chain, anchor) is { } fault
                    ? FindFaultBelowRoot(first.Certificate, policy, anchor, fault)
                    : null;
            })
            .ToArray();
        return faults.Contains(null) ? null : faults.FirstOrDefault() ?? Describe(rejected, Unrooted);
    }

    /// <summary>Accepts only certificates of these authorities that have all the usages. It asks no server.</summary>
    public X509ChainPolicy Trust(params string[] usages)
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
        };
        policy.CustomTrustStore.AddRange(Certificates);
        policy.ExtraStore.AddRange(Certificates);
        Array.ForEach(usages, usage => policy.ApplicationPolicy.Add(new Oid(usage)));
        return policy;
    }

    private static string? FindFault(X509Chain chain, X509Certificate2 anchor)
    {
        // OpenSSL does not check the dates of the last certificate of an incomplete chain.
        var policy = chain.ChainPolicy;
        var now = (policy.VerificationTimeIgnored ? DateTime.UtcNow : policy.VerificationTime).ToUniversalTime();
        if (!chain.ChainElements.Skip(1).Any(one => one.Certificate.RawData.AsSpan().SequenceEqual(anchor.RawData)))
        {
            return Describe(chain, Unrooted);
        }

        if (chain.ChainStatus.Any(static one => (one.Status & ~Unrooted) != 0))
        {
            return Describe(chain, foreign: default);
        }

        if (now < anchor.NotBefore.ToUniversalTime() || now > anchor.NotAfter.ToUniversalTime())
        {
            return DescribeDates(anchor, isOwn: false);
        }

        return null;
    }

    // The machine may know another issue of the anchor, or authorities above it. .NET prefers those to the file's, but it
    // prefers a trusted root to them. So the anchor is made a root, and that root's own signature is all that is forgiven.
    private static string? FindFaultBelowRoot(
        X509Certificate2 peer,
        X509ChainPolicy policy,
        X509Certificate2 anchor,
        string otherwise
    )
    {
        using var root = UnsignedRoot.Of(anchor);
        policy.CustomTrustStore.Add(root);
        using var chain = new X509Chain { ChainPolicy = policy };
        chain.Build(peer);
        if (
            chain.ChainElements is not [_, .., var top]
            || !top.Certificate.RawData.AsSpan().SequenceEqual(root.RawData)
        )
        {
            return otherwise;
        }

        var faults = chain
            .ChainElements.SelectMany(one =>
                one.ChainElementStatus.Select(status => status.Status & ~(one == top ? Unsigned : default))
            )
            .Concat(chain.ChainStatus.Select(static one => one.Status & ~Unsigned))
            .Aggregate(X509ChainStatusFlags.NoError, static (all, one) => all | one);
        if (faults is X509ChainStatusFlags.NoError)
        {
            return null;
        }

        return (faults & Unsigned) != 0 ? otherwise : DescribeWithinTrust(chain, Unsigned);
    }

    private static string DescribeDates(X509Certificate2 late, bool isOwn) =>
        $"{(isOwn ? "is" : $"depends on '{late.Subject}', which is")} expired or not valid yet: "
        + $"it is valid from {Show(late.NotBefore)} until {Show(late.NotAfter)}";

    private static string Describe(X509Chain chain, X509ChainStatusFlags foreign)
    {
        if (chain is not { ChainElements: [var first, ..] })
        {
            return "is not valid";
        }

        if (chain.ChainStatus.Any(one => (one.Status & (foreign | X509ChainStatusFlags.NotSignatureValid)) != 0))
        {
            return $"is issued by '{first.Certificate.Issuer}', which leads to no authority that is trusted here";
        }

        return DescribeWithinTrust(chain, forgiven: default);
    }

    private static string DescribeWithinTrust(X509Chain chain, X509ChainStatusFlags forgiven)
    {
        var late = chain.ChainElements.FirstOrDefault(static one =>
            one.ChainElementStatus.Any(static status => status.Status.HasFlag(X509ChainStatusFlags.NotTimeValid))
        );
        if (late is not null)
        {
            return DescribeDates(late.Certificate, isOwn: late == chain.ChainElements[0]);
        }

        if (chain.ChainStatus.Any(static one => one.Status.HasFlag(X509ChainStatusFlags.NotValidForUsage)))
        {
            return "lacks a usage: a silo's needs serverAuth and clientAuth, and a client's needs clientAuth";
        }

        return $"is not valid: {string.Join(", ", chain.ChainStatus.Select(static one => one.Status).Where(one => (one & ~forgiven) != 0))}";
    }
}

/// <summary>Makes a root certificate with an authority's name, key, dates and constraints, and no valid signature.</summary>
internal sealed class UnsignedRoot(PublicKey key) : X509SignatureGenerator
{
    private const string RsaKey = "1.2.840.113549.1.1.1";

    // OpenSSL takes a certificate for a root only if the algorithm of its signature fits its key.
    private static readonly byte[] RsaWithSha256 = Convert.FromHexString("300D06092A864886F70D01010B0500");
    private static readonly byte[] EcdsaWithSha256 = Convert.FromHexString("300A06082A8648CE3D040302");

    public static X509Certificate2 Of(X509Certificate2 authority)
    {
        var request = new CertificateRequest(authority.SubjectName, authority.PublicKey, HashAlgorithmName.SHA256);
        foreach (
            var extension in authority.Extensions.Where(static one => one is not X509AuthorityKeyIdentifierExtension)
        )
        {
            request.CertificateExtensions.Add(extension);
        }

        return request.Create(
            authority.SubjectName,
            new UnsignedRoot(authority.PublicKey),
            authority.NotBefore.ToUniversalTime(),
            authority.NotAfter.ToUniversalTime(),
            authority.SerialNumberBytes.Span
        );
    }

    public override byte[] GetSignatureAlgorithmIdentifier(HashAlgorithmName hashAlgorithm) =>
        key.Oid.Value is RsaKey ? RsaWithSha256 : EcdsaWithSha256;

    // Has the form of an ECDSA signature, which is a pair of numbers.
    public override byte[] SignData(byte[] data, HashAlgorithmName hashAlgorithm) => [0x30, 6, 2, 1, 1, 2, 1, 1];

    protected override PublicKey BuildPublicKey() => key;
}

/// <summary>The certificate of a connection's other end is not accepted. The message has the whole reason.</summary>
internal sealed class CertificateException(string message) : AuthenticationException(message);
