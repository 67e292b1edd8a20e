using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Events that are posted to a replica and not yet handled: many threads enqueue, one dequeues. A plain queue under a
/// lock, because a ConcurrentQueue reserves 32 slots: seven kilobytes for each of a thousand sleeping replicas.
/// </summary>
internal sealed class ReplicaInbox
{
    private readonly Lock _gate = new();
    private Queue<ReplicaWork> _work = new();
    private volatile int _count;
    private (bool Written, bool Acknowledgements) _defers;

    /// <summary>True when nothing waits.</summary>
    public bool IsEmpty => _count == 0;

    /// <summary>How much waits.</summary>
    public int Count => _count;

    /// <summary>Number of events that requested no burst. They are the oldest ones.</summary>
    public int DeferredCount { get; private set; }

    /// <summary>
    /// Puts something in. False when it needs no burst of its own, and waits for the next one: a tick's at the latest.
    /// </summary>
    public bool Enqueue(in ReplicaWork work)
    {
        lock (_gate)
        {
            _work.Enqueue(work);
            _count = _work.Count;
            var isDeferred = DeferredCount == _count - 1 && MayDefer(work);
            DeferredCount += isDeferred ? 1 : 0;
            return !isDeferred;
        }
    }

    /// <summary>
    /// Sets which events unblock no call, and so need no burst. Holds until the next burst takes an event.
    /// </summary>
    /// <param name="written">Completed writes of the log.</param>
    /// <param name="acknowledgements">Followers' answers to appends, except rejections.</param>
    public void Defer(bool written, bool acknowledgements)
    {
        lock (_gate)
        {
            _defers = (written, acknowledgements);
        }
    }

    /// <summary>Takes the oldest out.</summary>
    public bool TryDequeue(out ReplicaWork work)
    {
        lock (_gate)
        {
            _defers = default;
            DeferredCount = 0;
            var isThere = _work.TryDequeue(out work);
            _count = _work.Count;
            return isThere;
        }
    }

    /// <summary>Gives memory back that a busy time needed.</summary>
    public void Shrink()
    {
        lock (_gate)
        {
            if (_work.Count == 0)
            {
                _work = new();
            }
        }
    }

    private bool MayDefer(in ReplicaWork work) =>
        work.Kind switch
        {
            ReplicaWorkKind.Written => _defers.Written,
            ReplicaWorkKind.Item => _defers.Acknowledgements
                && work.Item.Kind is ChannelItemKind.Message
                && RaftCodec.IsAcknowledgement(work.Item.Body.Span),
            _ => false,
        };
}
