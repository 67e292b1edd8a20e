using System.Net.Security;
using Orleans.Configuration;

namespace Orleans.Raft;

/// <summary>What the options of Raft clustering say about security.</summary>
/// <param name="Secret">The secret; empty for none.</param>
/// <param name="AlternateSecret">The second one; empty for none.</param>
/// <param name="HasCodedTls">Whether code sets the clustering port's <see cref="SslClientAuthenticationOptions"/>.</param>
/// <param name="HasVoters">False if another clustering is in use.</param>
internal sealed record ClusteringSecurity(string Secret, string AlternateSecret, bool HasCodedTls, bool HasVoters);

/// <summary>What a process has to secure its connections with. It stays the same while the process runs.</summary>
internal sealed class PortKeys
{
    /// <summary>How to get a good secret, and where to put it.</summary>
    public const string SecretAdvice =
        "Make a secret with 'orleans-raft secret new', and give it to all silos as Orleans:Clustering:Secret "
        + "(the variable Orleans__Clustering__Secret), or without Raft clustering as Orleans:Raft:Tls:Secret.";

    private readonly bool _usesClusteringPort;

    /// <exception cref="OrleansConfigurationException">The options contradict each other, or a secret does not fit.</exception>
    public PortKeys(RaftTlsOptions options, TlsFiles files, ClusteringSecurity? clustering, bool isSilo)
    {
        Files = files;
        IsSilo = isSilo;
        TrustsNetwork = options.TrustNetwork;
        IsClusteringTlsCoded = clustering is { HasCodedTls: true };
        _usesClusteringPort = clustering is { HasVoters: true };
        var own = Choose(nameof(options.Secret), options.Secret, clustering?.Secret);
        var alternate = Choose(nameof(options.AlternateSecret), options.AlternateSecret, clustering?.AlternateSecret);
        Secrets = own is null ? [] : [.. new[] { own, alternate }.OfType<ClusterSecret>()];
        if (own is null && alternate is not null)
        {
            throw new OrleansConfigurationException(
                "AlternateSecret is set, and Secret is not. To give a cluster its first secret, set only Secret."
            );
        }

        if (files.Rights.HasNames && IsClusteringTlsCoded)
        {
            throw new OrleansConfigurationException(
                $"{TlsFiles.Section}:SiloNames would not apply to the clustering port, because code sets "
                    + "RaftClusteringOptions.ServerTls or ClientTls. Remove those."
            );
        }
    }

    /// <summary>The certificates, if there are any.</summary>
    public TlsFiles Files { get; }

    /// <summary>The secret that this process proves, and then the alternate one that it also accepts.</summary>
    public ClusterSecret[] Secrets { get; }

    public bool HasSecret => Secrets.Length > 0;

    /// <summary>
    /// Whether the process has only a client's secret. It then never speaks plainly: the plain handshake has one key for
    /// both ends, so any other client could pose as a voter.
    /// </summary>
    public bool HasClientSecret => Array.Exists(Secrets, static one => one.IsOfClient);

    /// <summary>False in a client.</summary>
    public bool IsSilo { get; }

    /// <inheritdoc cref="RaftTlsOptions.TrustNetwork"/>
    public bool TrustsNetwork { get; }

    /// <summary>Whether the application calls Orleans' <c>UseTls</c>, which then secures the silo port and the gateway.</summary>
    public bool IsOrleansTlsCoded { get; init; }

    /// <summary>Whether the application sets the TLS options of the clustering port itself.</summary>
    public bool IsClusteringTlsCoded { get; }

    /// <summary>Whether the application's own TLS secures all ports, so that no policy applies to them.</summary>
    public bool IsAllCoded => IsOrleansTlsCoded && (IsClusteringTlsCoded || !_usesClusteringPort);

    /// <summary>The strongest protection that the process can give a connection.</summary>
    public Protection Best
    {
        get
        {
            if (Files.Current is not null)
            {
                return Protection.Certificates;
            }

            return HasSecret ? Protection.Secret : Protection.Plain;
        }
    }

    /// <summary>Why no cluster is created with these secrets; null if they will do.</summary>
    public string? Weakness =>
        Array.Exists(Secrets, static one => one.IsWeak)
            ? $"The cluster's secret could be guessed: it needs at least 32 random characters. {SecretAdvice}"
            : null;

    private ClusterSecret? Choose(string name, string? ofTls, string? ofClustering)
    {
        try
        {
            var texts = new[] { ofTls, ofClustering }
                .Where(static one => !string.IsNullOrEmpty(one))
                .Distinct()
                .ToArray();
            if (texts is [])
            {
                return null;
            }

            if (texts is not [var text])
            {
                throw new FormatException($"{TlsFiles.Section} and the clustering have different ones. Remove one.");
            }

            if (string.IsNullOrWhiteSpace(text))
            {
                throw new FormatException($"It has only white space. {SecretAdvice}");
            }

            var secret = new ClusterSecret(text);
            if (IsSilo && secret.IsOfClient)
            {
                throw new FormatException("It is a client's secret, and a silo needs the cluster's.");
            }

            return secret;
        }
        catch (FormatException failure)
        {
            throw new OrleansConfigurationException($"{name} is wrong. {failure.Message}", failure);
        }
    }
}
