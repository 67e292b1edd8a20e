using System.Net;
using System.Net.Sockets;
using Orleans.Raft.Storage.Clustering;

namespace Orleans.Raft.Storage.Setup;

/// <summary>
/// Finds the address at which the other silos reach this one. Orleans would take the lowest address of the machine, which
/// may be that of a container bridge. The list of voters shows which network the cluster is in.
/// </summary>
internal static class OwnAddress
{
    private static readonly TimeSpan LookupLimit = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The silo's own host in the list if that is an address. Otherwise the address from which this machine would call
    /// the voters, since a name may still lead to a former container. Null if no voter's name is known yet.
    /// </summary>
    /// <param name="ownHost">Empty if the list does not name this silo.</param>
    /// <param name="voters">All addresses of the list.</param>
    public static IPAddress? Find(string ownHost, IEnumerable<string> voters)
    {
        if (Parse(ownHost) is { } own)
        {
            return own;
        }

        if (voters.All(IsLoopback))
        {
            return IPAddress.Loopback;
        }

        var found = Task.WhenAll(voters.Select(LookUpAsync)).GetAwaiter().GetResult();
        return found
            .SelectMany(static addresses => addresses)
            .Where(static address => !IPAddress.IsLoopback(address))
            .OrderBy(static address => address.AddressFamily)
            .Select(SourceOfRouteTo)
            .FirstOrDefault(static source => source is not null);
    }

    /// <summary>Whether a voter's address, <c>host:port</c>, can be reached only from its own machine.</summary>
    public static bool IsLoopback(string voter) =>
        VoterAddress.TryParse(voter, out var host, out _)
        && Parse(host) is { } address
        && IPAddress.IsLoopback(address);

    /// <summary>The address that stands for all of the same family.</summary>
    public static IPAddress AllLike(IPAddress address) =>
        address.AddressFamily is AddressFamily.InterNetworkV6 ? IPAddress.IPv6Any : IPAddress.Any;

    public static bool IsOfThisMachine(IPAddress address) =>
        WithSocket(address, socket => socket.Bind(new IPEndPoint(address, 0))) is not null;

    private static IPAddress? Parse(string host)
    {
        if ("localhost".Equals(host, StringComparison.OrdinalIgnoreCase))
        {
            return IPAddress.Loopback;
        }

        return IPAddress.TryParse(host, out var address) && !address.Equals(AllLike(address)) ? address : null;
    }

    // Connecting a datagram socket only chooses a route, and sends nothing.
    private static IPAddress? SourceOfRouteTo(IPAddress voter) =>
        WithSocket(voter, socket => socket.Connect(voter, RaftSetup.VoterPort));

    // The address that a socket has after a step; null if the system refuses the step.
    private static IPAddress? WithSocket(IPAddress like, Action<Socket> step)
    {
        try
        {
            using var socket = new Socket(like.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            step(socket);
            return ((IPEndPoint)socket.LocalEndPoint!).Address;
        }
        catch (SocketException)
        {
            return null;
        }
    }

    private static async Task<IPAddress[]> LookUpAsync(string voter)
    {
        try
        {
            return VoterAddress.TryParse(voter, out var host, out _)
                ? await Dns.GetHostAddressesAsync(host)
                    .WaitAsync(LookupLimit, Platform.Current.Time)
                    .ConfigureAwait(false)
                : [];
        }
        catch (Exception failure) when (failure is SocketException or TimeoutException or ArgumentException)
        {
            // That voter may not run yet. The wait for the voters reports a name that stays unknown.
            return [];
        }
    }
}
