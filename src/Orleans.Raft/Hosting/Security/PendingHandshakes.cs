namespace Orleans.Raft;

/// <summary>
/// Connections that have not finished the handshake, oldest first. When there are too many, the oldest is closed
/// instead of the new one: a real peer finishes in milliseconds, so connections that are held open without a handshake
/// displace only each other.
/// </summary>
/// <param name="most">How many there may be.</param>
internal sealed class PendingHandshakes(int most)
{
    private readonly Lock _gate = new();
    private readonly LinkedList<Action> _pending = new();

    /// <summary>Adds a connection; closes the oldest one if the list is full.</summary>
    public LinkedListNode<Action> Add(Action close)
    {
        Action? oldest = null;
        LinkedListNode<Action> node;
        lock (_gate)
        {
            if (_pending.Count >= most)
            {
                oldest = _pending.First!.Value;
                _pending.RemoveFirst();
            }

            node = _pending.AddLast(close);
        }

        oldest?.Invoke();
        return node;
    }

    /// <summary>
    /// Removes a connection that has finished its handshake or has ended; false if it was already closed to make room.
    /// </summary>
    public bool Remove(LinkedListNode<Action> pending)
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
