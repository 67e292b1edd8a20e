using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Orleans.Configuration;

namespace Orleans.Raft;

/// <summary>A certificate with its key, and the authorities that a process trusts: one checked version of its files.</summary>
/// <param name="Context">What a TLS handshake sends.</param>
/// <param name="Chain">The certificate first. That of a silo ends with its root.</param>
/// <param name="Trusted">The authorities.</param>
internal sealed record TlsIdentity(SslStreamCertificateContext Context, X509Certificate2[] Chain, Authorities Trusted)
{
    /// <summary>Refuses files with which connections would fail.</summary>
    /// <param name="files">The certificate's file, the authorities', and the key's if it has its own.</param>
    /// <param name="options">Has the password and the silos' name.</param>
    /// <param name="isSilo">False for a client, whose certificate may be of an authority that only the silos trust.</param>
    /// <param name="now">The time.</param>
    /// <exception cref="InvalidDataException">The message says what is wrong with which file.</exception>
    public static TlsIdentity Of(CertificateFile[] files, RaftTlsOptions options, bool isSilo, DateTimeOffset now)
    {
        var (own, others) = files[0].ReadWithKey(files.ElementAtOrDefault(2), options.Password);
        var trusted = new Authorities(files[1].Path, files[1].ReadCertificates(options.Password));
        var subject = $"The certificate '{own.Subject}' in {files[0].Path}";
        var fault =
            now > own.NotAfter ? $"expired at {Authorities.Show(own.NotAfter)}"
            : now < own.NotBefore ? $"is not valid before {Authorities.Show(own.NotBefore)}"
            : Lacks(own, Authorities.ClientUsage) ? "lacks the usage clientAuth, which it needs to open connections"
            : !isSilo ? null
            : Lacks(own, Authorities.ServerUsage) ? "lacks the usage serverAuth, which a silo needs"
            : Authorities.FindWrongName(own, options.SiloDnsName);
        if (fault is not null)
        {
            throw new InvalidDataException($"{subject} {fault}.");
        }

        if (!trusted.Certificates.Any(static one => one.Subject == one.Issuer))
        {
            throw new InvalidDataException(
                $"{trusted.Path} has no root certificate. Add that of '{trusted.Certificates[^1].Issuer}'."
            );
        }

        others.AddRange(trusted.Certificates);
        using var chain = new X509Chain
        {
            ChainPolicy = trusted.Trust(Authorities.ServerUsage, Authorities.ClientUsage),
        };
        chain.ChainPolicy.ExtraStore.AddRange(others);
        chain.ChainPolicy.VerificationTime = now.UtcDateTime;
        if (isSilo && !chain.Build(own))
        {
            throw new InvalidDataException(
                $"{subject} {Authorities.Describe(chain)}. {trusted.Path} must have its root certificate, and one of "
                    + "the two files its intermediate certificates."
            );
        }

        return new(
            SslStreamCertificateContext.Create(own, others, offline: true),
            isSilo ? [.. chain.ChainElements.Select(static one => one.Certificate)] : [own],
            trusted
        );
    }

    private static bool Lacks(X509Certificate2 certificate, string usage) =>
        certificate.Extensions.OfType<X509EnhancedKeyUsageExtension>().Any(one => one.EnhancedKeyUsages[usage] is null);
}
