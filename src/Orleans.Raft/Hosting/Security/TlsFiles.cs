using System.Net.Security;
using System.Security.Cryptography;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Replication;

namespace Orleans.Raft;

/// <summary>
/// Keeps a process's certificate and authorities up to date with the files of <see cref="RaftTlsOptions"/>, for all its
/// ports (docs/safety/history.md#certificates).
/// <para>
/// The files are read every second, because no notification covers all the ways in which they are replaced. They are
/// written one after the other, so a new version counts only when two readings agree. It replaces the present version
/// as a whole, and only if it passes the checks of a start. Each new connection takes the present version, and open
/// ones stay.
/// </para>
/// </summary>
internal sealed partial class TlsFiles : IDisposable
{
    /// <summary>The section of <see cref="RaftTlsOptions"/>.</summary>
    public const string Section = "Orleans:Raft:Tls";

    /// <summary>The time between two readings.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly RaftTlsOptions _options;
    private readonly bool _isSilo;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly ITimer? _timer;
    private volatile TlsIdentity? _current;
    private volatile string? _finding;
    private int _isReading;

    // Hashes of the files in use, and of those that were read last; or why those could not be read.
    private string _used = "";
    private string _seen = "";

    /// <exception cref="OrleansConfigurationException">The options are incomplete, or the files are wrong.</exception>
    public TlsFiles(RaftTlsOptions options, bool isSilo, TimeProvider time, ILogger<TlsFiles> logger)
    {
        _options = options;
        _isSilo = isSilo;
        _time = time;
        _logger = logger;
        Rights = new(options);
        string?[] given =
        [
            options.CertificateFile,
            options.AuthorityFile,
            options.KeyFile,
            options.Password,
            options.SiloDnsName,
            .. options.SiloNames,
            .. options.ClientNames,
        ];
        var isFromCode = options.Certificates.Count + options.Authorities.Count > 0;
        if (given.All(string.IsNullOrEmpty) && !isFromCode)
        {
            return;
        }

        if (isFromCode && (options.Authorities.Count == 0 || !given.Take(4).All(string.IsNullOrEmpty)))
        {
            throw new OrleansConfigurationException(
                "RaftTlsOptions.Certificates and Authorities must be set together, and without the settings of files."
            );
        }

        if (!isFromCode && given.Take(2).Any(string.IsNullOrEmpty))
        {
            throw new OrleansConfigurationException(
                $"{Section} needs both CertificateFile and AuthorityFile. To run without certificates, remove their settings."
            );
        }

        if (Rights.FindMistake() is { } mistake)
        {
            throw new OrleansConfigurationException($"{Section}:{mistake}");
        }

        try
        {
            if (isFromCode)
            {
                Use(TlsIdentity.Of(options, isSilo, time.GetUtcNow()));
                return;
            }

            Use(ReadAll());
        }
        catch (Exception failure) when (failure is InvalidDataException or CryptographicException)
        {
            throw new OrleansConfigurationException($"{Section}: {failure.Message}", failure);
        }

        _timer = time.CreateTimer(_ => Reload(), state: null, Interval, Interval);
    }

    /// <summary>The version in use; null if the process has no certificates.</summary>
    public TlsIdentity? Current => _current;

    /// <summary>Why the files as they are now are not used; null if they are.</summary>
    public string? Finding => _finding;

    /// <summary>Which certificates are accepted as what.</summary>
    public PeerCertificateRoles Rights { get; }

    /// <summary>Gives the server's side of a handshake the present certificate, and accepts peers with these usages.</summary>
    public void Apply(SslServerAuthenticationOptions server, params string[] usages)
    {
        var identity = _current!;
        server.ServerCertificateSelectionCallback = null;
        server.ServerCertificateContext = identity.Context;
        server.CertificateChainPolicy = identity.Trusted.Trust(usages);

        // A resumed session would go on with the certificates of its first handshake.
        server.AllowTlsResume = false;
    }

    /// <summary>Gives the client's side of a handshake the present certificate and authorities.</summary>
    public void Apply(SslClientAuthenticationOptions client)
    {
        var identity = _current!;
        client.TargetHost = _options.SiloDnsName ?? "";
        client.ClientCertificateContext = identity.Context;
        client.CertificateChainPolicy = identity.Trusted.Trust(CertificateAuthorities.ServerUsage);
        client.AllowTlsResume = false;
    }

    public void Dispose() => _timer?.Dispose();

    private static string HashOf(CertificateFile[] files) =>
        string.Concat(files.Select(static file => Convert.ToHexString(SHA256.HashData(file.Bytes))));

    private CertificateFile[] ReadAll() =>
        [
            .. new[] { _options.CertificateFile, _options.AuthorityFile, _options.KeyFile }
                .Where(static path => !string.IsNullOrEmpty(path))
                .Select(static path => CertificateFile.Read(path!)),
        ];

    private void Use(CertificateFile[] files)
    {
        Use(TlsIdentity.Of(files, _options, _isSilo, _time.GetUtcNow()));
        _used = HashOf(files);
    }

    private void Use(TlsIdentity identity)
    {
        _current = identity;
        LogUsed(
            identity.Chain[0].Subject,
            CertificateAuthorities.Show(identity.Chain.Min(static one => one.NotAfter)),
            string.Join(", ", identity.Trusted.Certificates.Select(CertificateAuthorities.Show))
        );
    }

    private void Reload()
    {
        // A volume may hang for longer than the interval.
        if (Interlocked.Exchange(ref _isReading, 1) == 1)
        {
            return;
        }

        var before = _seen;
        var hash = (string?)null;
        try
        {
            var files = ReadAll();
            _seen = hash = HashOf(files);
            if (hash != _used && hash == before)
            {
                Use(files);
            }

            if (hash == _used)
            {
                _finding = null;
            }
        }
        catch (Exception failure)
        {
            // Catches every exception: one that left a timer's callback would end the process.
            _seen = hash ?? failure.Message;
            if (_seen == before && _finding != failure.Message)
            {
                LogNotUsed(_finding = failure.Message);
            }
        }
        finally
        {
            Volatile.Write(ref _isReading, 0);
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.CertificateUsed,
        Level = LogLevel.Information,
        Message = "TLS uses the certificate '{Subject}', which is valid until {Expires}, and trusts {Trusted}."
    )]
    private partial void LogUsed(string subject, string expires, string trusted);

    [LoggerMessage(
        EventId = (int)RaftEvent.CertificateNotUsed,
        Level = LogLevel.Warning,
        Message = "The TLS files have changed and are not used, so the former certificate and authorities stay: {Reason}"
    )]
    private partial void LogNotUsed(string reason);
}
