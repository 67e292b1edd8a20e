using System.Collections.Immutable;
using System.Net.Security;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>What a process needs to reach the voters; made from validated options.</summary>
internal sealed record ClusteringNodeSettings
{
    /// <summary>Name of this process: a voter's, or any for others.</summary>
    public required string Name { get; init; }

    /// <summary>The cluster's id.</summary>
    public required string Cluster { get; init; }

    /// <summary>Addresses of the voters by name, in the order in which every silo has them.</summary>
    public required ImmutableSortedDictionary<string, string> Voters { get; init; }

    /// <summary>False in a client, whose list of voters may be incomplete.</summary>
    public bool IsSilo { get; init; }

    /// <summary>Address of the silo in this process; empty in a process without one.</summary>
    public string OwnSilo { get; init; } = "";

    /// <summary>The secret that both ends of a connection prove to have.</summary>
    public string Secret { get; init; } = "";

    /// <summary>How long an operation of the table may take.</summary>
    public TimeSpan OperationTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>TLS of outgoing connections; null for none.</summary>
    public SslClientAuthenticationOptions? ClientTls { get; init; }

    /// <summary>Puts voters into the order that all silos have.</summary>
    public static ImmutableSortedDictionary<string, string> Sorted(IEnumerable<KeyValuePair<string, string>> voters) =>
        voters.ToImmutableSortedDictionary(StringComparer.OrdinalIgnoreCase);
}
