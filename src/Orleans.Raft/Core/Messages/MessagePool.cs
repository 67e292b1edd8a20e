using System.Collections.Generic;

namespace Orleans.Raft.Core;

/// <summary>
/// Messages that the host has returned to one node for reuse. A process holds thousands of nodes, so the pool limits
/// the number of messages, and no message keeps capacity for more entries than a usual burst has.
/// </summary>
internal sealed class MessagePool
{
    // More than a node has in flight to six peers at a time. Further messages are left to the garbage collector.
    private const int MaxIdle = 64;

    // Created when the first message is returned.
    private Stack<Message>? _idle;

    /// <summary>An empty message.</summary>
    public Message Rent()
    {
        if (_idle is null || !_idle.TryPop(out var message))
        {
            return new Message();
        }

        Invariant.Holds(message.IsInPool, $"a message in the pool is used: {message}");
        Invariant.Holds(
            message.Entries.Count == 0 && message.Snapshot is null,
            $"a message was filled after it was given back: {message}"
        );
        message.IsInPool = false;
        return message;
    }

    /// <summary>
    /// Takes a message back. A second return of the same message is ignored, or the pool would rent it out twice.
    /// </summary>
    public void Return(Message message)
    {
        _idle ??= [];
        if (!message.IsInPool && _idle.Count < MaxIdle)
        {
            // Cleared on return, not on rent, so that an idle message keeps no payloads alive.
            message.Clear();
            message.IsInPool = true;
            _idle.Push(message);
            Invariant.Holds(
                message.Responses.Count == 0 && message.Term == 0,
                $"a message keeps something of its last use: {message}"
            );
        }
    }

    /// <summary>Drops the pooled messages, because the node will send nothing for a while.</summary>
    public void Shrink() => _idle = null;
}
