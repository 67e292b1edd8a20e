using System.Formats.Asn1;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Orleans.Configuration;

namespace Orleans.Raft;

/// <summary>
/// Decides whether a certificate of a trusted authority is a silo's, a client's, or neither. Each reason continues
/// "The certificate …", and null means yes.
/// </summary>
internal sealed class PeerCertificateRoles(RaftTlsOptions options)
{
    private const string AlternativeNames = "2.5.29.17";
    private const string CommonName = "2.5.4.3";

    private static readonly Asn1Tag DnsName = new(TagClass.ContextSpecific, 2);
    private static readonly Asn1Tag UriName = new(TagClass.ContextSpecific, 6);

    /// <summary>Whether the silos' names are listed.</summary>
    public bool HasNames => options.SiloNames.Count > 0;

    /// <summary>Whether a silo's certificate needs a certain name, so that not each one of the authorities will do.</summary>
    public bool IsNarrowed => HasNames || !string.IsNullOrEmpty(options.SiloDnsName);

    /// <summary>Whether a certificate lists its usages, and not this one.</summary>
    public static bool Lacks(X509Certificate2 certificate, string usage) =>
        certificate.Extensions.OfType<X509EnhancedKeyUsageExtension>().Any(one => one.EnhancedKeyUsages[usage] is null);

    /// <summary>What is wrong with the names in the options; null if nothing is.</summary>
    public string? FindMistake()
    {
        var silos = options.SiloNames;
        var clients = options.ClientNames;
        if (
            !string.IsNullOrEmpty(options.SiloDnsName)
            && Uri.CheckHostName(options.SiloDnsName) is UriHostNameType.Unknown
        )
        {
            return $"SiloDnsName is '{options.SiloDnsName}', which is no DNS name.";
        }

        if (silos.Concat(clients).Any(string.IsNullOrWhiteSpace))
        {
            return "SiloNames or ClientNames has an empty name.";
        }

        if (clients.Count > 0 && silos.Count == 0)
        {
            return "ClientNames needs SiloNames too. Without it, an unlisted certificate could still get in as a silo's.";
        }

        if (silos.Intersect(clients, StringComparer.OrdinalIgnoreCase).FirstOrDefault() is { } both)
        {
            return $"ClientNames has '{both}', which is in SiloNames too and has a silo's rights. Remove it from one.";
        }

        return null;
    }

    /// <summary>Why it does not open the silo port, and is not accepted from a server.</summary>
    public string? WhyNoSilo(X509Certificate2 certificate)
    {
        if (Lacks(certificate, CertificateAuthorities.ServerUsage))
        {
            return "lacks the usage serverAuth, which a silo needs";
        }

        if (!string.IsNullOrEmpty(options.SiloDnsName) && !certificate.MatchesHostname(options.SiloDnsName))
        {
            return $"is not valid for the name '{options.SiloDnsName}'";
        }

        return WhyNotListed(certificate, options.SiloNames, nameof(options.SiloNames));
    }

    /// <summary>Why it opens neither the gateway nor the clustering port.</summary>
    public string? WhyNoClient(X509Certificate2 certificate) =>
        WhyNoSilo(certificate) is null
            ? null
            : WhyNotListed(certificate, options.ClientNames, nameof(options.ClientNames));

    /// <summary>The check of a TLS handshake that takes only silos' certificates, or also those of clients.</summary>
    public RemoteCertificateValidationCallback Accepting(bool onlySilos) =>
        (_, peer, chain, errors) =>
            CertificateAuthorities.Accept(peer, chain, errors, onlySilos ? WhyNoSilo : WhyNoClient);

    private static string? WhyNotListed(X509Certificate2 certificate, IList<string> listed, string option) =>
        listed.Count == 0 || NamesOf(certificate).Exists(name => listed.Any(one => IsSame(one, name)))
            ? null
            : $"has no name that {TlsFiles.Section}:{option} lists. It has '{string.Join("', '", NamesOf(certificate))}'";

    // The path of a URI depends on case, and a DNS name does not.
    private static bool IsSame(string listed, string name) =>
        listed == name || (!listed.Contains(':') && Ascii.EqualsIgnoreCase(listed, name));

    // An authority that checks the alternative names often takes any common name, so that counts only without them.
    private static List<string> NamesOf(X509Certificate2 certificate)
    {
        if (certificate.Extensions[AlternativeNames] is not { } extension)
        {
            return
            [
                .. certificate
                    .SubjectName.EnumerateRelativeDistinguishedNames()
                    .Where(static part => !part.HasMultipleElements && part.GetSingleElementType().Value == CommonName)
                    .Select(static part => part.GetSingleElementValue() ?? ""),
            ];
        }

        List<string> names = [];
        for (var reader = new AsnReader(extension.RawData, AsnEncodingRules.DER).ReadSequence(); reader.HasData; )
        {
            var tag = reader.PeekTag();
            if (tag == DnsName || tag == UriName)
            {
                names.Add(reader.ReadCharacterString(UniversalTagNumber.IA5String, tag));
            }
            else
            {
                reader.ReadEncodedValue();
            }
        }

        return names;
    }
}
