using System.Globalization;
using System.Net;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Reads the addresses at which voters are reached and on which they listen.</summary>
internal static class VoterAddress
{
    /// <summary>Reads <c>host:port</c>; the port is from 1 to 65535.</summary>
    public static bool TryParse(string? address, out string host, out int port)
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
        // Refuses a plain number, which would parse as an address: 11311 is 0.0.44.47.
        address = null!;
        if (bind.AsSpan().IndexOfAny('.', ':') < 0)
        {
            return false;
        }

        // Tries IPEndPoint first: IPAddress also accepts [::1]:11311, and drops the port.
        if (IPEndPoint.TryParse(bind, out var parsed) && parsed.Port > 0)
        {
            address = parsed;
        }
        else if (!bind.Contains("]:", StringComparison.Ordinal) && IPAddress.TryParse(bind, out var ip))
        {
            address = new IPEndPoint(ip, port);
        }

        return address is not null;
    }
}
