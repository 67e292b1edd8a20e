using System.Security.Cryptography.X509Certificates;
using Orleans.Raft.Wire;

namespace Orleans.Raft;

/// <summary>Returns the certificate that code has given to the clustering port; null if there is none.</summary>
internal delegate X509Certificate2? CodedCertificate();

/// <summary>Says what a silo reports of its certificate.</summary>
internal sealed class CertificateMonitor(TlsFiles files, CodedCertificate? coded, TimeProvider time)
{
    // Issuers usually renew with a third of the life left, so a fifth shows that a renewal has failed.
    private const int LastPart = 5;
    private static readonly TimeSpan LongestNotice = TimeSpan.FromDays(30);

    /// <summary>The report as of now; null for a silo without a certificate.</summary>
    public CertificateReport? Report()
    {
        var identity = files.Current;
        if ((identity?.Chain ?? (coded?.Invoke() is { Handle: not 0 } one ? [one] : null)) is not { } chain)
        {
            return null;
        }

        var now = time.GetUtcNow();
        var due = Array.FindAll(chain, link => now >= link.NotAfter.ToUniversalTime() - NoticeOf(link));
        var first = (due is [] ? chain : due).MinBy(static link => link.NotAfter)!;
        return new()
        {
            Subject = first.Subject,
            Expires = new DateTimeOffset(first.NotAfter.ToUniversalTime()).ToUnixTimeSeconds(),
            IsDue = due is not [],
            IsExpired = now > first.NotAfter.ToUniversalTime(),
            Authority = identity is null ? "" : CertificateAuthorities.IdOf(chain[^1]),
            Trusted = { identity?.Trusted.Certificates.Select(CertificateAuthorities.IdOf) ?? [] },
            Intermediates = { chain.Skip(1).SkipLast(1).Select(CertificateAuthorities.IdOf) },
            Finding = files.Finding ?? "",
        };
    }

    /// <summary>Seconds until the certificate expires, and negative after that; null without a certificate.</summary>
    public double? SecondsLeft() => Report()?.Expires - time.GetUtcNow().ToUnixTimeSeconds();

    private static TimeSpan NoticeOf(X509Certificate2 certificate) =>
        TimeSpan.FromTicks(
            Math.Min((certificate.NotAfter - certificate.NotBefore).Ticks / LastPart, LongestNotice.Ticks)
        );
}
