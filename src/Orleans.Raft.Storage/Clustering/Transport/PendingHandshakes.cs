using System.Net.Sockets;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Connections that have not finished the handshake, oldest first. When there are too many, the oldest is closed
/// instead of the new one: a real peer finishes in milliseconds, so connections that are held open without a handshake
/// displace only each other.
/// </summary>
internal sealed class PendingHandshakes
{
    private readonly Lock _gate = new();
    private readonly LinkedList<Socket> _pending = new();

    /// <summary>Adds a connection; closes the oldest one if the list is full.</summary>
    public LinkedListNode<Socket> Add(Socket connection)
    {
        Socket? oldest = null;
        LinkedListNode<Socket> node;
        lock (_gate)
        {
            if (_pending.Count >= TransportLimits.MaxPendingHandshakes)
            {
                oldest = _pending.First!.Value;
                _pending.RemoveFirst();
            }

            node = _pending.AddLast(connection);
        }

        oldest?.Dispose();
        return node;
    }

    /// <summary>
    /// Removes a connection that has finished its handshake or has ended; false if it was already closed to make room.
    /// </summary>
    public bool Remove(LinkedListNode<Socket> pending)
    {
        lock (_gate)
        {
            if (pending.List is null)
            {
                return false;
            }

            _pending.Remove(pending);
            return true;
        }
    }
}
