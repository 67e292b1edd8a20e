using System.Collections.Immutable;
using System.Net.Security;
using Orleans.Configuration;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>What a process needs to reach the voters; made from validated options.</summary>
internal sealed record ClusteringNodeSettings
{
    /// <summary>
    /// Name of this process. A voter has its name from the list of voters; other processes may have any.
    /// </summary>
    public required string Name { get; init; }

    /// <summary>The cluster's id.</summary>
    public required string Cluster { get; init; }

    /// <summary>Addresses of the voters by name, in the order in which every silo has them.</summary>
    public required ImmutableSortedDictionary<string, string> Voters { get; init; }

    /// <summary>False in a client, whose list of voters may be incomplete.</summary>
    public bool IsSilo { get; init; }

    /// <summary>Address of the silo in this process; empty in a process without one.</summary>
    public string OwnSilo { get; init; } = "";

    /// <summary>The shared secret. Both ends of a connection prove that they know it.</summary>
    public string Secret { get; init; } = "";

    /// <inheritdoc cref="RaftClusteringOptions.AlternateSecret"/>
    public string AlternateSecret { get; init; } = "";

    /// <summary>How long an operation of the table may take.</summary>
    public TimeSpan OperationTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Secures the connections with the secret or the certificates; null if code sets their TLS.</summary>
    public ClusteringPortSecurity? Security { get; init; }

    /// <summary>TLS of outgoing connections as code has set it; null for none.</summary>
    public SslClientAuthenticationOptions? ClientTls { get; init; }

    /// <summary>Carries all connections of the process.</summary>
    public VoterNetwork Network { get; init; } = VoterNetwork.Tcp;

    /// <summary>The settings by which a process reaches the voters.</summary>
    /// <param name="options">Validated options.</param>
    /// <param name="cluster">The cluster's id.</param>
    /// <param name="name">The silo's name, or a client's.</param>
    /// <param name="isSilo">False in a client, which never votes.</param>
    /// <param name="ownSilo">The silo's address; empty in a client.</param>
    public static ClusteringNodeSettings From(
        RaftClusteringOptions options,
        ClusterOptions cluster,
        string name,
        bool isSilo,
        string ownSilo
    )
    {
        // Prefers the silo's own spelling of its name: an environment variable may name the voter in capitals.
        var own = isSilo ? OwnKey(options, name) : null;
        var voters = options.Voters.Select(voter => voter.Key == own ? KeyValuePair.Create(name, voter.Value) : voter);
        return new ClusteringNodeSettings
        {
            Name = name,
            Cluster = cluster.ClusterId,
            Voters = Sorted(voters),
            IsSilo = isSilo,
            OwnSilo = ownSilo,
            Secret = options.Secret,
            AlternateSecret = options.AlternateSecret,
            OperationTimeout = options.OperationTimeout,
            ClientTls = options.ClientTls,
        };
    }

    /// <summary>The silo's key in the list of voters; null if the silo is not a voter.</summary>
    public static string? OwnKey(RaftClusteringOptions options, string name) =>
        options.Voters.Keys.FirstOrDefault(voter => string.Equals(voter, name, StringComparison.OrdinalIgnoreCase));

    /// <summary>Puts voters into the order that all silos have.</summary>
    public static ImmutableSortedDictionary<string, string> Sorted(IEnumerable<KeyValuePair<string, string>> voters) =>
        voters.ToImmutableSortedDictionary(StringComparer.OrdinalIgnoreCase);
}
