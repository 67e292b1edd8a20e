using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// What follows from the silos' reports on their certificates (docs/safety/history.md#certificates). Certificates are
/// checked only when a connection is opened, so a cluster with a bad one works until the next silo restarts.
/// </summary>
internal static class CertificateFindings
{
    /// <summary>The findings. Silos often share their files, so equal ones are joined.</summary>
    public static IEnumerable<Finding> Of(IEnumerable<(string Silo, SiloReport? Report)> reports)
    {
        var all = Known(reports);
        foreach (
            var same in all.Where(static one => one.Own.IsDue)
                .GroupBy(static one => (one.Own.Subject, one.Own.Expires, one.Own.IsExpired))
        )
        {
            var subject =
                $"The certificate '{same.Key.Subject}' of {MessageText.List(same.Select(static one => one.Silo))}";
            var time = $"{DateTimeOffset.FromUnixTimeSeconds(same.Key.Expires):u}";
            yield return same.Key.IsExpired
                ? Finding.Degraded(
                    $"{subject} expired at {time}. New connections fail, so a silo or client that restarts can't join.",
                    Remedies.CertificateExpired()
                )
                : Finding.Degraded($"{subject} expires at {time}.", Remedies.CertificateExpires());
        }

        foreach (
            var same in all.Where(static one => one.Own.Finding != "")
                .GroupBy(static one => one.Own.Finding, static one => one.Silo)
        )
        {
            yield return Finding.Degraded(
                $"The changed TLS files of {MessageText.List(same)} are not used, and a restart with them would fail: {same.Key}",
                Remedies.CertificateFiles()
            );
        }

        foreach (var same in FindDistrust(all).GroupBy(static one => one.Rejected, static one => one.Silo))
        {
            yield return Finding.Degraded(
                $"The authority of the certificate of {same.Key} is not trusted by {MessageText.List(same)}, so new connections between them fail.",
                Remedies.AuthorityMissing(MessageText.List(same))
            );
        }
    }

    /// <summary>Why a silo that stops now could not join again. Its own expiry does not count: a restart may fix that.</summary>
    public static IEnumerable<string> WhyNotStop(IEnumerable<(string Silo, SiloReport? Report)> reports, string silo)
    {
        var all = Known(reports);
        if (all.Any(one => one.Silo == silo && one.Own is { Finding.Length: > 0, IsExpired: false }))
        {
            yield return "its changed TLS files are wrong, so it could not start again. Correct them first";
        }

        var expired = all.Where(one => one.Own.IsExpired && one.Silo != silo).Select(static one => one.Silo).ToArray();
        if (expired is not [])
        {
            yield return $"the certificate of {MessageText.List(expired)} has expired, so it could not join again. Renew that first";
        }

        foreach (var (other, rejected) in FindDistrust(all).Where(one => one.Silo != silo).Take(1))
        {
            yield return $"{other} does not trust the authority of {rejected}, so new connections fail. Add that authority first";
        }
    }

    private static (string Silo, CertificateReport Own)[] Known(
        IEnumerable<(string Silo, SiloReport? Report)> reports
    ) =>
        [
            .. reports
                .Where(static one => one.Report?.Facts?.Certificate is not null)
                .Select(static one => (one.Silo, one.Report!.Facts.Certificate))
                .OrderBy(static one => one.Silo, StringComparer.Ordinal),
        ];

    // A silo whose certificate comes from code reports no authorities.
    private static IEnumerable<(string Silo, string Rejected)> FindDistrust((string Silo, CertificateReport Own)[] all)
    {
        var issued = all.Where(static one => one.Own.Authority != "").ToArray();
        return from one in all
            where one.Own.Trusted.Count > 0
            let trusted = one.Own.Trusted.Concat(one.Own.Intermediates).ToHashSet()
            from authority in issued
                .Where(other => !trusted.Contains(other.Own.Authority) && !trusted.Overlaps(other.Own.Intermediates))
                .GroupBy(static other => other.Own.Authority, static other => other.Silo)
            select (one.Silo, MessageText.List(authority));
    }
}
