using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Orleans.Raft;

/// <summary>The authorities of a file, and the checks of certificates against them.</summary>
/// <param name="Path">The file.</param>
/// <param name="Certificates">Its certificates.</param>
internal sealed record Authorities(string Path, X509Certificate2Collection Certificates)
{
    /// <summary>The usage that a certificate needs to accept connections.</summary>
    public const string ServerUsage = "1.3.6.1.5.5.7.3.1";

    /// <summary>The usage that a certificate needs to open connections.</summary>
    public const string ClientUsage = "1.3.6.1.5.5.7.3.2";

    /// <summary>Names an authority by its key, which stays when its certificate is only extended.</summary>
    public static string IdOf(X509Certificate2 authority) =>
        Convert.ToHexString(SHA256.HashData(authority.PublicKey.ExportSubjectPublicKeyInfo()), 0, 8);

    /// <summary>A time in UTC, as messages show it.</summary>
    public static string Show(DateTime time) => $"{time.ToUniversalTime():u}";

    /// <summary>
    /// Ends a TLS handshake whose peer is not acceptable. It throws, because .NET gives no reason if a callback returns
    /// false.
    /// </summary>
    /// <param name="certificate">The peer's certificate.</param>
    /// <param name="chain">As .NET has built it.</param>
    /// <param name="errors">What .NET has found. Names are checked here, since silos are dialed by their addresses.</param>
    /// <param name="name">A name that the certificate must have; null for any.</param>
    /// <exception cref="CertificateException">It is not acceptable.</exception>
    public static bool Accept(X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors, string? name)
    {
        if (certificate is not X509Certificate2 peer)
        {
            throw new CertificateException("The other end has sent no certificate.");
        }

        var fault = (errors & ~SslPolicyErrors.RemoteCertificateNameMismatch) is not SslPolicyErrors.None
            ? Describe(chain)
            : FindWrongName(peer, name);
        return fault is null
            ? true
            : throw new CertificateException($"The other end's certificate '{peer.Subject}' {fault}.");
    }

    /// <summary>Continues "The certificate …" if it lacks a name; else null.</summary>
    public static string? FindWrongName(X509Certificate2 certificate, string? name) =>
        string.IsNullOrEmpty(name) || certificate.MatchesHostname(name) ? null : $"is not valid for the name '{name}'";

    /// <summary>Continues "The certificate …" for a chain that is not valid.</summary>
    public static string Describe(X509Chain? chain)
    {
        const X509ChainStatusFlags Foreign =
            X509ChainStatusFlags.PartialChain
            | X509ChainStatusFlags.UntrustedRoot
            | X509ChainStatusFlags.NotSignatureValid;
        if (chain is not { ChainElements: [var first, ..] elements })
        {
            return "is not valid";
        }

        if (chain.ChainStatus.Any(static one => (one.Status & Foreign) != 0))
        {
            return $"is issued by '{first.Certificate.Issuer}', which leads to no root certificate that is trusted here";
        }

        var late = elements.FirstOrDefault(static one =>
            one.ChainElementStatus.Any(static status => status.Status.HasFlag(X509ChainStatusFlags.NotTimeValid))
        );
        return late is not null
                ? $"{(late == first ? "is" : $"depends on '{late.Certificate.Subject}', which is")} expired or not valid yet: "
                    + $"it is valid from {Show(late.Certificate.NotBefore)} until {Show(late.Certificate.NotAfter)}"
            : chain.ChainStatus.Any(static one => one.Status.HasFlag(X509ChainStatusFlags.NotValidForUsage))
                ? "lacks a usage: a silo's needs serverAuth and clientAuth, and a client's needs clientAuth"
            : $"is not valid: {string.Join(", ", chain.ChainStatus.Select(static one => one.Status))}";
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
}

/// <summary>The certificate of a connection's other end is not accepted. The message has the whole reason.</summary>
internal sealed class CertificateException(string message) : AuthenticationException(message);
