using System.Net;
using System.Net.Sockets;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>An address at which a voter takes connections.</summary>
internal interface IListeningPort : IDisposable
{
    IPEndPoint EndPoint { get; }

    /// <summary>The next connection, and where it comes from.</summary>
    /// <exception cref="SocketException">No connection can be taken at the moment.</exception>
    Task<(Stream Stream, EndPoint? Remote)> AcceptAsync(CancellationToken cancellationToken);
}

/// <summary>Makes the connections between a process and the voters, with TCP. The simulation replaces it.</summary>
internal class VoterNetwork
{
    public static VoterNetwork Tcp { get; } = new();

    /// <inheritdoc cref="Dialer.DialAsync"/>
    public virtual async Task<(Stream Stream, IPEndPoint Address)> DialAsync(
        Dialer dialer,
        string host,
        int port,
        CancellationToken stopping
    )
    {
        var (socket, address) = await dialer.DialAsync(host, port, stopping).ConfigureAwait(false);
        return (StreamOf(socket), address);
    }

    /// <exception cref="SocketException">The address can't be bound.</exception>
    public virtual IListeningPort Listen(IPEndPoint address)
    {
        var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            if (address.Address.Equals(IPAddress.IPv6Any))
            {
                socket.DualMode = true;
            }

            socket.Bind(address);
            socket.Listen(128);
            return new TcpPort(socket);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private static NetworkStream StreamOf(Socket socket)
    {
        try
        {
            socket.NoDelay = true;
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private sealed class TcpPort(Socket socket) : IListeningPort
    {
        public IPEndPoint EndPoint => (IPEndPoint)socket.LocalEndPoint!;

        public async Task<(Stream Stream, EndPoint? Remote)> AcceptAsync(CancellationToken cancellationToken)
        {
            var accepted = await socket.AcceptAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                var remote = accepted.RemoteEndPoint;
                return (StreamOf(accepted), remote);
            }
            catch (Exception failure) when (failure is SocketException or IOException)
            {
                // The peer is gone already, which must not delay the next one.
                accepted.Dispose();
                return (Stream.Null, null);
            }
        }

        public void Dispose() => socket.Dispose();
    }
}
