using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;

namespace Orleans.Raft.Tool;

/// <summary>How the tool checks a console's certificate, and which one it shows itself. Null means the default.</summary>
/// <param name="AuthorityFile">The authorities to trust in place of the operating system's.</param>
/// <param name="ServerName">The name that the console's certificate must have, in place of the address's host.</param>
/// <param name="CertificateFile">The tool's certificate.</param>
/// <param name="KeyFile">Its key, if that is in a file of its own.</param>
/// <param name="Password">The password of either.</param>
internal sealed record TlsSettings(
    string? AuthorityFile = null,
    string? ServerName = null,
    string? CertificateFile = null,
    string? KeyFile = null,
    string? Password = null
)
{
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Whether a port answers a TLS handshake with a certificate. Nothing else is sent.</summary>
    public static async Task<bool> IsSpokenAtAsync(Uri address, CancellationToken interrupted)
    {
        var hasCertificate = false;
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(interrupted);
        limit.CancelAfter(ProbeTimeout);
        try
        {
            using var client = new TcpClient();
            await client.ConnectAsync(address.IdnHost, address.Port, limit.Token);
            await using var stream = new SslStream(client.GetStream());
            await stream.AuthenticateAsClientAsync(
                new() { TargetHost = address.IdnHost, RemoteCertificateValidationCallback = Note },
                limit.Token
            );
        }
        catch (Exception failure)
            when (failure is IOException or SocketException or AuthenticationException or OperationCanceledException)
        {
            // The handshake always fails: all that counts is how far it got.
        }

        return hasCertificate;

        bool Note(object sender, X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors)
        {
            hasCertificate = certificate is not null;
            return false;
        }
    }

    /// <summary>Reads the files.</summary>
    /// <exception cref="CommandException">One of them is wrong.</exception>
    public SslClientAuthenticationOptions ToOptions()
    {
        if (ServerName is not null && Uri.CheckHostName(ServerName) is UriHostNameType.Unknown)
        {
            throw new CommandException(ExitCode.Misused, $"--server-name is '{ServerName}', which is no DNS name.");
        }

        if (KeyFile is not null && CertificateFile is null)
        {
            throw new CommandException(ExitCode.Misused, "--client-key needs --client-cert.");
        }

        var options = new SslClientAuthenticationOptions { RemoteCertificateValidationCallback = Check };
        try
        {
            if (AuthorityFile is not null)
            {
                var trusted = new CertificateAuthorities(AuthorityFile, Read(AuthorityFile).ReadCertificates(Password));
                options.CertificateChainPolicy = trusted.Trust(CertificateAuthorities.ServerUsage);
            }

            if (CertificateFile is not null)
            {
                var (own, others) = Read(CertificateFile).ReadWithKey(KeyFile is null ? null : Read(KeyFile), Password);
                options.ClientCertificateContext = SslStreamCertificateContext.Create(own, others, offline: true);
            }
        }
        catch (InvalidDataException failure)
        {
            throw new CommandException(ExitCode.Misused, failure.Message);
        }

        return options;
    }

    private static CertificateFile Read(string path) => Raft.CertificateFile.Read(path);

    private bool Check(object sender, X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors)
    {
        if (certificate is not X509Certificate2 peer)
        {
            return false;
        }

        var names = peer
            .Extensions.OfType<X509SubjectAlternativeNameExtension>()
            .SelectMany(one => one.EnumerateDnsNames());
        var isNamed = ServerName is null
            ? !errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch)
            : peer.MatchesHostname(ServerName);
        string? fault = null;
        if (
            errors.HasFlag(SslPolicyErrors.RemoteCertificateChainErrors)
            && CertificateAuthorities.FindFault(chain) is { } untrusted
        )
        {
            fault = $"{untrusted}. --ca-file names the authorities to trust";
        }
        else if (!isNamed)
        {
            fault =
                $"is not valid for the name '{ServerName ?? ((SslStream)sender).TargetHostName}'. Give one of its names with "
                + $"--server-name: {string.Join(", ", names.DefaultIfEmpty(peer.GetNameInfo(X509NameType.SimpleName, forIssuer: false)))}";
        }

        return fault is null ? true : throw new CertificateException($"its certificate '{peer.Subject}' {fault}");
    }
}
