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
    /// The path of the root certificates whose certificates are accepted. No other authority is trusted, not even those
    /// of the operating system.
    /// </summary>
    public string? AuthorityFile { get; set; }

    /// <summary>The password of a PKCS#12 file or of an encrypted key.</summary>
    /// <value>Default: null, for files without a password.</value>
    [Redact]
    public string? Password { get; set; }

    /// <summary>A DNS name that a certificate must have to be accepted as a silo's. It need not resolve.</summary>
    /// <value>Default: null, which accepts each certificate of the authorities that allows server authentication.</value>
    public string? SiloDnsName { get; set; }
}
