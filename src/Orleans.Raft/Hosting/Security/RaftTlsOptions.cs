using System.Security.Cryptography.X509Certificates;

namespace Orleans.Configuration;

/// <summary>
/// What secures a silo's ports, or a client's connections, with TLS: a secret, or certificates, which take precedence.
/// The options are read from the section <c>Orleans:Raft:Tls</c>, and code overrides it. A running cluster takes either
/// with a rolling restart. A silo that has neither starts only if it listens on the loopback address alone.
/// </summary>
public sealed class RaftTlsOptions
{
    /// <summary>
    /// The secret that authenticates and encrypts all connections: at least 32 random characters, as from
    /// <c>orleans-raft secret new</c>. A client can have the output of <c>orleans-raft secret client</c> instead.
    /// </summary>
    /// <value>Default: null, which means the <c>Secret</c> of Raft clustering. If both are set, they must be equal.</value>
    [Redact]
    public string? Secret { get; set; }

    /// <summary>A second secret that a silo accepts, so that rolling restarts can change <see cref="Secret"/>.</summary>
    /// <value>Default: null, which means the <c>AlternateSecret</c> of Raft clustering.</value>
    [Redact]
    public string? AlternateSecret { get; set; }

    /// <summary>
    /// Says that the network, such as a service mesh, authenticates and encrypts all connections. The silo then starts
    /// without a secret and certificates, and the status shows it. It has no effect beside either.
    /// </summary>
    /// <value>Default: false.</value>
    public bool TrustNetwork { get; set; }

    /// <summary>
    /// In place of <see cref="CertificateFile"/>, for instance from a key vault: this process's certificate with its
    /// private key, and its intermediate certificates. They pass the same checks as files, and are read once, at the start.
    /// </summary>
    /// <value>Default: empty. Only code can set it.</value>
    [Redact]
    public X509Certificate2Collection Certificates { get; } = [];

    /// <summary>In place of <see cref="AuthorityFile"/>: the authorities that go with <see cref="Certificates"/>.</summary>
    /// <value>Default: empty. Only code can set it.</value>
    [Redact]
    public X509Certificate2Collection Authorities { get; } = [];

    /// <summary>
    /// The path of this process's certificate and its intermediate certificates, as PEM, DER or PKCS#12. If it lists
    /// usages, a silo's needs server and client authentication, and a client's needs client authentication. Changed
    /// files are used for new connections within seconds.
    /// </summary>
    public string? CertificateFile { get; set; }

    /// <summary>The path of the certificate's private key, RSA or ECDSA.</summary>
    /// <value>Default: null, which means that the key is in <see cref="CertificateFile"/>.</value>
    public string? KeyFile { get; set; }

    /// <summary>
    /// The path of the authorities whose certificates are accepted, roots or intermediate ones. No other authority is
    /// trusted, not even those of the operating system or those above an intermediate one. An authority beside one
    /// above it is refused, unless <see cref="SiloNames"/> is set.
    /// </summary>
    public string? AuthorityFile { get; set; }

    /// <summary>The password of a PKCS#12 file or of an encrypted key.</summary>
    /// <value>Default: null, for files without a password.</value>
    [Redact]
    public string? Password { get; set; }

    /// <summary>A DNS name that a certificate must have to be accepted as a silo's. It need not resolve.</summary>
    /// <value>Default: null, which accepts each certificate of the authorities that allows server authentication.</value>
    public string? SiloDnsName { get; set; }

    /// <summary>
    /// The names of the silos' certificates. Any other certificate is at most a client's.
    /// A certificate's names are its DNS names and URIs, or its common name if it has no alternative names. They
    /// are matched exactly, without wildcards.
    /// </summary>
    /// <value>Default: empty, which accepts any name. In a configuration, an array or a text with commas.</value>
    public IList<string> SiloNames { get; } = [];

    /// <summary>The names of the clients' certificates, matched like <see cref="SiloNames"/>, which must be set too.</summary>
    /// <value>Default: empty, which accepts each certificate of the authorities that allows client authentication.</value>
    public IList<string> ClientNames { get; } = [];
}
