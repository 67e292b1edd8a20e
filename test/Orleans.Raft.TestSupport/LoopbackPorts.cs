using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;

namespace Orleans.Raft.Testing;

/// <summary>
/// Ports for silos that listen later. None is given twice, not by two processes either, and all are below those that
/// the system gives to whoever asks for any: else a cable or a connection could take one before its silo does.
/// </summary>
internal static partial class LoopbackPorts
{
    private const int First = 10_000;
    private const int End = 32_000;
    private const int Tries = 1000;

    // A TCP port is claimed by the UDP port of its number: all processes see that, it is in no listener's way, and it
    // ends with this process.
    private static readonly ConcurrentQueue<Socket> Claims = new();

    /// <summary>So many free ports.</summary>
    public static int[] Take(int count) => [.. Enumerable.Range(0, count).Select(static _ => TakeAt([0]))];

    /// <summary>A port from which those at these distances are free.</summary>
    public static int TakeAt(int[] offsets)
    {
        OnTaking();
        for (var attempt = 0; attempt < Tries; attempt++)
        {
            var port = Random.Shared.Next(First, End);
            if (TryClaim([.. offsets.Select(offset => port + offset)]))
            {
                return port;
            }
        }

        throw new InvalidOperationException($"No free ports from {First} to {End} in {Tries} tries.");
    }

    static partial void OnTaking();

    private static bool TryClaim(int[] ports)
    {
        List<Socket> claims = [];
        try
        {
            foreach (var port in ports)
            {
                claims.Add(new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp));
                claims[^1].Bind(new IPEndPoint(IPAddress.Loopback, port));

                // Not a listener: a process that is being started would hold a copy of it for a moment.
                using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
                probe.Bind(new IPEndPoint(IPAddress.Loopback, port));
            }
        }
        catch (SocketException)
        {
            claims.ForEach(static claim => claim.Dispose());
            return false;
        }

        claims.ForEach(Claims.Enqueue);
        return true;
    }
}
