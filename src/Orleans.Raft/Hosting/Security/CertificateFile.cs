using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.RegularExpressions;

namespace Orleans.Raft;

/// <summary>
/// The content of a file with certificates, a key or both. The format is told from the content, and not from the name:
/// PEM in any Unicode encoding, DER, or PKCS#12. Each mistake is an <see cref="InvalidDataException"/> that names the file.
/// </summary>
/// <param name="Path">Where it was read.</param>
/// <param name="Bytes">What was read.</param>
internal sealed partial record CertificateFile(string Path, byte[] Bytes)
{
    private const int MaxBytes = 4 << 20;
    private const string EncryptedKey = "ENCRYPTED PRIVATE KEY";

    private static readonly string[] KeyLabels = ["PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY", EncryptedKey];

    /// <summary>Reads the file, following links anew each time: Kubernetes replaces a Secret's files by a link.</summary>
    public static CertificateFile Read(string path)
    {
        try
        {
            using var file = new FileStream(
                path,
                FileMode.Open,
                FileAccess.Read,
                FileShare.ReadWrite | FileShare.Delete
            );
            using var content = new MemoryStream();
            var part = new byte[4096];
            while (content.Length <= MaxBytes && file.Read(part) is > 0 and var count)
            {
                content.Write(part, 0, count);
            }

            return content.Length is > 0 and <= MaxBytes
                ? new(path, content.ToArray())
                : throw new InvalidDataException($"{path} is {(content.Length == 0 ? "empty" : "too large")}.");
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or ArgumentException)
        {
            // The content in place of the path must not get into a log.
            throw path.Contains("-----BEGIN", StringComparison.Ordinal)
                ? new InvalidDataException("A setting has the text of a PEM file. Give the file's path instead.")
                : new InvalidDataException($"{path} can't be read: {failure.Message}", failure);
        }
    }

    /// <summary>The same certificate and key. TLS on Windows can't use a key that is only in memory.</summary>
    public static X509Certificate2 ForTls(X509Certificate2 withKey)
    {
        if (!OperatingSystem.IsWindows())
        {
            return withKey;
        }

        var exported = withKey.Export(X509ContentType.Pkcs12);
        try
        {
            return X509CertificateLoader.LoadPkcs12(exported, password: null);
        }
        catch (CryptographicException)
        {
            // An account without a loaded profile, as under IIS, has no key store of its own.
            return X509CertificateLoader.LoadPkcs12(exported, password: null, X509KeyStorageFlags.MachineKeySet);
        }
    }

    /// <summary>The certificates; at least one.</summary>
    public X509Certificate2Collection ReadCertificates(string? password)
    {
        var blocks = ReadBlocks();
        try
        {
            X509Certificate2Collection found;
            if (blocks is not null)
            {
                found =
                [
                    .. blocks
                        .Where(static one => one.Label == "CERTIFICATE")
                        .Select(static one => X509CertificateLoader.LoadCertificate(one.Data)),
                ];
            }
            else if (X509Certificate2.GetCertContentType(Bytes) is X509ContentType.Pkcs12)
            {
                found = ReadPkcs12(password);
            }
            else
            {
                found = [X509CertificateLoader.LoadCertificate(Bytes)];
            }

            return found.Count > 0 ? found : throw new InvalidDataException($"{Path} has no certificate.");
        }
        catch (CryptographicException failure)
        {
            throw new InvalidDataException($"{Path} is damaged, or is not PEM, DER or PKCS#12.", failure);
        }
    }

    /// <summary>The certificate that a key belongs to, with that key, and the file's other certificates.</summary>
    /// <param name="keyFile">Has the key; null if this file has it.</param>
    /// <param name="password">Of a PKCS#12 file or an encrypted key.</param>
    public (X509Certificate2 Own, X509Certificate2Collection Others) ReadWithKey(
        CertificateFile? keyFile,
        string? password
    )
    {
        var all = ReadCertificates(password);
        var own = all.FirstOrDefault(static one => one.HasPrivateKey) ?? AttachKey(all, keyFile ?? this, password);
        return (own, [.. all.Where(one => !one.RawDataMemory.Span.SequenceEqual(own.RawDataMemory.Span))]);
    }

    private X509Certificate2 AttachKey(X509Certificate2Collection all, CertificateFile keyFile, string? password)
    {
        using var key = keyFile.ReadKey(password);
        var wanted = key.ExportSubjectPublicKeyInfo();
        var own = all.FirstOrDefault(one => one.PublicKey.ExportSubjectPublicKeyInfo().AsSpan().SequenceEqual(wanted))
            ?? throw new InvalidDataException(
                $"The key in {keyFile.Path} does not match the certificate '{all[0].Subject}' in {Path}."
            );
        return ForTls(key is RSA rsa ? own.CopyWithPrivateKey(rsa) : own.CopyWithPrivateKey((ECDsa)key));
    }

    private X509Certificate2Collection ReadPkcs12(string? password)
    {
        try
        {
            return X509CertificateLoader.LoadPkcs12Collection(Bytes, password);
        }
        catch (CryptographicException failure)
        {
            throw new InvalidDataException(DescribeLocked(password), failure);
        }
    }

    private AsymmetricAlgorithm ReadKey(string? password)
    {
        // DER does not say what it holds.
        var blocks = ReadBlocks()?.FindAll(static one => KeyLabels.Contains(one.Label));
        foreach (var (label, data) in blocks ?? [.. KeyLabels.Select(label => (label, Bytes))])
        {
            var text = PemEncoding.WriteString(label, data);
            var secret = label == EncryptedKey ? password ?? "" : null;
            if ((TryImport(RSA.Create(), text, secret) ?? TryImport(ECDsa.Create(), text, secret)) is { } key)
            {
                return key;
            }
        }

        throw new InvalidDataException(
            blocks switch
            {
                null or [] => $"{Path} has no private key. Name the file that has it.",
                [(EncryptedKey, _), ..] => DescribeLocked(password),
                _ => $"The key in {Path} is damaged, or is neither RSA nor ECDSA.",
            }
        );
    }

    private string DescribeLocked(string? password) =>
        string.IsNullOrEmpty(password) ? $"{Path} needs a password." : $"The password does not open {Path}.";

    private static AsymmetricAlgorithm? TryImport(AsymmetricAlgorithm key, string text, string? password)
    {
        try
        {
            if (password is null)
            {
                key.ImportFromPem(text);
            }
            else
            {
                key.ImportFromEncryptedPem(text, password);
            }

            return key;
        }
        catch (Exception failure) when (failure is ArgumentException or CryptographicException)
        {
            key.Dispose();
            return null;
        }
    }

    // Null if the file is not PEM. .NET's own reader silently skips a block that is cut off, or that follows a byte order
    // mark or another block on the same line, which would drop an authority.
    private List<(string Label, byte[] Data)>? ReadBlocks()
    {
        using var reader = new StreamReader(new MemoryStream(Bytes));
        var text = reader.ReadToEnd();
        if (!text.Contains("-----BEGIN", StringComparison.Ordinal))
        {
            return null;
        }

        if (text.Contains("Proc-Type: 4,ENCRYPTED", StringComparison.Ordinal))
        {
            throw new InvalidDataException(
                $"{Path} has a key in OpenSSL's legacy encryption. Convert it with 'openssl pkcs8 -topk8'."
            );
        }

        try
        {
            return Block().Replace(text, "\n").Split("-----BEGIN").Length > 1
                ? throw new FormatException("A block has no end.")
                :
                [
                    .. Block()
                        .Matches(text)
                        .Select(static one =>
                            (one.Groups[1].Value, Convert.FromBase64String(string.Concat(one.Groups[2].Value.Split())))
                        ),
                ];
        }
        catch (FormatException failure)
        {
            throw new InvalidDataException($"{Path} is incomplete or damaged: {failure.Message}", failure);
        }
    }

    [GeneratedRegex(@"-----BEGIN ([A-Z0-9 ]+)-----([^-]*)-----END \1-----")]
    private static partial Regex Block();
}
