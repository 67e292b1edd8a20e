using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Orleans.Configuration;

namespace Orleans.Raft;

/// <summary>A certificate with its key, and the authorities that a process trusts: one checked version of its files.</summary>
/// <param name="Context">What a TLS handshake sends.</param>
/// <param name="Chain">The certificate first. That of a silo ends with its highest trusted authority.</param>
/// <param name="Trusted">The authorities.</param>
internal sealed record TlsIdentity(
    SslStreamCertificateContext Context,
    X509Certificate2[] Chain,
    CertificateAuthorities Trusted
)
{
    /// <summary>Refuses files with which connections would fail.</summary>
    /// <param name="files">The certificate's file, the authorities', and the key's if it has its own.</param>
    /// <param name="options">Has the password and the silos' names.</param>
    /// <param name="isSilo">False for a client, whose certificate may be of an authority that only the silos trust.</param>
    /// <param name="now">The time.</param>
    /// <exception cref="InvalidDataException">The message says what is wrong with which file.</exception>
    public static TlsIdentity Of(CertificateFile[] files, RaftTlsOptions options, bool isSilo, DateTimeOffset now)
    {
        var (own, others) = files[0].ReadWithKey(files.ElementAtOrDefault(2), options.Password);
        var trusted = new CertificateAuthorities(files[1].Path, files[1].ReadCertificates(options.Password));
        return Of(own, others, files[0].Path, trusted, options, isSilo, now);
    }

    /// <summary>The same for the certificates that code has put into the options.</summary>
    public static TlsIdentity Of(RaftTlsOptions options, bool isSilo, DateTimeOffset now)
    {
        const string Place = $"{nameof(RaftTlsOptions)}.{nameof(options.Certificates)}";
        return options.Certificates.Where(static one => one.HasPrivateKey).ToArray() is [var own]
            ? Of(
                own,
                [.. options.Certificates.Where(static one => !one.HasPrivateKey)],
                Place,
                new($"{nameof(RaftTlsOptions)}.{nameof(options.Authorities)}", [.. options.Authorities]),
                options,
                isSilo,
                now
            )
            : throw new InvalidDataException($"{Place} needs exactly one certificate with a private key.");
    }

    private static TlsIdentity Of(
        X509Certificate2 own,
        X509Certificate2Collection others,
        string place,
        CertificateAuthorities trusted,
        RaftTlsOptions options,
        bool isSilo,
        DateTimeOffset now
    )
    {
        var subject = $"The certificate '{own.Subject}' in {place}";
        string? fault = null;
        if (now > own.NotAfter)
        {
            fault = $"expired at {CertificateAuthorities.Show(own.NotAfter)}";
        }
        else if (now < own.NotBefore)
        {
            fault = $"is not valid before {CertificateAuthorities.Show(own.NotBefore)}";
        }
        else if (PeerCertificateRoles.Lacks(own, CertificateAuthorities.ClientUsage))
        {
            fault = "lacks the usage clientAuth, which it needs to open connections";
        }
        else if (
            own
                .Extensions.OfType<X509KeyUsageExtension>()
                .Any(static one => !one.KeyUsages.HasFlag(X509KeyUsageFlags.DigitalSignature))
        )
        {
            fault = "lacks the usage digitalSignature";
        }
        else if (isSilo)
        {
            fault = new PeerCertificateRoles(options).WhyNoSilo(own);
        }

        if (fault is not null)
        {
            throw new InvalidDataException($"{subject} {fault}.");
        }

        if (
            !trusted.Certificates.Any(static one =>
                one.Subject == one.Issuer || CertificateAuthorities.IsIntermediate(one)
            )
        )
        {
            throw new InvalidDataException(
                $"{trusted.Path} has no certificate of an authority. It needs that of '{trusted.Certificates[^1].Issuer}'."
            );
        }

        others.AddRange(trusted.Certificates);
        using var chain = new X509Chain
        {
            ChainPolicy = trusted.Trust(CertificateAuthorities.ServerUsage, CertificateAuthorities.ClientUsage),
        };
        chain.ChainPolicy.ExtraStore.AddRange(others);
        chain.ChainPolicy.VerificationTime = now.UtcDateTime;
        if (isSilo && !chain.Build(own) && CertificateAuthorities.FindFault(chain) is { } untrusted)
        {
            throw new InvalidDataException(
                $"{subject} {untrusted}. {trusted.Path} needs the authority that issues this cluster's certificates, "
                    + $"which need not be a root. Any authorities between the two belong in {place}."
            );
        }

        var identity = new TlsIdentity(
            SslStreamCertificateContext.Create(own, others, offline: true),
            isSilo ? UpToAnchor(chain, trusted) : [own],
            trusted
        );
        return !new PeerCertificateRoles(options).IsNarrowed && identity.FindWiderTrust() is var (upper, lower)
            ? throw new InvalidDataException(
                $"{trusted.Path} has the authority '{lower.Subject}' and also {CertificateAuthorities.Show(upper)} above "
                    + "it, so any certificate below the latter could act as a silo. Keep only the authority that issues "
                    + $"this cluster's certificates, or list the silos' names in {TlsFiles.Section}:SiloNames."
            )
            : identity;
    }

    // Two trusted authorities of which one stands above the other, and so makes that one pointless.
    private (X509Certificate2 Upper, X509Certificate2 Lower)? FindWiderTrust()
    {
        foreach (var lower in Trusted.Certificates.Where(CertificateAuthorities.IsIntermediate))
        {
            // An authority between the two may be missing from the file.
            string[] above =
            [
                lower.Issuer,
                .. Chain.SkipWhile(one => one.Subject != lower.Subject).Select(static one => one.Issuer),
            ];
            if (Trusted.Certificates.FirstOrDefault(one => above.Contains(one.Subject)) is { } upper)
            {
                return (upper, lower);
            }
        }

        return null;
    }

    // The dates that count are those of the anchor in the authorities' file.
    private static X509Certificate2[] UpToAnchor(X509Chain chain, CertificateAuthorities trusted)
    {
        var links = chain.ChainElements.Select(static one => one.Certificate).ToArray();
        var anchors = trusted.Certificates.ToLookup(CertificateAuthorities.IdOf);
        var last = Array.FindLastIndex(links, one => anchors.Contains(CertificateAuthorities.IdOf(one)));
        return [.. links[..last], anchors[CertificateAuthorities.IdOf(links[last])].MaxBy(static one => one.NotAfter)!];
    }
}
