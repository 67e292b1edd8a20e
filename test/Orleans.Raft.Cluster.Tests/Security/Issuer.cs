using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Orleans.Raft.Cluster.Tests.Security;

/// <summary>A certificate with its key, which can issue others if it is an authority.</summary>
internal sealed record Issuer(X509Certificate2 Certificate, AsymmetricAlgorithm Key, Issuer? Parent)
{
    public const string Server = "1.3.6.1.5.5.7.3.1";
    public const string Client = "1.3.6.1.5.5.7.3.2";

    public string Pem => Certificate.ExportCertificatePem() + "\n";

    /// <summary>The certificate and its intermediate certificates.</summary>
    public string Chain => Pem + (Parent?.Parent is null ? "" : Parent.Chain);

    public string KeyPem => Key.ExportPkcs8PrivateKeyPem() + "\n";

    public X509Certificate2 WithKey =>
        Key is RSA rsa ? Certificate.CopyWithPrivateKey(rsa) : Certificate.CopyWithPrivateKey((ECDsa)Key);

    public static Issuer NewAuthority(
        string name,
        Issuer? parent = null,
        TimeSpan? left = null,
        AsymmetricAlgorithm? key = null
    ) =>
        Create(
            name,
            parent,
            key ?? NewKey(),
            TimeSpan.FromDays(100),
            left ?? TimeSpan.FromDays(100),
            X509BasicConstraintsExtension.CreateForCertificateAuthority()
        );

    /// <summary>Another certificate with the same name and key.</summary>
    public Issuer Reissue(params X509Extension[] extensions) =>
        Create(
            Certificate.GetNameInfo(X509NameType.SimpleName, false),
            Parent,
            Key,
            TimeSpan.FromDays(1),
            TimeSpan.FromDays(1),
            extensions
        );

    /// <summary>Issues a certificate that is half a day old, with half a day left unless that is given.</summary>
    public Issuer Issue(string name, TimeSpan? left = null, string[]? usages = null, AsymmetricAlgorithm? key = null)
    {
        var names = new SubjectAlternativeNameBuilder();
        if (Uri.TryCreate(name, UriKind.Absolute, out var uri))
        {
            names.AddUri(uri);
        }
        else
        {
            names.AddDnsName(name);
        }

        var oids = new OidCollection();
        Array.ForEach(usages ?? [Server, Client], usage => oids.Add(new Oid(usage)));
        var half = TimeSpan.FromHours(12);
        return Create(
            name,
            this,
            key ?? NewKey(),
            half,
            left ?? half,
            usages is [] ? [names.Build()] : [names.Build(), new X509EnhancedKeyUsageExtension(oids, critical: false)]
        );
    }

    /// <summary>Writes the three files of a Kubernetes Secret as its kubelet does, and returns the settings that name them.</summary>
    public Dictionary<string, string?> Mount(string folder, params Issuer[] trusted)
    {
        var version = Directory.CreateDirectory(Path.Join(folder, $"..{Guid.NewGuid():N}"));
        (string Setting, string File, string Text)[] files =
        [
            ("CertificateFile", "tls.crt", Chain),
            ("KeyFile", "tls.key", KeyPem),
            ("AuthorityFile", "ca.crt", string.Concat(trusted.Select(one => one.Pem))),
        ];
        Array.ForEach(files, one => File.WriteAllText(Path.Join(version.FullName, one.File), one.Text));
        var data = new DirectoryInfo(Path.Join(folder, "..data"));
        if (data.Exists)
        {
            data.Delete();
        }
        else
        {
            Array.ForEach(files, one => File.CreateSymbolicLink(Path.Join(folder, one.File), $"..data/{one.File}"));
        }

        Directory.CreateSymbolicLink(data.FullName, version.Name);
        return files.ToDictionary(
            one => $"Orleans:Raft:Tls:{one.Setting}",
            string? (one) => Path.Join(folder, one.File)
        );
    }

    private static ECDsa NewKey() => ECDsa.Create(ECCurve.NamedCurves.nistP256);

    private static Issuer Create(
        string name,
        Issuer? parent,
        AsymmetricAlgorithm key,
        TimeSpan age,
        TimeSpan left,
        params X509Extension[] extensions
    )
    {
        var request = new CertificateRequest(new($"CN={name}"), new PublicKey(key), HashAlgorithmName.SHA256);
        Array.ForEach(extensions, request.CertificateExtensions.Add);
        var now = DateTimeOffset.UtcNow;
        var signer = (parent?.Key ?? key) is RSA rsa
            ? X509SignatureGenerator.CreateForRSA(rsa, RSASignaturePadding.Pkcs1)
            : X509SignatureGenerator.CreateForECDsa((ECDsa)(parent?.Key ?? key));
        var issuer = parent?.Certificate.SubjectName ?? request.SubjectName;
        return new(request.Create(issuer, signer, now - age, now + left, Guid.NewGuid().ToByteArray()), key, parent);
    }
}
