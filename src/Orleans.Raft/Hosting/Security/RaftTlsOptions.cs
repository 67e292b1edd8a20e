namespace Orleans.Configuration;

/// <summary>
/// The files that secure a silo's ports, or a client's connections, with mutual TLS. They are read from the section
/// <c>Orleans:Raft:Tls</c>, and values set in code take precedence. Changed files are used for new connections within
/// seconds. Set them on all silos and clients, or on none. By default none is set, and nothing is encrypted.
/// </summary>
public sealed class RaftTlsOptions
{
    /// <summary>
    /// The path of this process's certificate and its intermediate certificates, as PEM, DER or PKCS#12. If it lists
    /// usages, a silo's needs server and client authentication, and a client's needs client authentication.
    /// </summary>
    public string? CertificateFile { get; set; }

    /// <summary>The path of the certificate's private key, RSA or ECDSA.</summary>
    /// <value>Default: null, which means that the key is in <see cref="CertificateFile"/>.</value>
    public string? KeyFile { get; set; }

    /// <summary>
    /// The path of the authorities whose certificates are accepted, roots or intermediate ones. No other authority is
    /// trusted, not even those of the operating system or those above an intermediate one.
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
    /// The names of the silos' certificates. Any other certificate is at most a client's, and can't change the membership
    /// table. A certificate's names are its DNS names and URIs, or its common name if it has no alternative names. They
    /// are matched exactly, without wildcards.
    /// </summary>
    /// <value>Default: empty, which accepts any name. In a configuration, an array or a text with commas.</value>
    public IList<string> SiloNames { get; } = [];

    /// <summary>The names of the clients' certificates, matched like <see cref="SiloNames"/>, which must be set too.</summary>
    /// <value>Default: empty, which accepts each certificate of the authorities that allows client authentication.</value>
    public IList<string> ClientNames { get; } = [];
}
