namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Connections that have not finished the handshake, oldest first. When there are too many, the oldest is closed
/// instead of the new one: a real peer finishes in milliseconds, so connections that are held open without a handshake
/// displace only each other.
/// </summary>
internal sealed class PendingHandshakes
{
    private readonly Lock _gate = new();
    private readonly LinkedList<Stream> _pending = new();

    /// <summary>Adds a connection; closes the oldest one if the list is full.</summary>
    public LinkedListNode<Stream> Add(Stream connection)
    {
        Stream? oldest = null;
        LinkedListNode<Stream> node;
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
    public bool Remove(LinkedListNode<Stream> pending)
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
