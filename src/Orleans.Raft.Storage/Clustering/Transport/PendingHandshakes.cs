using System.Net.Sockets;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Connections that are not through the handshake, oldest first. When there are too many the oldest goes, not the
/// newcomer: a peer is through in milliseconds, so connections that are held open without a handshake push out only
/// each other.
/// </summary>
internal sealed class PendingHandshakes
{
    private readonly Lock _gate = new();
    private readonly LinkedList<Socket> _pending = new();

    /// <summary>Takes a connection in; closes the oldest one if that makes too many.</summary>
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
    /// Takes a connection out, because its handshake or itself has ended; false if it had to make room before.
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
