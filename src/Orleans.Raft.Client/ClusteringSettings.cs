using System.Globalization;
using System.Net;
using Orleans.Configuration;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Makes a process's settings from its options, and reads addresses.</summary>
internal static class ClusteringSettings
{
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
        // The silo's own spelling of its name is the right one, also where a variable in capitals names it.
        var own = isSilo ? OwnKey(options, name) : null;
        var voters = options.Voters.Select(voter => voter.Key == own ? KeyValuePair.Create(name, voter.Value) : voter);
        return new ClusteringNodeSettings
        {
            Name = name,
            Cluster = cluster.ClusterId,
            Voters = ClusteringNodeSettings.Sorted(voters),
            IsSilo = isSilo,
            OwnSilo = ownSilo,
            Secret = options.Secret,
            OperationTimeout = options.OperationTimeout,
            ClientTls = options.ClientTls,
        };
    }

    /// <summary>The key under which a silo is one of the voters; null if it is none.</summary>
    public static string? OwnKey(RaftClusteringOptions options, string name) =>
        options.Voters.Keys.FirstOrDefault(voter => string.Equals(voter, name, StringComparison.OrdinalIgnoreCase));

    /// <summary>Reads <c>host:port</c>; the port is from 1 to 65535.</summary>
    public static bool TryParseAddress(string? address, out string host, out int port)
    {
        var colon = address?.LastIndexOf(':') ?? -1;
        host = colon > 0 ? address![..colon].Trim('[', ']') : "";
        port = 0;
        return colon > 0
            && Uri.CheckHostName(host) is not UriHostNameType.Unknown
            && ushort.TryParse(
                address.AsSpan(colon + 1),
                NumberStyles.None,
                CultureInfo.InvariantCulture,
                out var parsed
            )
            && (port = parsed) > 0;
    }

    /// <summary>Reads an address to listen on, with a port of its own or the given one.</summary>
    public static bool TryParseBind(string bind, int port, out IPEndPoint address)
    {
        // A number alone would be an address, too: 11311 is 0.0.44.47.
        address = null!;
        if (bind.AsSpan().IndexOfAny('.', ':') < 0)
        {
            return false;
        }

        if (IPAddress.TryParse(bind, out var ip))
        {
            address = new IPEndPoint(ip, port);
        }
        else if (IPEndPoint.TryParse(bind, out var parsed) && parsed.Port > 0)
        {
            address = parsed;
        }

        return address is not null;
    }
}
