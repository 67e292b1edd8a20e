using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;

namespace ClusteringSilo;

/// <summary>
/// Ports for silos that listen later. None is given twice, and all are below those that the system gives to whoever
/// asks for any: else a cable or a connection could take one before its silo does.
/// </summary>
public static class LoopbackPorts
{
    private const int First = 10_000;
    private const int End = 32_000;
    private const int Tries = 1000;

    private static readonly ConcurrentDictionary<int, byte> Given = new();

    /// <summary>So many free ports.</summary>
    public static int[] Take(int count) => [.. Enumerable.Range(0, count).Select(static _ => TakeAt([0]))];

    /// <summary>A port from which those at these distances are free.</summary>
    public static int TakeAt(int[] offsets)
    {
        for (var attempt = 0; attempt < Tries; attempt++)
        {
            var port = Random.Shared.Next(First, End);
            if (offsets.All(offset => IsFree(port + offset)) && offsets.All(offset => Given.TryAdd(port + offset, 0)))
            {
                return port;
            }
        }

        throw new InvalidOperationException($"No free ports from {First} to {End} in {Tries} tries.");
    }

    private static bool IsFree(int port)
    {
        if (Given.ContainsKey(port))
        {
            return false;
        }

        using var probe = new TcpListener(IPAddress.Loopback, port);
        try
        {
            probe.Start();
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
